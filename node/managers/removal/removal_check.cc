#include "node/managers/removal/removal_check.h"

#include <algorithm>

#include "base/bounded_tasks.h"
#include "base/deadline.h"
#include "dht/partition/key_space.h"
#include "net/typed_handlers.h"
#include "node/model/schema/summary.h"
#include "node/server/scan/partition_scan.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kFencesAtOnce = 64;
}  // namespace

bool is_among(const std::vector<dht::Member>& nodes, const NodeId& id) {
  return std::ranges::contains(nodes, id, &dht::Member::id);
}

void count_copies(const dht::PackedRecord& record, const net::CheckRemovalRequest& request, const Placement& placement,
                  net::CheckRemovalResponse& found) {
  if (const std::optional<PolicyUse> policy = policy_use_in(record.key().name)) {
    found.replicas = std::max(found.replicas, policy->copies);
    found.replicas_min = std::max(found.replicas_min, policy->replicas_min);
  }
  const auto decoded = chunk_record_in(record);
  if (!decoded.ok()) ++found.unreadable;
  if (!decoded.ok() || !*decoded) return;
  const std::optional<ChunkRecord>& chunk = *decoded;
  if (chunk->unreferenced_since != 0 || chunk->given_up || (placement.in_tier(*chunk) && !chunk->on_nodes())) return;
  // Its last copy may be quarantined on a node that is being evicted, and may become readable again.
  if (!chunk->readable() && request.step == net::RemovalStep::last_check) ++found.unreadable;
  found.replicas = std::max(found.replicas, chunk->replicas);
  found.bytes_once += chunk->stored_size;
  const std::uint64_t saved = bytes_saved(*chunk);
  found.bytes_wanted += std::uint64_t(chunk->stored_size) * chunk->replicas - saved;
  found.bytes_saved += saved;
  if (chunk->stripe) {
    const int parity = std::max<int>(chunk->stripe->layout.code.parity, 1),
              all = chunk->stripe->layout.code.data + parity;
    found.code_disks = std::max(found.code_disks, static_cast<std::uint8_t>(all));
    found.code_machines = std::max(found.code_machines, static_cast<std::uint8_t>((all + parity - 1) / parity));
  }
  std::vector<NodeId> leaving, down;
  for (const Holder& holder : chunk->all_holders()) {
    if (!is_among(request.nodes, holder.node)) continue;
    leaving.push_back(holder.node);
    if (std::ranges::count(request.running, holder.node) == 0) {
      down.push_back(holder.node);
    } else {
      found.bytes +=
          holder.shard == 0 ? chunk->stored_size : chunk->stripe->layout.shard_size(shard_index(holder.shard));
    }
  }
  if (leaving.empty()) return;
  if (down.size() < leaving.size()) ++found.chunks;
  // An object does not count here: it replaces copies only when it has just been read, and its store may be gone.
  if (!spare(*chunk, placement, leaving).readable()) ++found.last_copies;
  if (!down.empty() && !spare(*chunk, placement, down).readable()) ++found.unavailable;
}

void add(net::CheckRemovalResponse& sum, const net::CheckRemovalResponse& one) {
  sum.partitions.insert(sum.partitions.end(), one.partitions.begin(), one.partitions.end());
  sum.votes += one.votes;
  sum.lost += one.lost;
  sum.lost_later += one.lost_later;
  sum.with_removed_voter += one.with_removed_voter;
  sum.chunks += one.chunks;
  sum.bytes += one.bytes;
  sum.last_copies += one.last_copies;
  sum.unreadable += one.unreadable;
  sum.unavailable += one.unavailable;
  sum.bytes_once += one.bytes_once;
  sum.bytes_wanted += one.bytes_wanted;
  sum.bytes_saved += one.bytes_saved;
  sum.code_disks = std::max(sum.code_disks, one.code_disks);
  sum.code_machines = std::max(sum.code_machines, one.code_machines);
  sum.replicas_min = std::max(sum.replicas_min, one.replicas_min);
  sum.replicas = std::max(sum.replicas, one.replicas);
}

// Applies the latest decision about the node. From then on, this member gives it no votes or copies against the
// decision.
void RemovalCheck::adopt(const dht::Member& told) {
  dht::MemberDirectory& directory = membership_.directory();
  dht::Member known = directory.find(told.id).value_or(told);
  if (told.decision_version > known.decision_version) dht::set_decision(known, dht::decision_of(told));
  (void)directory.merge(known).ok();
}

void RemovalCheck::count_votes(dht::PartitionNumber partition, const net::CheckRemovalRequest& request,
                               net::CheckRemovalResponse& found) const {
  auto view = host_.view(partition);
  if (!view) return;
  const dht::MemberDirectory& directory = membership_.directory();
  const std::vector<dht::raft::Replica> lost = host_.lost_members(partition);
  auto usable = [&](const dht::raft::Replica& replica) {
    return !is_among(request.nodes, replica.node) && dht::is_member(directory.membership_state(replica.node)) &&
           directory.works(replica.node) && std::ranges::count(lost, replica) == 0 &&
           !membership_.failure_detector().link_is_down(replica.node);
  };
  bool votes = false, running_votes = false, with_removed_voter = false, majority = true;
  // The next leader may undo an uncommitted configuration, so the committed one counts as well.
  for (const dht::raft::Configuration* each : {&view->decided, &view->configuration}) {
    for (const auto* half : {&each->voters, &each->outgoing})
      for (const dht::raft::Replica& replica : *half) {
        const bool leaves = is_among(request.nodes, replica.node);
        votes = votes || leaves;
        running_votes = running_votes || std::ranges::count(request.running, replica.node) > 0;
        with_removed_voter =
            with_removed_voter || (!leaves && !dht::is_member(directory.membership_state(replica.node)));
      }
    majority = majority && each->majority(usable);
  }
  found.votes += running_votes ? 1 : 0;
  found.lost += votes && !majority ? 1 : 0;
  // A dead node without a vote cannot cost the majority, and may be the very replacement that the partition waits for.
  found.with_removed_voter += with_removed_voter && (votes || !request.running.empty()) ? 1 : 0;
}

