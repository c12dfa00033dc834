#include "dht/groups/snapshot_receiver.h"

#include <algorithm>
#include <utility>

#include "net/channel.h"

namespace vnetfs::dht::groups {

namespace {
constexpr Duration kFetchPause = milliseconds(100);

// If most members were restored from old disks, the group has continued without entries that this replica has applied.
bool may_keep_state(const Group& group, const net::OfferSnapshotRequest& offer) {
  const net::TermEnd own = group.applied_terms().back();
  auto includes_own = [own](const net::TermEnd& end) { return end.term == own.term && end.index >= own.index; };
  return !group.machine().damage() && std::ranges::any_of(offer.terms, includes_own);
}
}  // namespace

Result<net::OfferSnapshotResponse> SnapshotReceiver::on_offer(const NodeId& from, net::OfferSnapshotRequest request) {
  auto group = context_.find(request.to.group);
  if (!group || group->fenced() || group->base().self.generation != request.to.generation ||
      group->base().group_epoch != request.group_epoch)
    return Error(Code::not_found, "this node has no such replica");
  RETURN_IF_ERROR(raft::decode_configuration(request.configuration));
  raft::Raft& raft = group->raft();
  if (request.snapshot == 0) return Error(Code::invalid_argument, "the snapshot has no id");
  if (request.term < raft.term()) return Error(Code::superseded, "the snapshot is from an earlier term");
  raft.seen_term(request.term, context_.env.now());
  context_.schedule(*group);
  net::OfferSnapshotResponse response;
  if (request.index <= raft.commit()) return response;
  for (const net::TermEnd& end : request.terms) raft.learn_commit(std::min(end.index, request.index - 1), end.term);
  response.wanted = true;
  if (group->installing == request.snapshot) return response;
  if (group->installing != 0 || receiving_ >= kSnapshotsInMax)
    return Error(Code::busy, "another snapshot is being received").with_retry_after(net::kBusyRetryMs);
  group->installing = request.snapshot;
  ++receiving_;
  tasks_.spawn(fetch_and_install(std::move(group), from, std::move(request)));
  return response;
}

Task<void> SnapshotReceiver::fetch_and_install(std::shared_ptr<Group> group, NodeId from,
                                               net::OfferSnapshotRequest offer) {
  // The more of its log the replica has applied, the less it needs.
  Status outcome;
  const raft::Raft& raft = group->raft();
  while (outcome.ok() && raft.applied_index() < raft.commit() && !group->gone && !group->fenced() &&
         !group->machine().damage())
    outcome = co_await sleep_for(context_.env, kStatePollPeriod);
  std::shared_ptr<Instance> successor = instances_.successor_of(group->id(), *group->instance());
  if (outcome.ok()) outcome = co_await fetch(group, from, offer, *successor->machine);
  if (outcome.is(Code::unsupported_version) && !group->gone) group->stop_at_unknown(outcome.error());
  if (outcome.ok()) outcome = co_await install(group, from, offer, successor);
  if (group->instance() != successor) co_await instances_.retire(std::move(successor));
  if (outcome.ok()) context_.metrics.snapshots_in.add();
  if (!outcome.ok()) context_.metrics.snapshot_failures.add();
  group->installing = 0;
  --receiving_;
}

Task<Status> SnapshotReceiver::fetch(std::shared_ptr<Group> group, NodeId from, const net::OfferSnapshotRequest& offer,
                                     StateMachine& machine) {
  Instant last = context_.env.now();
  net::FetchSnapshotPieceRequest request{.snapshot = offer.snapshot};
  if (may_keep_state(*group, offer)) request.settled = machine.settled();
  while (true) {
    // A new leader offers its own snapshot, and a replica that has caught up needs none.
    if (group->gone || group->raft().term() != offer.term || group->raft().commit() >= offer.index)
      co_return Code::superseded;
    CO_RETURN_IF_ERROR(transport_.target(from));  // no retries without an address
    auto reply = co_await transport_.call<net::FetchSnapshotPiece>(from, request, kPieceTimeout);
    if (reply.is(Code::cancelled)) co_return Code::cancelled;
    if (!reply.ok()) {
      if (reply.is(Code::not_found) || reply.is(Code::invalid_argument)) co_return std::move(reply).error();
      if (context_.env.now() >= last + kSnapshotTimeout) co_return Code::timed_out;
      CO_RETURN_IF_ERROR(co_await sleep_for(context_.env, kFetchPause));
      continue;
    }
    last = context_.env.now();
    if (reply->response.end) break;
    if (reply->payload.size() > kSnapshotPieceMax)
      co_return Error(Code::bad_message, "the snapshot piece is too large");
    CO_RETURN_IF_ERROR(co_await machine.add_piece(offer.format, to_vector(reply->payload)));
    ++request.piece;
  }
  co_return co_await machine.pieces_end();
}

Task<Status> SnapshotReceiver::install(std::shared_ptr<Group> group, const NodeId& from,
                                       const net::OfferSnapshotRequest& offer, std::shared_ptr<Instance> instance) {
  const std::uint64_t checkpoint = group->next_checkpoint();
  CO_RETURN_IF_ERROR(co_await instance->save(context_.env, checkpoint, context_.options.wal.cipher));
  const raft::Raft& raft = group->raft();
  auto is_stale = [&] { return group->gone || raft.term() != offer.term || raft.commit() >= offer.index; };
  // If the log is full, checkpoints must make space for the pending writes first.
  while (!is_stale() && (group->base_writing || group->has_pending_writes()))
    CO_RETURN_IF_ERROR(co_await sleep_for(context_.env, kFetchPause));
  if (is_stale()) {
    co_await instance->remove_checkpoint(context_.env, checkpoint);
    co_return Code::superseded;
  }
  const Base before = group->base();
  Base base{.group_epoch = before.group_epoch,
            .self = before.self,
            .index = offer.index,
            .term = offer.index_term,
            .configuration = decode<raft::Configuration>(offer.configuration).value(),
            .instance = instance->number,
            .checkpoint = checkpoint};
  base.discard = !(raft.log().has(base.index) && raft.log().term_at(base.index) == base.term);
  std::shared_ptr<Instance> old = group->instance();
  // A record whose write was cancelled or failed may still be in the log, so its files stay.
  CO_ASSIGN_OR_RETURN(const wal::Lsn lsn, co_await bases_.write(group, base));
  const bool used = group->installed(base, instance, raft::Replica{from, offer.from_generation}, offer.term, lsn);
  instance->machine->checkpointed();
  context_.schedule(*group);
  if (used) co_await instances_.retire(std::move(old));
  old.reset();
  co_await bases_.clean_up(group, before);
  co_return Status();
}

}  // namespace vnetfs::dht::groups
