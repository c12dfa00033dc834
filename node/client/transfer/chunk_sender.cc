#include "node/client/transfer/chunk_sender.h"

#include <algorithm>
#include <map>

#include "base/bounded_tasks.h"
#include "base/decrease.h"
#include "base/event.h"
#include "base/join_or_cancel.h"
#include "base/progress_timer.h"

namespace vnetfs::node {

namespace {

constexpr unsigned kSyncRounds = 3;
// Receipts in one request.
constexpr std::size_t kSyncReceipts = 256;
constexpr Duration kAskOwnersAgain = milliseconds(200);
// Longer than nodes let a tenant wait for its garbage to be erased.
constexpr Duration kTenantSpaceAwaited = seconds(90);

// Each attempt sends the whole chunk. Garbage usually makes room within 25 s, or not at all.
Duration pause_for_tenant_space(Duration waited) {
  return waited < seconds(25) ? std::min<Duration>(2 * waited, seconds(2)) : seconds(8);
}

// Errors after which the same node may accept the chunk a moment later.
bool for_now(const Error& error) {
  return error.is(Code::unreachable) || error.is(Code::busy) || error.is(Code::closed) || error.is(Code::timed_out) ||
         error.is(Code::forgotten);
}

bool has_node(const std::vector<Receipt>& receipts, const NodeId& node) {
  return std::ranges::count(receipts, node, &Receipt::node) > 0;
}

// Nodes that seem dead are only the last resort: a machine without power does not even refuse a connection, and would
// delay every store. Returns the number of the others.
std::size_t put_live_first(std::vector<NodeId>& owners, ChunkHolders& holders) {
  auto is_sound = [&holders](const NodeId& node) { return !holders.dead(node); };
  auto end = std::stable_partition(owners.begin(), owners.end(), is_sound);
  if (end != owners.end() && holders.has_zones()) {
    auto is_up = [&holders](const NodeId& node) { return !holders.declared_dead(node); };
    dht::Spread sound, up;
    for (const NodeId& node : owners) {
      if (is_sound(node)) sound.add(holders.domains(node));
      if (is_up(node)) up.add(holders.domains(node));
    }
    // Of two zones that are merely avoided, one probably works, and all copies would be in the third.
    if (sound.distinct(dht::Spread::kZone) == 1 && up.distinct(dht::Spread::kZone) > 2)
      end = std::stable_partition(end, owners.end(), is_up);
    // If an avoided node must take a copy anyway, it should add a zone.
    auto adds_zone = [&](const NodeId& node) {
      return is_up(node) && sound.beside(holders.domains(node), dht::Spread::kZone) == 0;
    };
    std::stable_partition(end, owners.end(), adds_zone);
  }
  return static_cast<std::size_t>(end - owners.begin());
}

// The syncs of one round. It does not wait for nodes that have become dead or impaired meanwhile. Those that were so
// before have copies because no other node could take them.
class SyncRound {
 public:
  SyncRound(Env& env, ChunkHolders& holders) : env_(env), holders_(holders), syncs_(env.loop()) {}
  void add(const NodeId& node, Task<void> sync) { syncs_.spawn(run(node, std::move(sync))); }
  Task<void> join() {
    check_later();
    co_await join_or_cancel(syncs_);
    env_.clock().cancel(timer_);
  }

 private:
  Task<void> run(NodeId node, Task<void> sync) {
    const auto entry = awaited_.emplace(node, holders_.dead(node));
    co_await std::move(sync);
    awaited_.erase(entry);
  }
  void check_later() {
    timer_ = env_.clock().call_at(env_.now() + kAskOwnersAgain, [this] {
      check_later();
      auto has_failed = [this](const auto& entry) { return !entry.second && holders_.dead(entry.first); };
      if (std::ranges::all_of(awaited_, has_failed)) syncs_.cancel();
    });
  }

