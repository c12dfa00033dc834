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
// The share of the capacity that copies may fill while their encoding waits for clients.
constexpr std::uint64_t kBacklogPercentMax = 5;
}  // namespace

RepairManager::RepairManager(Env& env, ChunkRecords& records, Placement& placement, RepairPort& port,
                             RepairOptions options)
    : env_(env),
      placement_(placement),
      context_{env, records, placement, port, options.record_timeout, std::bind_front(&RepairManager::note_full, this)},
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
  CHECK_MSG(std::ranges::is_sorted(led), "the tasks of a partition that this node leads would be discarded");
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
  context_.only_repairs = settings.rebalance_paused;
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
  if (first.need.urgency != Urgency::endangered && repair_.running + rebalance_.running + conversion_.running >= others)
    return std::nullopt;
  // Misplaced chunks and conversions wait until no copies are missing.
  const bool rebalances = !settings_.rebalance_paused && repair_.running == 0;
  if (first.need.urgency >= Urgency::misplaced && !rebalances) return std::nullopt;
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
    ChunkRepair attempt(context_, item->need.chunk);
    auto outcome = co_await attempt.run();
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
  CHECK_MSG(count.bytes_left == 0, "bytes are left without a task");
  count.active = false;
  count.idle_since = env_.now();
  count.rate = 0;
  const std::uint64_t done = count.done - std::exchange(count.reported, count.done);
  const std::uint64_t moved = count.bytes_done - std::exchange(count.bytes_reported, count.bytes_done);
  if (done == 0 || !on_event) return;
  const bool converted = &count == &conversion_;
  const char* copier = &count == &repair_ ? "repair" : "rebalance";
  on_event(converted ? "conversion" : copier, std::to_string(done) + (done == 1 ? " chunk" : " chunks") +
                                                  (converted ? " converted, " : " copied, ") + std::to_string(moved) +
                                                  " bytes moved");
}

Task<void> RepairManager::measure() {
  while (true) {
    Status slept = co_await routine_pause(env_, kMeasureEvery);
    if (!slept.ok()) co_return;
    for (Counters* count : {&repair_, &rebalance_, &conversion_}) {
      double lately = static_cast<double>(count->bytes_done - count->bytes_counted) / to_seconds(kMeasureEvery);
      count->bytes_counted = count->bytes_done;
      count->rate = count->rate * kRateMemory + lately * (1 - kRateMemory);
      if (count->left > 0) count->active = true;
      if (count->running > 0) env_.stay_awake();
      if (count->active && count->running == 0 && count->left == 0) end(*count);
      CHECK_MSG(count->active || count->running == 0, "the counters would be reset under a running task");
      if (!count->active && env_.now() - count->idle_since >= kResetCountsAfter) *count = Counters();
    }
    retry_after_backoff();
    bool too_many = too_many_dead() && !settings_.anyway;
    if (too_many && !reported_too_many_ && on_event) on_event("repair", "waiting: " + blocked_reason());
    if (reported_too_many_ && !too_many) changed_.notify_all();
    reported_too_many_ = too_many;
  }
}

void RepairManager::set_backlog(std::uint64_t bytes, std::uint64_t capacity) {
  context_.encodes_urgently = bytes > capacity / 100 * kBacklogPercentMax;
}

// An encoder does not tell which of its targets was full.
void RepairManager::note_full(const std::vector<NodeId>& candidates) {
  CHECK_MSG(!candidates.empty(), "a request that found no space had a target");
  const NodeId node = *std::ranges::min_element(candidates, {}, free_space);
  if (!placement_.full(node) && on_event) on_event("full", "node " + placement_.name(node) + " has no space left");
  placement_.note_full(node);
}

}  // namespace vnetfs::node
