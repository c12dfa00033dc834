#include "node/managers/removal/removal_check.h"

#include <algorithm>

#include "base/deadline.h"
#include "net/typed_handlers.h"
#include "node/server/scan/partition_scan.h"

namespace vnetfs::node {

void count_copies(const dht::PackedRecord& record, const NodeId& node, const Placement& placement,
                  net::CheckRemovalResponse& found) {
  if (!name_in(record.key().name, RecordKind::header)) return;
  const auto decoded = chunk_record_in(record);
  if (!decoded.ok()) {
    ++found.unreadable;
    return;
  }
  const std::optional<ChunkRecord>& chunk = *decoded;
  if (!chunk) {
    auto directory = decode_record<DirectoryHeader>(record.value());
    if (directory.ok() && directory->policy) found.replicas = std::max(found.replicas, directory->policy->replicas);
    return;
  }
  if (chunk->unreferenced_since != 0) return;
  found.replicas = std::max(found.replicas, chunk->replicas);
  if (!holder_of(*chunk, node)) return;
  ++found.chunks;
  found.bytes += chunk->stored_size;
  auto responds = [&](const Holder& holder) {
    return holder.node != node && placement.health(holder.node) == HolderState::available;
  };
  if (std::ranges::none_of(chunk->holders, responds)) ++found.last_copies;
}

void add(net::CheckRemovalResponse& sum, const net::CheckRemovalResponse& one) {
  sum.partitions.insert(sum.partitions.end(), one.partitions.begin(), one.partitions.end());
  sum.votes += one.votes;
  sum.lost += one.lost;
  sum.with_removed_voter += one.with_removed_voter;
  sum.chunks += one.chunks;
  sum.bytes += one.bytes;
  sum.last_copies += one.last_copies;
  sum.unreadable += one.unreadable;
  sum.replicas = std::max(sum.replicas, one.replicas);
}

// Applies the latest decision about the node. From then on, this member gives it no votes or copies against the
// decision.
void RemovalCheck::adopt(const dht::Member& told) {
  dht::MemberDirectory& directory = membership_.directory();
  dht::Member known = directory.find(told.id).value_or(told);
  if (told.decision_version > known.decision_version) {
    known.decision_version = told.decision_version;
    known.state = told.state;
    known.capacity = told.capacity;
    known.location = told.location;
  }
  (void)directory.merge(known).ok();
}

void RemovalCheck::count_votes(dht::PartitionNumber partition, const NodeId& node,
                               net::CheckRemovalResponse& found) const {
  auto view = host_.view(partition);
  if (!view) return;
  const dht::MemberDirectory& directory = membership_.directory();
  const std::vector<dht::raft::Replica> lost = host_.lost_members(partition);
  auto usable = [&](const dht::raft::Replica& replica) {
    return replica.node != node && dht::is_member(directory.membership_state(replica.node)) &&
           directory.health(replica.node) != dht::Health::dead && std::ranges::count(lost, replica) == 0;
  };
  bool votes = false, with_removed_voter = false, majority = true;
  // The next leader may undo an uncommitted configuration, so the committed one counts as well.
  for (const dht::raft::Configuration* each : {&view->decided, &view->configuration}) {
    for (const auto* half : {&each->voters, &each->outgoing})
      for (const dht::raft::Replica& replica : *half) {
        votes = votes || replica.node == node;
        with_removed_voter =
            with_removed_voter || (replica.node != node && !dht::is_member(directory.membership_state(replica.node)));
      }
    majority = majority && each->majority(usable);
  }
  found.votes += votes ? 1 : 0;
  found.lost += votes && !majority ? 1 : 0;
  // A dead node without a vote cannot cost the majority, and may be the very replacement that the partition waits for.
  found.with_removed_voter += with_removed_voter && (votes || directory.health(node) != dht::Health::dead) ? 1 : 0;
}

Task<Status> RemovalCheck::check_partition(dht::PartitionNumber partition, NodeId node, net::CheckRemovalResponse& all,
                                           Instant deadline) {
  CO_RETURN_IF_ERROR(co_await host_.read_barrier(partition, deadline));
  net::CheckRemovalResponse found;
  found.partitions.push_back(partition);
  count_votes(partition, node, found);
  VisitRecord visit = [&](const dht::PackedRecord& record) {
    count_copies(record, node, placement_, found);
    return true;
  };
  dht::Key first;
  CO_RETURN_IF_ERROR(co_await walk_records(env_, records_, partition, std::move(first), std::move(visit)));
  add(all, found);
  co_return Status();
}

// The copies on this member are about to count as replacements for those of the evicted node.
Task<Status> RemovalCheck::confirm_copies(Instant deadline) {
  const Duration confirm_timeout = (deadline - env_.now()) / 2;
  Status confirmed = co_await with_timeout<void>(env_, confirm_timeout, inventory_.confirm_copies());
  if (confirmed.is(Code::timed_out))
    co_return Error(Code::busy, "it has not compared its disk with the chunk records since its start");
  co_return confirmed;
}

Task<Result<net::CheckRemovalResponse>> RemovalCheck::check(net::CheckRemovalRequest request, Instant deadline) {
  adopt(request.node);
  if (membership_.key_epoch() < request.key_epoch)
    co_return Error(Code::busy, "the node has not received the last eviction yet");
  if (request.last_check) {
    CO_RETURN_IF_ERROR(co_await confirm_copies(deadline));
    const Duration left = deadline - env_.now();
    const Instant decided_by = env_.now() + kTimeoutShare * left;
    CO_RETURN_IF_ERROR(co_await files_.copies().refuse_copies_on(request.node.id, decided_by, left));
  }
  net::CheckRemovalResponse all;
  for (dht::PartitionNumber partition : records_.led()) {
    Status checked = co_await check_partition(partition, request.node.id, all, deadline);
    if (checked.is(Code::cancelled)) co_return Code::cancelled;
  }
  co_return all;
}

void RemovalCheck::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::CheckRemoval>(
      [this](net::RequestContext context, auto request) { return check(std::move(request), context.deadline); });
}

}  // namespace vnetfs::node