// A leader does not know of a broken link between its followers. The one with the lower id reports it.
bool RemovalCheck::followers_need(dht::PartitionNumber partition, const net::CheckRemovalRequest& request) const {
  const auto view = host_.view(partition);
  if (!view || !view->leader || !is_among(request.nodes, *view->leader) || is_among(request.nodes, membership_.id()))
    return false;
  auto is_cut_off = [this](const dht::raft::Replica& voter) {
    return membership_.id() < voter.node && membership_.failure_detector().link_is_down(voter.node);
  };
  net::CheckRemovalResponse found;
  if (std::ranges::any_of(view->configuration.voters, is_cut_off)) count_votes(partition, request, found);
  return found.lost > 0;
}

bool RemovalCheck::owners_need(dht::PartitionNumber partition, const net::CheckRemovalRequest& request) const {
  const net::ClusterSettings& settings = membership_.settings();
  const std::vector<NodeId> owners =
      placement_.metadata_owners(dht::partition_id(partition, settings.partitions), settings.metadata_replicas);
  auto leaves = [&](const NodeId& node) { return is_among(request.nodes, node); };
  auto usable = [&](const NodeId& node) { return !leaves(node) && placement_.health(node) == HolderState::available; };
  return std::ranges::any_of(owners, leaves) && 2 * std::ranges::count_if(owners, usable) <= std::ssize(owners);
}

Task<Status> RemovalCheck::check_partition(dht::PartitionNumber partition, const net::CheckRemovalRequest& request,
                                           net::CheckRemovalResponse& all, Instant deadline) {
  CO_RETURN_IF_ERROR(co_await host_.read_barrier(partition, deadline));
  net::CheckRemovalResponse found;
  found.partitions.push_back(partition);
  count_votes(partition, request, found);
  if (owners_need(partition, request)) ++found.lost_later;
  VisitRecord visit = [&](const dht::PackedRecord& record) {
    count_copies(record, request, placement_, found);
    return true;
  };
  CO_RETURN_IF_ERROR(co_await walk_records(env_, records_, partition, section_with(RecordKind::policy_use), visit));
  CO_RETURN_IF_ERROR(co_await walk_records(env_, records_, partition, section_with(RecordKind::chunk), visit));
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

// A direct upload whose receipts were accepted earlier is committed before the count, or never.
Task<Status> RemovalCheck::raise_fences(std::vector<dht::PartitionNumber> partitions, Instant deadline) {
  const std::vector<Id>& bins = files_.names().tree().partition_keys().bins();
  BoundedTasks tasks(env_.loop(), kFencesAtOnce);
  for (const dht::PartitionNumber partition : partitions)
    co_await tasks.start(files_.chunks().raise_fence(bins.at(partition), (deadline - env_.now()) / 2));
  const Status raised = co_await tasks.join();
  if (raised.ok() || raised.is(Code::cancelled)) co_return raised;
  co_return Error(Code::busy, "a partition accepts no changes at the moment");
}

Task<Result<net::CheckRemovalResponse>> RemovalCheck::check(net::CheckRemovalRequest request, Instant deadline) {
  if (!membership_.takes_part()) co_return Error(Code::busy, "it does not take part in the cluster yet");
  for (const dht::Member& node : request.nodes) adopt(node);
  CO_RETURN_IF_ERROR(co_await membership_.adopt(request.settings, std::vector<net::ClusterKey>()));
  net::CheckRemovalResponse all;
  if (request.step == net::RemovalStep::announce) co_return all;
  if (membership_.key_epoch() < request.key_epoch)
    co_return Error(Code::busy, "the node has not received the last eviction yet");
  const bool is_last = request.step == net::RemovalStep::last_check;
  if (is_last) {
    CO_RETURN_IF_ERROR(co_await confirm_copies(deadline));
    const Duration left = deadline - env_.now();
    const Instant decided_by = env_.now() + kTimeoutShare * left;
    for (const dht::Member& node : request.nodes)
      CO_RETURN_IF_ERROR(co_await files_.copies().refuse_copies_on(node.id, decided_by, deadline - env_.now()));
  }
  const std::vector<dht::PartitionNumber> led = records_.led();
  if (is_last) CO_RETURN_IF_ERROR(co_await raise_fences(led, deadline));
  for (dht::PartitionNumber partition : led) {
    Status checked = co_await check_partition(partition, request, all, deadline);
    if (checked.is(Code::cancelled)) co_return Code::cancelled;
  }
  for (dht::groups::GroupId group : host_.groups())
    if (followers_need(group, request)) ++all.lost_later;
  co_return all;
}

void RemovalCheck::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::CheckRemoval>(
      [this](net::RequestContext context, auto request) { return check(std::move(request), context.deadline); });
}

}  // namespace vnetfs::node
