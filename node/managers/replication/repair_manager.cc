#include "node/managers/replication/repair_manager.h"

#include <algorithm>
#include <utility>

#include "base/decrease.h"

namespace vnetfs::node {

namespace {
constexpr Duration kMeasureEvery = seconds(1);
// The counts of completed work are reset after this time without work.
constexpr Duration kResetCountsAfter = std::chrono::minutes(1);
constexpr Duration kAfterFailure = milliseconds(50), kAfterBusy = seconds(1);
constexpr double kRateMemory = 0.7;
// If a node did not respond, the chunk is retried after this multiple of the duration of the attempt, at most
// `kFailedDelayMax`. So chunks that cannot be repaired leave most of the time to others.
constexpr int kFailedShare = 3;
constexpr Duration kFailedDelayMax = std::chrono::minutes(1);
// If a copy was refused, the delay doubles each time, within these limits: the refusal may be due to busy clients, not
// to the chunk.
constexpr Duration kQuickDelayMin = milliseconds(500), kQuickDelayMax = seconds(5);
constexpr std::size_t kFailedMax = 64 * 1024;
// If more than a third of the machines, and more than one, died recently, a network fault is the likely cause.
constexpr std::size_t kDeadShare = 3;
// One in this many concurrent tasks is reserved for endangered chunks.
constexpr std::size_t kUrgentShare = 4;
// The number of full nodes to try for one chunk.
constexpr std::size_t kFullTried = 4;
// How many nodes after the owners in the ring's order may store an endangered chunk if its owners fail.
constexpr std::size_t kSubstituteOwners = 4;
// How long the verification of a copy remains valid.
constexpr Duration kVerificationValidFor = seconds(10);
}  // namespace

RepairManager::RepairManager(Env& env, ChunkRecords& records, Placement& placement, RepairPort& port,
                             RepairOptions options)
    : env_(env),
      records_(records),
      placement_(placement),
      port_(port),
      options_(options),
      changed_(env.loop()),
      tasks_(env.loop()) {}

void RepairManager::start() {
  for (std::size_t i = 0; i < options_.tasks_at_once; ++i) tasks_.spawn(work());
  tasks_.spawn(measure());
}

void RepairManager::no_longer_left(const RepairTask& need) {
  Counters& count = counters(need.urgency);
  decrease(count.left);
  decrease(count.bytes_left, need.size);
}

void RepairManager::forget(dht::PartitionNumber partition) {
  std::map<ChunkId, RepairTask>& known = by_partition_[partition];
  for (const auto& [chunk, need] : known) {
    queue_.erase(Item{need, partition});
    no_longer_left(need);
  }
  known.clear();
}

void RepairManager::needs(dht::PartitionNumber partition, std::vector<RepairTask> needs) {
  forget(partition);
  for (const RepairTask& need : needs) {
    if (!by_partition_[partition].emplace(need.chunk, need).second) continue;
    Counters& count = counters(need.urgency);
    ++count.left;
    count.bytes_left += need.size;
    offer(partition, need);
  }
  changed_.notify_all();
}

void RepairManager::keep_only(const std::vector<dht::PartitionNumber>& led) {
  for (const auto& [partition, known] : by_partition_)
    if (!std::ranges::binary_search(led, partition)) forget(partition);
}

void RepairManager::offer(dht::PartitionNumber partition, const RepairTask& need) {
  if (!in_progress(need) && !backs_off(need)) queue_.insert(Item{need, partition});
}

bool RepairManager::in_progress(const RepairTask& need) const {
  auto most_urgent = busy_.lower_bound(std::pair(need.chunk, Urgency::endangered));
  if (most_urgent == busy_.end() || most_urgent->first != need.chunk) return false;
  return need.urgency != Urgency::endangered || most_urgent->second == Urgency::endangered;
}

bool RepairManager::backs_off(const RepairTask& need) const {
  auto known = backoffs_.find(need.chunk);
  return known != backoffs_.end() && known->second.urgency <= need.urgency && env_.now() < known->second.until;
}

void RepairManager::failed(const Item& item, const Error& why, Duration took) {
  if (backoffs_.size() >= kFailedMax && !backoffs_.contains(item.need.chunk)) return;
  FailedRepair& retry = backoffs_[item.need.chunk];
  retry.partition = item.partition;
  retry.urgency = std::min(retry.urgency, item.need.urgency);
  retry.length = std::clamp<Duration>(retry.length * 2, kQuickDelayMin, kQuickDelayMax);
  const bool silent = why.is(Code::timed_out) || why.is(Code::unreachable);
  const Duration share = silent ? std::min<Duration>(took * kFailedShare, kFailedDelayMax) : Duration(0);
  retry.until = env_.now() + std::max(share, retry.length);
}

void RepairManager::done(const Item& item, const RepairOutcome& outcome) {
  backoffs_.erase(item.need.chunk);
  std::map<ChunkId, RepairTask>& known = by_partition_[item.partition];
  auto need = known.find(item.need.chunk);
  if (need != known.end() && need->second == item.need) {
    no_longer_left(item.need);
    known.erase(need);
  } else if (need != known.end()) {
    // A scan has found another task for the chunk meanwhile.
    offer(item.partition, need->second);
  }
  if (outcome.anything) {
    Counters& count = counters(item.need.urgency);
    ++count.done;
    count.bytes_done += outcome.moved;
  }
  if (outcome.to_the_end && known.empty() && on_repaired) on_repaired(item.partition);
}

// A more urgent attempt may have changed what the chunk needs.
void RepairManager::offer_again(const Item& item) {
  const std::map<ChunkId, RepairTask>& known = by_partition_[item.partition];
  auto need = known.find(item.need.chunk);
  if (need != known.end() && need->second != item.need) offer(item.partition, need->second);
}

void RepairManager::retry_after_backoff() {
  std::erase_if(backoffs_, [this](const auto& backoff) {
    const auto& [chunk, retry] = backoff;
    if (env_.now() < retry.until) return false;
    const std::map<ChunkId, RepairTask>& known = by_partition_[retry.partition];
    auto need = known.find(chunk);
    if (need == known.end()) return true;
    offer(retry.partition, need->second);
    return false;
  });
  changed_.notify_all();
}

void RepairManager::apply(RepairSettings settings) {
  settings_ = settings;
  changed_.notify_all();
}

bool RepairManager::too_many_dead() const {
  std::size_t silent = placement_.silent();
  return silent > 1 && silent * kDeadShare > placement_.members();
}

std::string RepairManager::blocked_reason() const {
  if (settings_.repair_paused) return "paused";
  if (too_many_dead() && !settings_.anyway)
    return std::to_string(placement_.silent()) + " of " + std::to_string(placement_.members()) +
           " machines appear to be dead, which is usually a network fault; if they are lost, run 'vortex repair "
           "resume --anyway'";
  return "";
}

std::optional<RepairManager::Item> RepairManager::next() {
  if (queue_.empty() || !blocked_reason().empty()) return std::nullopt;
  Item first = *queue_.begin();
  // Keep some tasks for endangered chunks, which do not wait for clients.
  const std::size_t others = options_.tasks_at_once - options_.tasks_at_once / kUrgentShare;
  if (first.need.urgency != Urgency::endangered && repair_.running + rebalance_.running >= others) return std::nullopt;
  // Misplaced chunks wait until no copies are missing.
  const bool rebalances = !settings_.rebalance_paused && repair_.running == 0;
  if (first.need.urgency == Urgency::misplaced && !rebalances) return std::nullopt;
  return first;
}

Task<void> RepairManager::work() {
  while (true) {
    auto item = next();
    if (!item) {
      bool woken = co_await changed_.wait();
      if (!woken) co_return;
      continue;
    }
    queue_.erase(*item);
    const std::pair at(item->need.chunk, item->need.urgency);
    busy_.insert(at);
    Counters& count = counters(item->need.urgency);
    ++count.running;
    count.active = true;
    const Instant begun = env_.now();
    auto outcome = co_await repair_chunk(item->need.chunk);
    Status slept;
    if (!outcome.ok()) {
      failed(*item, outcome.error(), env_.now() - begun);
      const Duration pause = outcome.is(Code::busy) ? kAfterBusy : kAfterFailure;
      slept = co_await sleep_for(env_, pause);
    }
    decrease(count.running);
    busy_.erase(at);
    if (!slept.ok()) co_return;
    if (outcome.ok()) {
      done(*item, *outcome);
    } else {
      offer_again(*item);
    }
    changed_.notify_all();
  }
}

void RepairManager::end(Counters& count) {
  count.active = false;
  count.idle_since = env_.now();
  count.rate = 0;
  const std::uint64_t done = count.done - std::exchange(count.reported, count.done);
  const std::uint64_t moved = count.bytes_done - std::exchange(count.bytes_reported, count.bytes_done);
  if (done > 0 && on_event)
    on_event(&count == &repair_ ? "repair" : "rebalance", std::to_string(done) + (done == 1 ? " chunk" : " chunks") +
                                                              " copied, " + std::to_string(moved) + " bytes moved");
}

Task<void> RepairManager::measure() {
  while (true) {
    Status slept = co_await sleep_for(env_, kMeasureEvery);
    if (!slept.ok()) co_return;
    for (Counters* count : {&repair_, &rebalance_}) {
      double lately = static_cast<double>(count->bytes_done - count->bytes_counted) / to_seconds(kMeasureEvery);
      count->bytes_counted = count->bytes_done;
      count->rate = count->rate * kRateMemory + lately * (1 - kRateMemory);
      if (count->left > 0) count->active = true;
      if (count->active && count->running == 0 && count->left == 0) end(*count);
      if (!count->active && env_.now() - count->idle_since >= kResetCountsAfter) *count = Counters();
    }
    retry_after_backoff();
    bool too_many = too_many_dead() && !settings_.anyway;
    if (too_many && !reported_too_many_ && on_event) on_event("repair", "waiting: " + blocked_reason());
    if (reported_too_many_ && !too_many) changed_.notify_all();
    reported_too_many_ = too_many;
  }
}

Task<Result<RepairManager::RepairOutcome>> RepairManager::repair_chunk(ChunkId chunk) {
  RepairOutcome outcome;
  Seen seen;
  std::set<NodeId> asked;
  std::size_t full = 0;
  Status last;
  while (true) {
    // Read the record again, since it may have changed after the scan or the last copy.
    CO_ASSIGN_OR_RETURN(ChunkRecords::Versioned known, co_await records_.read(chunk, options_.record_timeout));
    if (!known.record || known.record->unreferenced_since != 0) co_return outcome;
    ReplicationAssessment need = assess_replication(chunk, *known.record, placement_);
    outcome.anything = outcome.anything || !need.idle();
    if (!need.forget.empty()) {
      CO_RETURN_IF_ERROR(co_await records_.forget_nodes(chunk, std::move(need.forget), options_.record_timeout));
      continue;
    }
    // If a target is full, the next assessment names another one.
    auto next = std::ranges::find_if(need.add, [&asked](const NodeId& node) { return !asked.contains(node); });
    std::optional<NodeId> target;
    if (next != need.add.end()) target = *next;
    if (!target && !last.ok() && need.endangered) target = substitute(chunk, need, asked);
    if (!target || full == kFullTried) {
      if (!last.ok()) co_return std::move(last).error();
      if (!need.drop.empty() && !settings_.rebalance_paused)
        CO_RETURN_IF_ERROR(co_await drop_surplus(chunk, std::move(known), std::move(need), std::move(seen)));
      outcome.to_the_end = true;
      co_return outcome;
    }
    asked.insert(*target);
    auto moved = co_await make_copy(*target, chunk, known.record->stored_size, std::move(need), seen);
    if (moved.ok()) {
      outcome.moved += *moved;
    } else if (moved.is(Code::no_space)) {
      ++full;
    } else {
      last = moved.error();
    }
  }
}

// Finds another node for an endangered chunk that its owners cannot store.
std::optional<NodeId> RepairManager::substitute(const ChunkId& chunk, const ReplicationAssessment& need,
                                                const std::set<NodeId>& asked) {
  if (need.good.empty()) return std::nullopt;
  for (const NodeId& node : placement_.owners(chunk, need.wanted + kSubstituteOwners)) {
    const bool helps = protects(dht::spread_of(need.good, placement_), placement_.domains(node), placement_);
    if (!helps || asked.contains(node) || placement_.full(node)) continue;
    if (placement_.health(node) == HolderState::available) return node;
  }
  return std::nullopt;
}

Task<Result<std::uint64_t>> RepairManager::make_copy(NodeId target, ChunkId chunk, std::uint32_t size,
                                                     ReplicationAssessment need, Seen& seen) {
  CHECK_MSG(!need.good.empty(), "a copy needs a source");
  CHECK_MSG(std::ranges::find(need.good, target) == need.good.end(), "the target has a copy already");
  const std::vector<NodeId> owners = placement_.owners(chunk, need.wanted);
  std::vector<NodeId> sources = std::move(need.good);
  std::rotate(sources.begin(), sources.begin() + static_cast<std::ptrdiff_t>(next_source_++ % sources.size()),
              sources.end());
  // Prefer sources that keep their copies: a copy that was just read need not be verified before surplus copies are
  // dropped.
  auto stays = [&owners](const NodeId& node) { return std::ranges::find(owners, node) != owners.end(); };
  std::stable_partition(sources.begin(), sources.end(), stays);
  auto made = co_await port_.copy(target, chunk, size, std::move(sources), need.endangered);
  if (made.is(Code::no_space)) {
    if (!placement_.full(target) && on_event)
      on_event("full", "node " + placement_.name(target) + " has no space left");
    placement_.note_full(target);
  }
  if (!made.ok()) co_return made.error();
  const Instant now = env_.now();
  seen.fingerprint = made->fingerprint;
  if (made->source) seen.copies.emplace_back(*made->source, now);
  seen.copies.emplace_back(Holder{target, made->receipt.copy}, now);
  CO_RETURN_IF_ERROR(co_await records_.add_copy(std::move(made->receipt), options_.record_timeout));
  co_return made->moved;
}

// Drops surplus copies after all remaining ones have been verified or created recently.
Task<Status> RepairManager::drop_surplus(ChunkId chunk, ChunkRecords::Versioned known, ReplicationAssessment need,
                                         Seen seen) {
  CHECK_MSG(!need.under(), "copies would be dropped while some are missing");
  std::size_t proven = 0;
  for (const Holder& holder : known.record->holders) {
    if (std::ranges::count(need.good, holder.node) == 0 || std::ranges::count(need.drop, holder.node) > 0) continue;
    const Instant since = env_.now() - kVerificationValidFor;
    auto is_it = [&holder, since](const auto& copy) {
      return copy.first.node == holder.node && copy.first.copy >= holder.copy && copy.second > since;
    };
    bool intact = std::ranges::any_of(seen.copies, is_it);
    if (!intact) {
      CO_ASSIGN_OR_RETURN(intact, co_await port_.prove(holder.node, chunk, holder.copy, seen.fingerprint));
    }
    if (!intact) {
      CO_RETURN_IF_ERROR(co_await records_.remove_copy(chunk, holder.node, holder.copy, options_.record_timeout));
      co_return Error(Code::damaged, "a copy that must be kept is damaged");
    }
    ++proven;
  }
  if (proven < need.wanted) co_return Error(Code::too_few_nodes, "too few copies would remain");
  // A holder may have died during the verification.
  if (assess_replication(chunk, *known.record, placement_).drop != need.drop)
    co_return Error(Code::busy, "the copies to remove have changed");
  CO_ASSIGN_OR_RETURN(
      bool begun, co_await records_.begin_drops(chunk, known.version, std::move(need.drop), options_.record_timeout));
  if (!begun) co_return Status();
  ChunkRecords::Erase erase = std::bind_front(&RepairPort::erase, &port_);
  CO_RETURN_IF_ERROR(co_await records_.drop_step(chunk, 0, std::move(erase), options_.record_timeout));
  co_return Status();
}

}  // namespace vnetfs::node