  Env& env_;
  ChunkHolders& holders_;
  std::multimap<NodeId, bool> awaited_;  // and whether it was dead at the start
  TimerId timer_ = kNoTimer;
  TaskGroup syncs_;
};

}  // namespace

SendOptions SendOptions::for_upload(const OpenedUpload& upload) const {
  SendOptions options = *this;
  options.copies = upload.policy.copies();
  options.code = upload.policy.chunks.code;
  options.storage_class = upload.policy.classes.at(0);
  options.required = upload.required;
  return options;
}

// One attempt to stage a chunk on several owners at once, with substitutes for those that fail or are slow.
struct ChunkSender::Race {
  explicit Race(Loop& loop) : changed(loop) {}
  // Counts a timeout when all requests in flight are late.
  void start_timer(Env& env, ChunkHolders& holders, Duration delay) {
    auto all_late_at = [this, &holders, delay, begun = env.now()] {
      Instant at = begun + delay;
      for (const NodeId& node : awaited) at = std::max(at, holders.late_at(node, begun, delay));
      return at;
    };
    timer.emplace(env, all_late_at, [this] {
      ++timeouts;
      changed.notify_all();
    });
  }

  PendingChunk* pending = nullptr;
  unsigned timeouts = 0;
  std::size_t running = 0;   // requests in flight
  std::size_t late = 0;      // those of them that have exceeded `slow_after`
  unsigned wave = 0;         // 1: substitutes for late nodes have been started
  bool repeated = false;     // earlier attempts have taken longer than `slow_after`
  bool may_recover = false;  // a node has failed with a transient error
  Instant retry_until;
  std::vector<NodeId> awaited, busy;
  std::optional<ProgressTimer> timer;
  Error last{Code::too_few_nodes};
  Event changed;
};

Task<Result<Receipt>> ChunkSender::send_one(NodeId node, const PendingChunk& pending) {
  const std::size_t size = pending.stored.size();
  if (size >= options_.probe_from) {
    auto touched = co_await holders_.touch(node, pending.chunk, options_.put_timeout);
    if (touched.ok()) ++stats_.copies_found;
    if (touched.ok() || !touched.is(Code::not_found)) co_return touched;
  }
  const auto send = options_.sync_each ? &ChunkHolders::put_and_sync : &ChunkHolders::put;
  auto put = co_await (holders_.*send)(node, pending.chunk, pending.form, pending.stored, options_.put_timeout);
  if (put.ok()) {
    // A durable copy may have been checked although it is new.
    ++(put->checked && !put->durable ? stats_.copies_found : stats_.copies_sent);
    stats_.bytes_sent += size;
  }
  co_return put;
}

Task<void> ChunkSender::send_to(Race& race, NodeId node) {
  const unsigned wave = race.wave;
  if (std::erase(race.busy, node) > 0) {
    const Status paused = co_await sleep_for(env_, kAskOwnersAgain);
    if (!paused.ok()) co_return;
  }
  race.awaited.push_back(node);
  auto receipt = co_await send_one(node, *race.pending);
  std::erase(race.awaited, node);
  decrease(race.running);
  if (wave < race.wave) decrease(race.late);
  bool matches = receipt.ok() && receipt->node == node && receipt->chunk == race.pending->chunk;
  if (matches) race.pending->staged.push_back(std::move(*receipt));
  // The limit of a tenant holds on all nodes, so the failure of another one must not hide it.
  const bool hides_limit = !receipt.ok() && race.last.is(Reason::tenant_overuse) && for_now(receipt.error()) &&
                           !receipt.error().is(Reason::tenant_overuse);
  if (!receipt.ok() && !hides_limit) race.last = receipt.error();
  if (!receipt.ok() && for_now(receipt.error())) race.may_recover = true;
  if (receipt.is(Code::busy)) race.busy.push_back(node);
  race.changed.notify_all();
}

dht::Spread ChunkSender::spread(const PendingChunk& pending) {
  dht::Spread copies = dht::spread_of(pending.staged, holders_, &Receipt::node);
  for (const Receipt& receipt : pending.durable) copies.add(holders_.domains(receipt.node));
  return copies;
}

bool ChunkSender::enough(const PendingChunk& pending) {
  const dht::Spread copies = spread(pending);
  return copies.distinct(dht::Spread::kDisk) >= options_.required.disks &&
         copies.distinct(dht::Spread::kMachine) >= options_.required.machines;
}

dht::Spread::Level ChunkSender::too_narrow(const PendingChunk& pending) {
  if (options_.required.disks < 2 || pending.copies() < options_.required.disks) return nullptr;
  const dht::Spread copies = spread(pending);
  if (copies.distinct(dht::Spread::kMachine) < options_.required.machines) return dht::Spread::kMachine;
  if (copies.distinct(dht::Spread::kDisk) < options_.required.disks) return dht::Spread::kDisk;
  return holders_.has_zones() && copies.distinct(dht::Spread::kZone) == 1 ? dht::Spread::kZone : nullptr;
}

bool ChunkSender::is_elsewhere(const PendingChunk& pending, const NodeId& node, dht::Spread::Level level) {
  return spread(pending).beside(holders_.domains(node), level) == 0;
}

Task<Status> ChunkSender::stage(PendingChunk& pending) {
  if (holders_.paced()) CO_RETURN_IF_ERROR(co_await holders_.await_bandwidth(pending.stored.size()));
  in_flight_.set_limit(window(SIZE_MAX));
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await in_flight_.acquire(pending.stored.size()));
  in_flight_.set_limit(window(SIZE_MAX));  // the link may have been measured meanwhile
  CO_ASSIGN_OR_RETURN(pending.staged, co_await stripes_.stage(pending.chunk, pending.stored));
  pending.coded = !pending.staged.empty();
  if (pending.coded) co_return Status();
  CO_RETURN_IF_ERROR(co_await relay(pending));
  co_return co_await stage_copies(pending);
}

