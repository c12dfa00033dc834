#include "node/server/tiers/tier_registry.h"

#include "base/log.h"
#include "base/loop_scheduler.h"
#include "node/model/schema/batch_plan.h"
#include "node/server/references/stored_record.h"

namespace vnetfs::node {

namespace {
constexpr Duration kTierListTimeout = seconds(10);
}  // namespace

void TierRegistry::learn(const TierList& list) {
  if (!list_.merge(list)) return;
  for (const Tier& tier : list_.tiers) {
    if (tier.removed) {
      stores_.erase(tier.name);
    } else if (Store& known = stores_[tier.name]; !known || known->tier() != tier) {
      known = open(tier);
    }
  }
  on_change();
}

// A damaged file or a full disk must not keep this node from using the tiers: the other nodes have copies, too.
Task<Status> TierRegistry::update_file() {
  const LoopCharge shared(env_.loop());
  CO_ASSIGN_OR_RETURN(const Permit lock, co_await file_.acquire(1));
  if (!saved_) {
    const auto loaded = co_await load_tier_list(env_.disk(), options_.directory, options_.cipher);
    if (loaded.is(Code::cancelled)) co_return Code::cancelled;
    if (!loaded.ok()) env_.log().warn("tiers", "cannot read the local list of tiers", Field("why", loaded.error()));
    saved_ = loaded.ok() ? *loaded : TierList();
    learn(*saved_);
  }
  if (saved_->tiers == list_.tiers) co_return Status();
  const TierList now = list_;
  const Status written = co_await save_tier_list(env_.disk(), options_.directory, options_.cipher, now);
  if (written.ok()) saved_ = now;
  co_return Status();
}

Task<Status> TierRegistry::write(dht::Records& records, dht::Version version, const TierList& list) {
  ByteVector value = encode_record(list);
  if (list.tiers.size() > TierList::kTiersMax || value.size() > kRecordValueMax)
    co_return Error(Code::too_large, "a cluster can use " + std::to_string(TierList::kTiersMax) +
                                         " names of tiers, with 256 KiB of certificates in all");
  BatchPlan plan;
  plan.require_version(TierList::record_key(), version);
  plan.write(TierList::record_key(), std::move(value));
  CO_ASSIGN_OR_RETURN(const dht::Commit commit, co_await records.commit(plan.take(), kTierListTimeout));
  if (!commit.done) co_return Error(Code::busy, "the tiers are being changed; try again");
  co_return Status();
}

Task<Result<dht::Version>> TierRegistry::refresh() {
  CO_RETURN_IF_ERROR(co_await update_file());
  while (true) {
    CO_ASSIGN_OR_RETURN(auto stored,
                        co_await read_stored<TierList>(records_, TierList::record_key(), kTierListTimeout));
    learn(stored.value);
    CO_RETURN_IF_ERROR(co_await update_file());
    if (!stored.value.merge(list_)) co_return stored.version;
    CO_RETURN_IF_ERROR(co_await write(records_, stored.version, stored.value));
  }
}

Task<Status> TierRegistry::put(dht::Records& records, dht::Version version, Tier tier) {
  // Unlike a counter, versions do not repeat after a recovery.
  tier.revision = std::max<std::uint64_t>(tier.revision, version) + 1;
  TierList changed = list_, one;
  one.tiers.push_back(std::move(tier));
  changed.merge(one);
  CO_RETURN_IF_ERROR(co_await write(records, version, changed));
  learn(changed);
  co_return co_await update_file();
}

Task<Result<TierRegistry::Store>> TierRegistry::store(std::string name) {
  if (!stores_.contains(name)) CO_RETURN_IF_ERROR(co_await update_file());
  if (!stores_.contains(name)) CO_RETURN_IF_ERROR(co_await refresh());
  if (!stores_.contains(name)) co_return Error(Code::io_error, "tier " + name + " was removed");
  co_return stores_.at(name);
}

}  // namespace vnetfs::node
