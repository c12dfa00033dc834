#include "node/server/leases/lease_recalls.h"

#include <algorithm>

#include "base/log.h"
#include "node/model/schema/batch_plan.h"
#include "node/model/schema/last_batch.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kRecallsMax = 4096;
constexpr Duration kRecallTimeout = seconds(5);
// How often the record of the lease is read, and how often the recall is repeated.
constexpr Duration kRecallPollMin = milliseconds(1), kRecallPollMax = milliseconds(50);
constexpr Duration kRecallAgain = milliseconds(250);
// If a round takes longer, this member was suspended or had no majority. The holder may have suffered the same.
constexpr Duration kRecallRoundMax = seconds(1);

// Commits the plan together with the end of the lease. Returns false if there is no such lease.
Task<Result<bool>> erase_lease(dht::Records& records, BatchPlan plan, Id file, Id session, std::optional<Id> hold,
                               Duration timeout) {
  const dht::Key key = key_of(file, kWriteLeaseKind);
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records.get(key, timeout));
  if (!record) co_return false;
  CO_ASSIGN_OR_RETURN(const WriteLease lease, decode_record<WriteLease>(record->value));
  if (lease.session != session || lease.hold != hold.value_or(lease.hold)) co_return false;
  plan.require_version(key, record->version);
  plan.erase(key);
  plan.erase(lock_hold_key(file, lease.hold));
  // The record never changes: if the condition fails, the lease has ended already.
  CO_ASSIGN_OR_RETURN(const dht::Commit commit, co_await records.commit(plan.take(), timeout));
  co_return commit.done;
}

BatchPlan erasure_of(const dht::Key& key) {
  BatchPlan plan;
  plan.erase(key);
  return plan;
}

}  // namespace

LeaseRecalls::LeaseRecalls(Env& env, dht::Records& records, Notify notify)
    : env_(env),
      records_(records),
      sessions_(env, records),
      notify_(std::move(notify)),
      recalled_(
          env.metrics().counter("vortex_write_leases_recalled_total", "Write leases that this node has recalled")),
      revoked_(env.metrics().counter("vortex_write_leases_revoked_total", "Recalled leases that were not returned")),
      tasks_(env.loop()) {}

std::shared_ptr<LeaseRecalls::Recall> LeaseRecalls::begin(const Id& file, const WriteLease& lease) {
  const std::pair<Id, Id> name(file, lease.hold);
  if (auto running = recalls_.find(name); running != recalls_.end()) return running->second;
  if (recalls_.size() >= kRecallsMax || tasks_.cancelled()) return nullptr;
  auto recall = std::make_shared<Recall>(env_.loop());
  recalls_.emplace(name, recall);
  recalled_.add(1);
  tasks_.spawn(run(file, lease, recall));
  return recall;
}

Task<Status> LeaseRecalls::await_end(Id file, WriteLease lease, Instant until) {
  const std::shared_ptr<Recall> recall = begin(file, lease);
  if (!recall) co_return file_is_leased();
  const TimerId timer = env_.clock().call_at(until, UniqueFunction<void()>([recall] { recall->changed.notify_all(); }));
  bool woken = true;
  while (woken && !recall->ended.has_value() && env_.now() < until) woken = co_await recall->changed.wait();
  env_.clock().cancel(timer);
  if (!woken) co_return Code::cancelled;
  if (!recall->ended.value_or(false)) co_return file_is_leased();
  co_return Status();
}

Task<void> LeaseRecalls::run(Id file, WriteLease lease, std::shared_ptr<Recall> recall) {
  const Status ended = co_await end(file, lease);
  recalls_.erase(std::pair<Id, Id>(file, lease.hold));
  recall->ended = ended.ok();
  recall->changed.notify_all();
}

Task<Status> LeaseRecalls::end(Id file, WriteLease lease) {
  Duration waited(0), notify_after(0), pause = kRecallPollMin;
  while (waited < kWriteLeaseRevoked) {
    const Instant begun = env_.now();
    if (waited >= notify_after) {
      notify_after = waited + kRecallAgain;
      tasks_.spawn(notify_(file, lease));
      CO_ASSIGN_OR_RETURN(const bool alive, co_await sessions_.exists(lease.session, kRecallTimeout));
      if (!alive) co_return co_await revoke(file, lease, "its session has ended");
    }
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, pause));
    pause = std::min(pause * 3 / 2, kRecallPollMax);
    CO_ASSIGN_OR_RETURN(auto hold, co_await records_.get(lock_hold_key(file, lease.hold), kRecallTimeout));
    if (!hold) co_return Status();
    waited += std::min<Duration>(env_.now() - begun, kRecallRoundMax);
  }
  co_return co_await revoke(file, lease, "it was not returned in time");
}

Task<Status> LeaseRecalls::revoke(Id file, WriteLease lease, const char* why) {
  CO_RETURN_IF_ERROR(co_await end_write_lease(records_, file, lease.session, lease.hold, kRecallTimeout));
  revoked_.add(1);
  env_.log().info("sessions", "revoked a write lease", Field("inode", file), Field("session", lease.session),
                  Field("why", why));
  co_return Status();
}

}  // namespace vnetfs::node
