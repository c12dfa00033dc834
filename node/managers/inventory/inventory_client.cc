#include "node/managers/inventory/inventory_client.h"

#include <algorithm>

#include "net/channel.h"
#include "net/typed_handlers.h"
#include "node/server/scan/partition_scan.h"

namespace vnetfs::node {

namespace {

constexpr Duration kRecordTimeout = seconds(20);
constexpr Duration kCompareTimeout = seconds(30);
constexpr Duration kInventoryReportTimeout = seconds(60);
constexpr std::size_t kCopiesPerReport = 4096;
// Copies for which a node was busy are retried before the next inventory.
constexpr int kReconcileRounds = 4;
constexpr Duration kReportRetryDelay = milliseconds(500);

// The form for which value_id(chunk, form) is `value`, if there is one. Both must have the same stem.
ValueForm form_between(const ChunkId& chunk, const Id& value) {
  return static_cast<ValueForm>((chunk.bytes[30] ^ value.bytes[30]) << 8 | (chunk.bytes[31] ^ value.bytes[31]));
}

}  // namespace

Task<Result<net::CompareInventoryResponse>> InventoryClient::compare(NodeId leader,
                                                                     net::CompareInventoryRequest piece) {
  if (leader == self_) co_return co_await own_.compare(self_, std::move(piece));
  CO_ASSIGN_OR_RETURN(auto reply, co_await peers_.call<net::CompareInventory>(view_.target(leader), std::move(piece),
                                                                              net::CallOptions(kCompareTimeout)));
  co_return std::move(reply.response);
}

Task<Status> InventoryClient::report_copies(NodeId leader, std::vector<net::CopyId> gone,
                                            std::vector<net::CopyId> strays) {
  Status last;
  for (std::size_t at = 0; at < std::max(gone.size(), strays.size()); at += kCopiesPerReport) {
    net::ReconcileCopiesRequest request;
    for (std::size_t i = at; i < std::min(gone.size(), at + kCopiesPerReport); ++i) request.gone.push_back(gone[i]);
    for (std::size_t i = at; i < std::min(strays.size(), at + kCopiesPerReport); ++i)
      request.strays.push_back(strays[i]);
    if (leader == self_) {
      auto reconciled = co_await own_.process(self_, std::move(request));
      if (!reconciled.ok()) last = reconciled.error();
    } else {
      auto reported = co_await peers_.call<net::ReconcileCopies>(view_.target(leader), std::move(request),
                                                                 net::CallOptions(kInventoryReportTimeout));
      if (!reported.ok()) last = reported.error();
    }
    if (last.is(Code::cancelled) || last.is(Code::unreachable) || last.is(Code::timed_out))
      break;  // the leader has failed
  }
  co_return last;
}

InventoryServer::InventoryServer(Env& env, const LedRecords& led, ChunkRecords& chunks, Placement& placement,
                                 RepairPort& port, PartitionLeaders& leaders)
    : env_(env), led_(led), chunks_(chunks), placement_(placement), port_(port), leaders_(leaders) {}

Task<Result<net::CompareInventoryResponse>> InventoryServer::compare(NodeId holder,
                                                                     net::CompareInventoryRequest request) {
  IsComplete complete = [this](const ChunkRecord& record) {
    return placement_.in_tier(record) || is_complete(available_part(record));
  };
  const bool lacks_records = keeps_orphans && keeps_orphans();
  auto difference =
      co_await compare_inventory(env_, led_, leaders_.partitions(), holder, std::move(request), std::move(complete));
  if (difference.ok() && lacks_records) difference->degraded = true;
  co_return difference;
}

ChunkRecord InventoryServer::available_part(ChunkRecord record) {
  record.object.reset();
  for (const Holder& holder : record.all_holders())
    if (placement_.health(holder.node) != HolderState::available) remove_copy(record, holder);
  return record;
}

bool InventoryServer::is_complete(const ChunkRecord& record) {
  if (record.stripe && record.stripe->distinct() == record.stripe->layout.code.shards()) return true;
  return !record.holders.empty() && record.holders.size() >= std::min<std::size_t>(record.replicas, placement_.size());
}

Task<Status> InventoryServer::restore_stripe(ChunkId chunk) {
  if (!find_stripe) co_return Status();
  CO_ASSIGN_OR_RETURN(std::vector<Receipt> shards, co_await find_stripe(chunk));
  co_return co_await chunks_.add_holders(std::move(shards), kRecordTimeout);
}

// A holder that cannot read the header of a shard reports it as a copy of a chunk that does not exist. Finds the chunk
// that it belongs to, so that it is dropped only if that can do without it.
Task<Result<InventoryServer::ReportedCopy>> InventoryServer::identify(ReportedCopy copy) {
  if (copy.shard != 0) co_return copy;
  if (leaders_.partitions() == 0) co_return Code::not_leader;
  const Id value = copy.chunk;
  auto visit = [&copy, &value](const dht::PackedRecord& stored) {
    const ChunkId chunk = stored.key().partition_key;
    if (stem_of(chunk) != stem_of(value)) return false;
    const auto record = chunk_record_in(stored);
    const ValueForm form = form_between(chunk, value);
    if (!record.ok() || !*record || (*record)->unreferenced_since != 0 || form != shard_of(form)) return true;
    copy.chunk = chunk;
    copy.shard = form;
    return chunk != value;
  };
  const dht::RecordRange chunks = section_with(RecordKind::chunk, stem_of(value));
  CO_RETURN_IF_ERROR(co_await walk_records(env_, led_, dht::partition_of(value, leaders_.partitions()), chunks, visit));
  co_return copy;
}

// No other copy is available, so this one is recorded wherever it is.
Task<Status> InventoryServer::record_orphan(NodeId holder, ReportedCopy copy, std::uint32_t size) {
  if (copy.shard != 0) co_return co_await restore_stripe(copy.chunk);
  std::vector<NodeId> no_sources;
  CO_ASSIGN_OR_RETURN(net::CopyResult made, co_await port_.copy(holder, copy.chunk, size, std::move(no_sources), true));
  std::vector<Receipt> receipts(1, std::move(made.receipt));
  co_return co_await chunks_.add_holders(std::move(receipts), kRecordTimeout);
}

Task<Status> InventoryServer::process_orphan(NodeId holder, ReportedCopy copy) {
  CO_ASSIGN_OR_RETURN(copy, co_await identify(copy));
  CO_ASSIGN_OR_RETURN(ChunkRecords::Versioned known, co_await chunks_.read(copy.chunk, kRecordTimeout));
  bool may_be_needed = known.record && known.record->unreferenced_since == 0;
  if (may_be_needed && port_.tiers && placement_.in_tier(*known.record) && !known.record->on_nodes()) {
    CO_ASSIGN_OR_RETURN(const bool intact, co_await port_.tiers->verify(copy.chunk, *known.record->object));
    may_be_needed = !intact;
  }
  if (may_be_needed) {
    ChunkRecord good = available_part(*known.record);
    if (!good.readable()) {
      const Status recorded = co_await record_orphan(holder, copy, good.stored_size);
      if (on_unreadable) on_unreadable(copy.chunk);
      co_return recorded;
    }
    // Keep it while copies are missing. A copy on an owner is recorded by repair.
    std::vector<NodeId> owners = placement_.owners_in(good.storage_class, copy.chunk, good.replicas);
    owners.resize(std::min<std::size_t>(owners.size(), good.replicas));
    const bool wanted = copy.shard == 0 && !good.wanted_code().coded() && !placement_.full(holder) &&
                        std::ranges::count(owners, holder) > 0;
    if (wanted || !is_complete(good) || holder_of(good, holder, copy.shard)) co_return Status();
    // The recorded copies may be damaged: verify enough of them before this one is erased.
    const std::vector<Holder> others = good.all_holders();
    for (const Holder& other : others) {
      const Id value = value_id(copy.chunk, other.shard);
      CO_ASSIGN_OR_RETURN(bool intact, co_await port_.prove(other.node, value, other.copy, net::Fingerprint()));
      if (!intact) remove_copy(good, other);
    }
    if (!is_complete(good)) co_return Status();
  }
  if (keeps_orphans && keeps_orphans()) co_return Status();
  const Holder orphan{holder, copy.number, copy.shard};
  co_return co_await chunks_.drop_orphan(copy.chunk, std::move(known), orphan, kRecordTimeout);
}

Task<Status> InventoryServer::process_one(NodeId holder, ReportedCopy reported) {
  if (!reported.gone) co_return co_await process_orphan(holder, reported);
  const Holder gone{holder, reported.number, reported.shard};
  CO_RETURN_IF_ERROR(co_await chunks_.remove_copy(reported.chunk, gone, kRecordTimeout));
  if (on_gone) on_gone(holder, reported.chunk);
  // A recovery may have returned the record to a state before the chunk was coded. If the search fails, the next
  // inventories report the shards.
  const auto left = co_await chunks_.get(reported.chunk, kRecordTimeout);
  if (left.ok() && *left && !(*left)->readable()) (void)(co_await restore_stripe(reported.chunk)).ok();
  if (on_unreadable) on_unreadable(reported.chunk);
  co_return Status();
}

Status InventoryServer::take(std::vector<ReportedCopy>& open, const std::vector<net::CopyId>& names, bool gone) {
  const std::size_t first = names.empty() ? 0 : env_.random().below(names.size());
  for (std::size_t i = 0; i < names.size(); ++i) {
    const net::CopyId& name = names[(first + i) % names.size()];
    const CopyNumber number(name.epoch, name.sequence);
    if (!number.valid()) return Error(Code::invalid_argument, "invalid copy number");
    open.push_back({name.chunk, number, shard_of(name.shard), gone});
  }
  return Status();
}

// Starting at a random copy, so that one that always fails or takes long does not block the same others every time.
Task<Result<net::ReconcileCopiesResponse>> InventoryServer::process(NodeId holder,
                                                                    net::ReconcileCopiesRequest request) {
  std::vector<ReportedCopy> open;
  CO_RETURN_IF_ERROR(take(open, request.gone, true));
  CO_RETURN_IF_ERROR(take(open, request.strays, false));
  const Instant until = env_.now() + kInventoryReportTimeout;
  net::ReconcileCopiesResponse response;
  Status last;
  for (int round = 0; round < kReconcileRounds && !open.empty(); ++round) {
    if (round > 0) CO_RETURN_IF_ERROR(co_await sleep_for(env_, kReportRetryDelay));
    std::vector<ReportedCopy> again;
    for (const ReportedCopy& reported : open) {
      if (env_.now() >= until)
        co_return Error(Code::busy, "out of time; the next inventory reports the remaining copies");
      Status reconciled = co_await process_one(holder, reported);
      if (reconciled.ok()) {
        ++response.reconciled;
      } else if (reconciled.is(Code::busy) || reconciled.is(Code::outcome_unknown)) {
        again.push_back(reported);
      } else {
        last = std::move(reconciled);
        if (last.is(Code::cancelled)) co_return Code::cancelled;
      }
    }
    open = std::move(again);
  }
  if (!open.empty()) co_return Code::busy;
  // The error concerns a copy. Return it as `failed`, so that the caller does not take it for a failure of the leader.
  if (!last.ok()) co_return Error(Code::failed, last.error().to_string());
  co_return response;
}

void InventoryServer::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::CompareInventory>([this](net::RequestContext context, net::CompareInventoryRequest request) {
    return compare(context.peer->id, std::move(request));
  });
  dispatcher.on<net::ReconcileCopies>([this](net::RequestContext context, net::ReconcileCopiesRequest request) {
    return process(context.peer->id, std::move(request));
  });
}

}  // namespace vnetfs::node
