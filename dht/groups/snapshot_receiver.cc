#include "dht/groups/snapshot_receiver.h"

#include <utility>

#include "net/channel.h"

namespace vnetfs::dht::groups {

namespace {
constexpr Duration kFetchPause = milliseconds(100);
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
  auto instance = co_await instances_.create(group->id());
  Status outcome;
  if (instance.ok()) {
    std::shared_ptr<Instance> fresh = *instance;
    bool maybe_named = false;
    outcome = co_await fetch(group, from, offer, *fresh->machine);
    if (outcome.is(Code::unsupported_version) && !group->gone) group->stop_at_unknown(outcome.error());
    if (outcome.ok()) outcome = co_await install(group, from, offer, fresh, maybe_named);
    bool used = group->instance() == fresh;
    // The directory stays if the base record refers to it, even if the replica has advanced beyond the snapshot.
    bool named = maybe_named || group->base().instance == fresh->number;
    std::string directory = fresh->directory;
    (*instance).reset();
    if (!used) co_await instances_.retire(std::move(fresh));
    if (!used && !named) co_await instances_.remove(std::move(directory));
  } else {
    outcome = instance.error();
  }
  if (outcome.ok()) context_.metrics.snapshots_in.add();
  if (!outcome.ok()) context_.metrics.snapshot_failures.add();
  group->installing = 0;
  --receiving_;
}

Task<Status> SnapshotReceiver::fetch(std::shared_ptr<Group> group, NodeId from, const net::OfferSnapshotRequest& offer,
                                     StateMachine& machine) {
  Instant last = context_.env.now();
  net::FetchSnapshotPieceRequest request{.snapshot = offer.snapshot};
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
                                       const net::OfferSnapshotRequest& offer, std::shared_ptr<Instance> instance,
                                       bool& maybe_named) {
  CO_RETURN_IF_ERROR(co_await instances_.save_first_checkpoint(*instance));
  const raft::Raft& raft = group->raft();
  auto is_stale = [&] { return group->gone || raft.term() != offer.term || raft.commit() >= offer.index; };
  // If the log is full, checkpoints must make space for the pending writes first.
  while (!is_stale() && (group->base_writing || group->has_pending_writes()))
    CO_RETURN_IF_ERROR(co_await sleep_for(context_.env, kFetchPause));
  if (is_stale()) co_return Code::superseded;
  Base before = group->base();
  Base base{.group_epoch = before.group_epoch,
            .self = before.self,
            .index = offer.index,
            .term = offer.index_term,
            .configuration = decode<raft::Configuration>(offer.configuration).value(),
            .instance = instance->number,
            .checkpoint = 1};
  base.discard = !(raft.log().has(base.index) && raft.log().term_at(base.index) == base.term);
  std::shared_ptr<Instance> old = group->instance();
  auto lsn = co_await bases_.write(group, base);
  // A record whose write was cancelled or failed may still be in the log; the next start removes unused directories.
  maybe_named = !lsn.ok();
  if (!lsn.ok()) co_return std::move(lsn).error();
  bool used = group->installed(base, instance, raft::Replica{from, offer.from_generation}, offer.term, *lsn);
  if (used) instance->machine->checkpointed();
  context_.schedule(*group);
  if (used) co_await instances_.retire(std::move(old));
  old.reset();
  co_await bases_.clean_up(group, before);
  co_return Status();
}

}  // namespace vnetfs::dht::groups