Task<Status> ChunkSender::relay(PendingChunk& pending) {
  const bool wanted = options_.relays || holders_.slow(net::Direction::send);
  if (!wanted || !holders_.own.id.is_zero() || pending.stored.size() < options_.probe_from) co_return Status();
  auto owners = holders_.targets(options_.storage_class, pending.chunk, options_.copies);
  owners.resize(std::min(owners.size(), options_.copies));
  std::erase_if(owners, std::bind_front(&ChunkHolders::dead, &holders_));
  if (owners.size() < 2) co_return Status();
  const NodeId entry = holders_.entry_for(owners.front());
  const MovingDeadline late_at =
      std::bind_front(&ChunkHolders::late_at, &holders_, entry, env_.now(), 2 * options_.slow_after);
  const Status staged = co_await with_moving_deadline(env_, late_at, stage_through(entry, pending, std::move(owners)));
  if (staged.ok() || staged.is(Code::cancelled)) co_return staged;
  holders_.entry_failed(entry);
  co_return Status();
}

Task<Status> ChunkSender::stage_through(NodeId entry, PendingChunk& pending, std::vector<NodeId> owners) {
  net::PutChunkRequest request{.id = pending.chunk, .form = pending.form, .relay_to = owners};
  request.relay_only = std::erase(request.relay_to, entry) == 0;
  co_await holders_.connect_early(entry);
  for (const NodeId& owner : request.relay_to) co_await holders_.connect_early(owner);
  // If one owner has the chunk, the others probably have it, too.
  const NodeId asked = request.relay_only ? owners.front() : entry;
  const auto found = co_await holders_.touch(asked, pending.chunk, options_.put_timeout);
  if (found.ok()) co_return Status();
  if (!found.is(Code::not_found)) co_return found.error();
  CO_ASSIGN_OR_RETURN(const auto receipts,
                      co_await holders_.put_and_relay(entry, std::move(request), pending.stored, options_.put_timeout));
  for (const Receipt& receipt : receipts)
    if (receipt.chunk == pending.chunk && std::erase(owners, receipt.node) > 0) pending.staged.push_back(receipt);
  stats_.copies_sent += pending.staged.size();
  stats_.bytes_sent += pending.stored.size();
  co_return Status();
}

