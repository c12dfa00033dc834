#include "dht/groups/old_disk_recovery.h"

#include <algorithm>
#include <utility>

namespace vnetfs::dht::groups {

namespace {
// Old data continues in a term beyond all that the group may have used since, so that no term is used twice.
constexpr raft::Term kTermsSkipped = raft::Term(1) << 32;
constexpr Duration kOthersLeadFirst = seconds(10);
constexpr std::size_t kBatchesTogether = 64;
}  // namespace

std::vector<net::ReplicaSummary> OldDiskRecovery::summaries(const NodeId& caller, Duration waiting) const {
  const Instant now = context_.env.now();
  // The caller's clock may be the faster one.
  const Instant since = now - std::chrono::duration_cast<Duration>(waiting / raft::kClockRateRatio);
  std::vector<net::ReplicaSummary> list;
  list.reserve(replicas_.all().size());
  for (const auto& [id, group] : replicas_.all()) {
    const raft::Raft& raft = group->raft();
    net::ReplicaSummary& summary = list.emplace_back();
    summary.group = id;
    summary.log_term = raft.log().last_term();
    summary.log_index = raft.log().last_index();
    summary.leads = raft.leads_without(caller, since, now);
    for (const raft::Replica& member : raft.configuration().members())
      if (member.node == caller) summary.generation = member.generation;
    if (caller == context_.options.self) summary.generation = group->base().self.generation;
  }
  return list;
}

Task<Status> OldDiskRecovery::give_up() {
  CHECK(!scheduler_.started());
  CO_RETURN_IF_ERROR(co_await context_.starts.give_up(context_.log->end()));
  std::set<GroupId> all;
  for (const auto& [id, group] : replicas_.all()) all.insert(id);
  co_await replicas_.disable(std::move(all));
  co_return Status();
}

// If this is interrupted, the next start finds an old disk again.
Task<Status> OldDiskRecovery::accept_old_data(std::set<GroupId> outdated, std::set<GroupId> behind) {
  CHECK(!scheduler_.started());
  const raft::Term skipped = kTermsSkipped + context_.env.random().below(kTermsSkipped);
  std::vector<Batch> batches;
  for (const auto& [id, group] : replicas_.all()) {
    Batch& batch = batches.emplace_back(id);
    if (outdated.contains(id)) {
      batch.add(damaged_replica(*group, kOldDisk));
      continue;
    }
    raft::Raft& raft = group->raft();
    raft.seen_term(raft.term() + skipped, context_.env.now());
    if (behind.contains(id)) raft.postpone_elections(context_.env.now() + kOthersLeadFirst);
    batch.add(raft.hard_state());
  }
  CO_RETURN_IF_ERROR(co_await append_all(std::move(batches)));
  CO_RETURN_IF_ERROR(co_await context_.starts.forget_earlier());
  co_await replicas_.disable(std::move(outdated));
  co_return Status();
}

Task<Status> OldDiskRecovery::append_all(std::vector<Batch> batches) {
  for (std::size_t from = 0; from < batches.size(); from += kBatchesTogether) {
    std::vector<wal::Record> records;
    for (std::size_t i = from; i < std::min(from + kBatchesTogether, batches.size()); ++i)
      for (const wal::Record& record : batches[i].records()) records.push_back(record);
    CO_RETURN_IF_ERROR(co_await context_.log->append(records));
  }
  co_return Status();
}

}  // namespace vnetfs::dht::groups
