#include "node/managers/maintenance/maintenance_scan.h"

#include <algorithm>
#include <utility>

namespace vnetfs::node {

namespace {
// After scans, regular scans pause for this multiple of the time that they took, and urgent ones for the same time.
constexpr int kIdleShare = 4;
// The longest pause. If the process was suspended during a scan, its duration says nothing about the cost of scans.
constexpr Duration kIdleMax = std::chrono::minutes(1);
// How often to look for partitions that are due, and the least time between two scans of the same partition.
constexpr Duration kTick = milliseconds(100);
constexpr Duration kAgesEvery = seconds(1), kAwakeFor = seconds(1);
// Partitions that the garbage collector processes concurrently, so that one with much garbage does not delay the
// others.
constexpr std::size_t kCollectedAtOnce = 4;
constexpr Duration kPeriodWhileAwaited = seconds(1);
// While the node rests, for partitions in which nothing waits.
constexpr Duration kPeriodAtRest = std::chrono::minutes(1);

Duration present_period(const MaintenanceScanOptions& options) {
  const bool awaited = options.free_space && options.free_space->is_awaited();
  return awaited ? std::min(options.period, kPeriodWhileAwaited) : options.period;
}
}  // namespace

MaintenanceScanner::MaintenanceScanner(Env& env, const LedRecords& records, Placement& placement,
                                       GarbageCollector& garbage_collector, MaintenanceScanOptions options)
    : env_(env),
      records_(records),
      placement_(placement),
      garbage_collector_(garbage_collector),
      options_(options),
      tasks_(env.loop()) {}

void MaintenanceScanner::start(JobScheduler& jobs) {
  scan_ = jobs.start(
      {.name = "maintenance-scan", .run_once = [this] { return scan_due(); }, .first_after = options_.quiet});
  collection_ = jobs.start({.name = "garbage-collection", .run_once = [this] { return collect_garbage(); }});
}

void MaintenanceScanner::wake() {
  if (std::exchange(sleeping_, false)) scan_.wake(rounded_up(env_.now(), kTick) - env_.now());
}

void MaintenanceScanner::prioritize(dht::PartitionNumber partition) {
  auto watched = watched_.find(partition);
  if (watched != watched_.end()) watched->second.prioritize = true;
  awake_until_ = std::max(env_.now(), all_idle_until_) + kAwakeFor;
  wake();
}

PartitionScanOptions MaintenanceScanner::scan_options(dht::PartitionNumber partition) const {
  PartitionScanOptions scan_options;
  scan_options.now = env_.now();
  scan_options.wall_now = env_.clock().wall_now().time_since_epoch().count();
  auto ages = histories_.find(partition);
  if (ages != histories_.end()) scan_options.history = &ages->second;
  scan_options.upload_silence = options_.upload_silence;
  scan_options.follow_up = options_.follow_up;
  scan_options.reclaim_grace = options_.reclaim_grace;
  scan_options.free_space = options_.free_space;
  scan_options.snapshots = garbage_collector_.sealed_snapshots();
  scan_options.reviews = !env_.resting();
  return scan_options;
}

void MaintenanceScanner::record_versions() {
  const Instant now = env_.now();
  if (!histories_.empty() && now - aged_ < kAgesEvery) return;
  aged_ = now;
  std::vector<LedRecords::Newest> held = records_.held();
  std::erase_if(histories_, [&held](const auto& known) {
    return !std::ranges::binary_search(held, known.first, {}, &LedRecords::Newest::first);
  });
  for (const auto& [partition, version] : held) histories_[partition].record(now, version);
}

void MaintenanceScanner::follow_leaderships() {
  std::vector<dht::PartitionNumber> led = records_.led();
  std::erase_if(watched_, [&led](const auto& watched) { return !std::ranges::binary_search(led, watched.first); });
  std::erase_if(garbage_, [this](const auto& left) { return !watched_.contains(left.first); });
  for (dht::PartitionNumber partition : led) watched_.try_emplace(partition);
}

bool MaintenanceScanner::current(const Watched& watched) const {
  return watched.counts && watched.placement_changes_at == placement_.changes();
}

std::vector<dht::PartitionNumber> MaintenanceScanner::due(bool urgent) const {
  const Instant now = env_.now();
  const Duration period = present_period(options_);
  const Duration calm_period = env_.resting() ? std::max(period, kPeriodAtRest) : period;
  std::vector<std::pair<Instant, dht::PartitionNumber>> found;
  for (const auto& [partition, watched] : watched_) {
    const Instant scanned_at = watched.scanned_at.value_or(now - options_.period);
    bool pressing = watched.prioritize || !current(watched);
    const Duration apart = pressing ? kTick : watched.waits ? period : calm_period;
    if ((urgent && !pressing) || (watched.scanned_at && now - scanned_at < apart)) continue;
    // Urgent partitions first; within each kind, those that have waited longest.
    found.emplace_back(pressing ? scanned_at - options_.period : scanned_at, partition);
  }
  std::sort(found.begin(), found.end());
  std::vector<dht::PartitionNumber> partitions;
  for (const auto& [since, partition] : found) partitions.push_back(partition);
  return partitions;
}

Task<Status> MaintenanceScanner::scan_one(dht::PartitionNumber partition, dht::Version version) {
  auto watched = watched_.find(partition);
  if (watched == watched_.end()) co_return Status();
  const std::uint64_t placement_changes_at = placement_.changes();
  watched->second.scanned_at = env_.now();
  watched->second.prioritize = false;
  // The scan uses entries of these maps, which are removed only between scans.
  auto found =
      co_await scan_partition(env_, records_, partition, placement_, scan_options(partition), watched->second.cursor);
  if (found.is(Code::cancelled)) co_return found.error();
  watched->second.scanned = found.ok() ? Status() : found.error();
  if (!found.ok()) co_return Status();
  watched->second.counts = found->counts;
  watched->second.placement_changes_at = placement_changes_at;
  watched->second.version = version;
  if (on_needs_) on_needs_(partition, std::move(found->needs));
  watched->second.waits = found->waits || !found->garbage.empty();
  if (found->garbage.empty()) {
    garbage_.erase(partition);
    watched->second.collected = Status();
  } else {
    garbage_[partition] = std::move(found->garbage);
  }
  co_return Status();
}

// Scans the partitions in order for a limited time, so that urgent ones need not wait for all others.
Task<Status> MaintenanceScanner::scan(std::vector<dht::PartitionNumber> partitions) {
  const Instant begun = env_.now();
  const std::vector<LedRecords::Newest> held = records_.held();
  for (dht::PartitionNumber partition : partitions) {
    auto newest = std::ranges::lower_bound(held, partition, {}, &LedRecords::Newest::first);
    const dht::Version version = newest == held.end() || newest->first != partition ? 0 : newest->second;
    CO_RETURN_IF_ERROR(co_await scan_one(partition, version));
    if (env_.now() - begun >= kTick) break;
  }
  const Duration cost = env_.now() - begun;
  all_idle_until_ = env_.now() + std::min<Duration>(cost, kIdleMax);
  idle_until_ = env_.now() + std::min<Duration>(cost * kIdleShare, kIdleMax);
  if (cost >= kTick) awake_until_ = idle_until_ + kAwakeFor;
  collection_.wake();
  if (on_scan_) on_scan_(records_.led());
  co_return Status();
}

Instant MaintenanceScanner::next_check() {
  const Instant now = env_.now();
  if (std::exchange(placement_changes_, placement_.changes()) != placement_.changes())
    awake_until_ = std::max(now, all_idle_until_) + kAwakeFor;
  if (now < awake_until_) return now;
  return std::min<Instant>(looked_at_ + present_period(options_), records_.next_check(looked_at_));
}

Status MaintenanceScanner::first_error(Status Watched::* result) const {
  Status first;
  for (const auto& [partition, watched] : watched_) keep_job_error(first, watched.*result);
  return first;
}

Task<JobRun> MaintenanceScanner::scan_due() {
  const Instant check_at = next_check();
  sleeping_ = env_.now() < check_at;
  if (sleeping_) co_return JobRun::skipped(rounded_up(check_at, kTick));
  // Together with the timers of the groups.
  const Instant next_tick = rounded_up(env_.now() + kTick / 2, kTick);
  looked_at_ = env_.now();
  follow_leaderships();
  record_versions();
  if (watched_.empty()) co_return next_tick;
  std::vector<dht::PartitionNumber> partitions;
  if (env_.now() >= all_idle_until_) partitions = due(env_.now() < idle_until_);
  if (partitions.empty()) co_return JobRun::skipped(next_tick);
  CO_RETURN_IF_ERROR(co_await scan(std::move(partitions)));
  co_return JobRun(env_.now(), first_error(&Watched::scanned));
}

// The next partition with garbage, in rotation.
std::optional<dht::PartitionNumber> MaintenanceScanner::next_to_collect() {
  auto next = garbage_.upper_bound(collected_last_);
  for (std::size_t tried = 0; tried < garbage_.size(); ++tried, ++next) {
    if (next == garbage_.end()) next = garbage_.begin();
    if (!collecting_.contains(next->first)) return next->first;
  }
  return std::nullopt;
}

// Runs the garbage collector on the findings, concurrently with further scans.
Task<JobRun> MaintenanceScanner::collect_garbage() {
  while (collecting_.size() < kCollectedAtOnce) {
    const auto next = next_to_collect();
    if (!next) break;
    collected_last_ = *next;
    CHECK_MSG(!collecting_.contains(*next) && garbage_.contains(*next), "one task collects the garbage of a partition");
    collecting_.insert(*next);
    tasks_.spawn(collect(*next, std::move(garbage_.extract(*next).mapped())));
  }
  co_return JobRun(kWhenWoken, first_error(&Watched::collected));
}

Task<void> MaintenanceScanner::collect(dht::PartitionNumber partition, Garbage garbage) {
  Status done = co_await garbage_collector_.collect(std::move(garbage));
  keep_job_error(done, garbage_collector_.take_failure());
  if (const auto watched = watched_.find(partition); watched != watched_.end()) watched->second.collected = done;
  const Status paused = co_await sleep_for(env_, kWalkPause);
  collecting_.erase(partition);
  if (paused.ok()) collection_.wake();
}

Task<void> MaintenanceScanner::catch_up(Duration within) {
  const Instant until = env_.now() + within;
  std::vector<LedRecords::Newest> behind = records_.held();
  // Another node may lead a partition meanwhile, and scan it.
  auto done = [this](const LedRecords::Newest& newest) {
    auto watched = watched_.find(newest.first);
    return watched == watched_.end() || watched->second.version >= newest.second;
  };
  std::erase_if(behind, done);
  for (const auto& [partition, version] : behind) prioritize(partition);
  while (!behind.empty() && env_.now() < until) {
    Status slept = co_await sleep_for(env_, kTick / 2);
    if (!slept.ok()) co_return;
    std::erase_if(behind, done);
  }
}

Duration MaintenanceScanner::age() const {
  Duration oldest(0);
  for (const auto& [partition, watched] : watched_)
    if (watched.scanned_at) oldest = std::max<Duration>(oldest, env_.now() - *watched.scanned_at);
  return oldest;
}

ReplicationCounts MaintenanceScanner::counts() const {
  ReplicationCounts sum;
  for (dht::PartitionNumber partition : records_.led()) {
    auto watched = watched_.find(partition);
    if (watched != watched_.end() && watched->second.counts) sum.add(*watched->second.counts);
  }
  return sum;
}

MaintenanceScanner::Progress MaintenanceScanner::progress() const {
  Progress progress;
  for (dht::PartitionNumber partition : records_.led()) {
    ++progress.led;
    auto watched = watched_.find(partition);
    if (watched != watched_.end() && current(watched->second)) ++progress.current;
  }
  return progress;
}

}  // namespace vnetfs::node