Task<Status> ChunkSender::stage_copies(PendingChunk& pending) {
  const Instant begun = env_.now();
  Instant retry_until = begun + options_.retry_for;
  for (bool first = true;; first = false) {
    Race race(env_.loop());
    race.pending = &pending;
    race.retry_until = retry_until;
    race.repeated = env_.now() > begun + options_.slow_after;
    CO_RETURN_IF_ERROR(co_await ask_owners(race));
    // A long transfer that breaks has not used up the time for retries.
    if (const net::LinkMeter* link = holders_.link(); link && first)
      retry_until = link->explains_wait_until(begun, link->last_progress(net::Direction::send)) + options_.retry_for;
    const dht::Spread::Level narrow = too_narrow(pending);
    // Without an error, the missing node has joined so recently that this client does not know it yet.
    const bool may_appear = race.last.is(Code::too_few_nodes);
    if (enough(pending)) {
      pending.staged_in_one_zone = narrow != nullptr;
      auto elsewhere = [&](const NodeId& node) { return is_elsewhere(pending, node, narrow); };
      const bool in_time = env_.now() < std::min(retry_until, begun + 2 * options_.slow_after);
      if (!narrow || !in_time || std::ranges::none_of(race.busy, elsewhere)) co_return Status();
    } else if (narrow && race.may_recover && env_.now() < retry_until) {
      // One full disk does not speak for its machine.
    } else if (race.last.is(Code::no_space) || race.last.is(Code::permission_denied)) {
      co_return race.last;
    } else if (race.last.is(Reason::tenant_overuse) && env_.now() < begun + kTenantSpaceAwaited) {
      CO_RETURN_IF_ERROR(co_await sleep_for(env_, pause_for_tenant_space(env_.now() - begun)));
    } else if ((!for_now(race.last) && !may_appear) || env_.now() >= retry_until) {
      const std::size_t counted = narrow ? spread(pending).distinct(narrow) : pending.copies();
      co_return Error(Code::too_few_nodes,
                      "only " + std::to_string(counted) + " of " + std::to_string(options_.required.disks) +
                          " required copies of a chunk could be stored (last error: " + race.last.to_string() + ")");
    }
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kAskOwnersAgain));
  }
}

Task<Status> ChunkSender::ask_owners(Race& race) {
  PendingChunk& pending = *race.pending;
  TaskGroup group(env_.loop());
  auto owners = holders_.targets(options_.storage_class, pending.chunk, options_.copies + options_.substitutes);
  std::size_t next = 0;
  const std::size_t alive = put_live_first(owners, holders_);
  const std::size_t copies = std::min(options_.copies, std::max<std::size_t>(alive, options_.required.disks));
  const std::size_t wanted = copies - std::min(copies, pending.durable.size());
  if (alive < owners.size()) dht::spread_first(std::span(owners).first(alive), copies, holders_);
  auto last_resort = [&] {
    // If a live node has failed, the other copies may all be in one zone.
    if (enough(pending)) return race.running == 0;
    const bool failed = race.running == 0 && (race.repeated || !race.last.is(Code::busy));
    return alive < options_.required.disks || race.wave > 0 || failed;
  };
  auto launch = [&](std::size_t count) {
    for (; next < owners.size() && count > 0; ++next) {
      if (next >= alive && !last_resort()) break;
      NodeId node = owners[next];
      if (has_node(pending.staged, node) || has_node(pending.durable, node)) continue;
      ++race.running;
      --count;
      group.spawn(send_to(race, node));
    }
  };
  launch(wanted - std::min(wanted, pending.staged.size()));
  // The timer expires twice: then substitutes are started for slow nodes, and finally the minimum of copies is
  // accepted.
  race.start_timer(env_, holders_, options_.slow_after);
  bool cancelled = false;
  while (!cancelled) {
    std::size_t missing = wanted - std::min(wanted, pending.staged.size());
    const dht::Spread::Level narrow = too_narrow(pending);
    if (missing == 0 && !narrow) break;
    if (const std::size_t end = enough(pending) ? alive : owners.size(); narrow && next < end) {
      // Other domains come first, even for a surplus copy. Not before there are enough copies: they may be dying.
      auto elsewhere = [&](const NodeId& node) { return is_elsewhere(pending, node, narrow); };
      std::stable_partition(owners.data() + next, owners.data() + end, elsewhere);
      if (missing == 0 && elsewhere(owners[next])) missing = 1;
    }
    std::size_t before = next;
    if (race.timeouts > 0 && race.wave == 0) {
      race.wave = 1;
      race.late = race.running;
      race.start_timer(env_, holders_, options_.slow_after);
    }
    CHECK(race.late <= race.running);
    std::size_t on_time = race.running - race.late;
    if (on_time < missing) launch(missing - on_time);
    if (next != before) ++stats_.substituted;
    if (next != before && too_narrow(pending)) continue;  // the substitute may have failed at once
    if (race.running == 0 || (race.timeouts > 1 && enough(pending))) break;
    // The requests that still run may wait for a dead node, and leave no time for another attempt.
    const bool asks_early = next == owners.size() && !race.last.is(Reason::tenant_overuse);
    if ((asks_early || race.wave > 0) && !enough(pending) && !race.busy.empty() && env_.now() < race.retry_until) {
      ++race.running;
      group.spawn(send_to(race, race.busy.front()));
    }
    cancelled = !co_await race.changed.wait();
  }
  race.timer.reset();
  co_await group.stop();
  if (cancelled) co_return Code::cancelled;
  co_return Status();
}

