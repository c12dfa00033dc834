#include "dht/groups/snapshot_sender.h"

#include <algorithm>
#include <utility>

#include "net/channel.h"

namespace vnetfs::dht::groups {

namespace {
constexpr Duration kOfferTimeout = seconds(2);
// Between a rejected offer and the next one. It is random, so that waiting groups do not all try at the same moment.
constexpr std::uint64_t kOfferPauseMinMs = 100, kOfferPauseSpreadMs = 400;
}  // namespace

void SnapshotSender::send(const Group& group, const raft::Replica& to) {
  const raft::Raft& raft = group.raft();
  auto transfer = std::make_shared<Transfer>();
  transfer->name = std::max<std::uint64_t>(1, context_.env.random().next());
  transfer->group = group.id();
  transfer->to = to;
  transfer->term = raft.term();
  transfer->touched = context_.env.now();
  transfer->offer = {.to = {group.id(), to.generation},
                     .group_epoch = group.base().group_epoch,
                     .from_generation = group.base().self.generation,
                     .term = raft.term(),
                     .snapshot = transfer->name};
  tasks_.spawn(offer(std::move(transfer)));
}

raft::Index SnapshotSender::sending(const Group& group, const raft::Replica& to) const {
  for (const auto& [name, transfer] : transfers_)
    if (transfer->group == group.id() && transfer->to == to) return transfer->index;
  return 0;
}

Task<void> SnapshotSender::offer(std::shared_ptr<Transfer> transfer) {
  net::OfferSnapshotRequest& request = transfer->offer;
  Status outcome = Code::busy;
  auto group = context_.find(transfer->group);
  // A transfer that has sent its last piece only waits to be confirmed.
  const auto active = std::ranges::count_if(transfers_, [](const auto& each) { return !each.second->ended; });
  bool ready = group && group->raft().is_leader() && std::cmp_less(active, kSnapshotsOutMax);
  auto target = transport_.target(transfer->to.node);
  if (ready && target.ok()) {
    const raft::Raft& raft = group->raft();
    transfer->index = request.index = raft.applied_index();
    request.index_term = *raft.log().term_at(transfer->index);
    request.configuration = encode(raft.configuration_at(transfer->index));
    request.terms = group->applied_terms();
    transfer->instance = group->instance();
    request.format = transfer->instance->machine->format();
    transfer->state = transfer->instance->machine->snapshot();
    transfers_[transfer->name] = transfer;
    group.reset();
    auto wanted = co_await ask_whether_wanted(transfer);
    if (wanted.ok() && *wanted) co_return;
    outcome = wanted.ok() ? Status() : Status(wanted.error());
  }
  group.reset();
  // If the replica has caught up by itself, it reports that in reply to the next append.
  if (!outcome.ok()) {
    const Duration pause = milliseconds(kOfferPauseMinMs + context_.env.random().below(kOfferPauseSpreadMs));
    (void)(co_await sleep_for(context_.env, pause)).ok();
  }
  end(transfer, true);
}

Task<Result<bool>> SnapshotSender::ask_whether_wanted(std::shared_ptr<Transfer> transfer) {
  auto reply = co_await transport_.call<net::OfferSnapshot>(transfer->to.node, transfer->offer, kOfferTimeout);
  if (reply.is(Code::not_found)) context_.replica_missing(transfer->to.node, transfer->group, transfer->to.generation);
  if (!reply.ok()) co_return std::move(reply).error();
  co_return reply->response.wanted;
}

// No piece was requested for a while: asks whether the receiver still wants the snapshot.
Task<void> SnapshotSender::offer_again(std::shared_ptr<Transfer> transfer) {
  auto wanted = co_await ask_whether_wanted(transfer);
  transfer->busy = false;
  transfer->touched = context_.env.now();
  if (!wanted.ok() || !*wanted) end(transfer, true);
}

void SnapshotSender::end(const std::shared_ptr<Transfer>& transfer, bool failed) {
  transfers_.erase(transfer->name);
  auto group = context_.find(transfer->group);
  if (!group || !group->raft().is_leader() || group->raft().term() != transfer->term) return;
  if (failed) {
    if (transfer->pieces > 0) context_.metrics.snapshot_failures.add();
    group->raft().snapshot_failed(transfer->to);
  } else {
    // It may need another snapshot, since the log has grown during the transfer.
    group->raft().snapshot_sent(transfer->to, transfer->index);
  }
  context_.schedule(*group);
}

void SnapshotSender::check(Instant now) {
  std::vector<std::shared_ptr<Transfer>> over, stalled;
  for (const auto& [name, transfer] : transfers_) {
    if (transfer->busy) continue;
    auto group = context_.find(transfer->group);
    bool leads = group && group->raft().is_leader() && group->raft().term() == transfer->term;
    bool there = leads && group->raft().match_of(transfer->to).value_or(0) >= transfer->index;
    bool silent = now >= transfer->touched + kSnapshotTimeout;
    if (!leads || there) over.push_back(transfer);
    if (!leads || there || !silent) continue;
    transfer->busy = true;
    stalled.push_back(transfer);
  }
  // Not within the loop above: an offer to an evicted node fails immediately and changes the map.
  for (const auto& transfer : stalled) tasks_.spawn(offer_again(transfer));
  for (const auto& transfer : over) {
    auto group = context_.find(transfer->group);
    bool there = group && group->raft().match_of(transfer->to).value_or(0) >= transfer->index;
    if (there) context_.metrics.snapshots_out.add();
    end(transfer, !there);
  }
}

Task<Result<net::Reply<net::FetchSnapshotPiece>>> SnapshotSender::next_piece(net::FetchSnapshotPieceRequest request) {
  auto at = transfers_.find(request.snapshot);
  if (at == transfers_.end()) co_return Error(Code::not_found, "the snapshot no longer exists");
  std::shared_ptr<Transfer> transfer = at->second;
  transfer->touched = context_.env.now();
  if (transfer->busy) co_return Error(Code::busy, "the piece is being prepared").with_retry_after(net::kBusyRetryMs);
  bool again = request.piece + 1 == transfer->pieces;
  if (!again && request.piece != transfer->pieces) {
    // The receiver has started over, which requires a new snapshot.
    end(transfer, true);
    co_return Error(Code::not_found, "the piece is no longer available");
  }
  if (!again && !transfer->ended) {
    transfer->busy = true;
    auto piece = co_await transfer->state->next_piece(request.settled);
    transfer->busy = false;
    transfer->touched = context_.env.now();
    if (!piece.ok()) {
      if (transfers_.contains(transfer->name)) end(transfer, true);
      co_return std::move(piece).error();
    }
    transfer->ended = piece->empty();
    if (!transfer->ended) {
      transfer->last = Buffer::copy_of(*piece);
      ++transfer->pieces;
    }
    context_.metrics.snapshot_bytes.add(piece->size());
  }
  net::FetchSnapshotPieceResponse response{.end = transfer->ended && !again};
  Buffer bytes = response.end ? Buffer() : transfer->last;
  co_return net::Reply<net::FetchSnapshotPiece>(response, std::move(bytes));
}

void SnapshotSender::forget(GroupId group) {
  std::erase_if(transfers_, [group](const auto& entry) { return entry.second->group == group && !entry.second->busy; });
}

Task<void> SnapshotSender::stop() {
  co_await tasks_.stop();
  transfers_.clear();
}

}  // namespace vnetfs::dht::groups