Task<void> ChunkSender::sync_node(NodeId node, std::vector<Receipt> staged, std::vector<Receipt>& durable) {
  for (std::size_t at = 0; at < staged.size(); at += kSyncReceipts) {
    auto end = staged.begin() + static_cast<std::ptrdiff_t>(std::min(staged.size(), at + kSyncReceipts));
    std::vector<Receipt> some(staged.begin() + static_cast<std::ptrdiff_t>(at), end);
    auto synced = co_await holders_.sync(node, std::move(some), options_.sync_timeout);
    // The node has restarted or is unreachable: its staged copies are lost.
    if (!synced.ok()) co_return;
    for (Receipt& receipt : *synced)
      if (receipt.durable && receipt.node == node) durable.push_back(std::move(receipt));
  }
}

Task<void> ChunkSender::sync_round(std::vector<std::unique_ptr<PendingChunk>>& pending_chunks) {
  // Grouped by node and boot epoch: a node refuses to sync copies that it staged before a restart.
  std::map<std::pair<NodeId, std::uint64_t>, std::vector<Receipt>> staged;
  for (auto& pending : pending_chunks) {
    for (Receipt& receipt : pending->staged) {
      auto& list = receipt.durable ? pending->durable : staged[{receipt.node, receipt.copy.epoch}];
      list.push_back(std::move(receipt));
    }
    pending->staged.clear();
  }
  std::vector<std::vector<Receipt>> durable(staged.size());
  SyncRound round(env_, holders_);
  std::size_t index = 0;
  for (auto& [holder, receipts] : staged)
    round.add(holder.first, sync_node(holder.first, std::move(receipts), durable[index++]));
  co_await round.join();
  std::map<ChunkId, PendingChunk*> by_chunk;
  for (auto& pending : pending_chunks) by_chunk[pending->chunk] = pending.get();
  for (auto& list : durable)
    for (Receipt& receipt : list) {
      auto pending = by_chunk.find(receipt.chunk);
      if (pending != by_chunk.end() && !has_node(pending->second->durable, receipt.node))
        pending->second->durable.push_back(std::move(receipt));
    }
}

Task<Result<bool>> ChunkSender::replace_incomplete(std::vector<std::unique_ptr<PendingChunk>>& pending_chunks) {
  bool any = false;
  BoundedTasks tasks(env_.loop(), pending_chunks.size());
  for (auto& pending : pending_chunks) {
    if (!pending->coded || pending->durable.size() == options_.shards()) continue;
    any = true;
    stripes_.pause();
    pending->coded = false;
    pending->durable.clear();
    co_await tasks.start(stage_copies(*pending));
  }
  CO_RETURN_IF_ERROR(co_await tasks.join());
  co_return any;
}

Task<Status> ChunkSender::replace_stripes(std::vector<std::unique_ptr<PendingChunk>>& pending_chunks) {
  for (auto& pending : pending_chunks)
    if (pending->coded) pending->durable.clear();
  return make_durable(pending_chunks);
}

Task<Status> ChunkSender::make_durable(std::vector<std::unique_ptr<PendingChunk>>& pending_chunks) {
  const Instant retry_until = env_.now() + options_.retry_for;
  for (unsigned round = 0; round < kSyncRounds || env_.now() < retry_until; ++round) {
    if (round >= kSyncRounds) CO_RETURN_IF_ERROR(co_await sleep_for(env_, kAskOwnersAgain));
    co_await sync_round(pending_chunks);
    CO_ASSIGN_OR_RETURN(bool lacking, co_await replace_incomplete(pending_chunks));
    // The loss of a zone must neither fail the store, nor delay it for each chunk of the batch.
    const Instant spread_until = env_.now() + 2 * options_.slow_after;
    for (auto& pending : pending_chunks) {
      const bool lost_zone =
          round == 0 && env_.now() < spread_until && !pending->staged_in_one_zone && too_narrow(*pending);
      if (pending->coded || (enough(*pending) && !lost_zone)) continue;
      lacking = true;
      CO_RETURN_IF_ERROR(co_await stage_copies(*pending));
    }
    if (!lacking) co_return Status();
  }
  co_return Error(Code::too_few_nodes, "nodes restart repeatedly before copies become durable; try again");
}

}  // namespace vnetfs::node
