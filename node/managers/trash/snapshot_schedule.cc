#include "node/managers/trash/snapshot_schedule.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <ctime>

#include "base/units.h"
#include "node/server/references/stored_record.h"

namespace vnetfs::node {

namespace {

// The first snapshot of a rule is taken at once, usually with an epoch of its own. With this number of epochs in the
// cluster, it waits for the next interval instead, where all directories share one.
constexpr std::size_t kEarlyEpochsMax = 64;
static_assert(kScheduledEpochsMax + kEarlyEpochsMax < dht::kEpochsMax);
constexpr Duration kScheduleEvery = seconds(2), kScheduleTimeout = seconds(20);
// An attempt may pause all changes, so the time between failing ones doubles, up to this number of times.
constexpr unsigned kScheduleDoublingsMax = 7;
// A snapshot of a later interval was taken by a leader whose clock is ahead, and this one waits for that time. Beyond
// this difference the other clock was wrong, which must not stop the schedule.
constexpr Duration kClocksDifferMax = std::chrono::hours(1);
// Each retry follows a snapshot that another node has taken or deleted.
constexpr int kShareTries = 4;

FileTime interval_length(const SnapshotRule& rule) { return Duration(seconds(rule.every_s)).count(); }
FileTime interval_begin(const SnapshotRule& rule, FileTime now) { return now - now % interval_length(rule); }

std::string scheduled_prefix(const SnapshotRule& rule) {
  return "auto-" + format_duration(seconds(rule.every_s)) + "-";
}

}  // namespace

std::string scheduled_snapshot_name(const SnapshotRule& rule, FileTime now) {
  const std::time_t begin = std::chrono::floor<std::chrono::seconds>(Duration(interval_begin(rule, now))).count();
  std::tm parts{};
  gmtime_r(&begin, &parts);
  std::array<char, 32> text{};
  const std::size_t size = std::strftime(text.data(), text.size(), "%Y-%m-%dT%H-%M-%S", &parts);
  return scheduled_prefix(rule) + std::string(text.data(), size);
}

void SnapshotSchedule::start(JobScheduler& jobs) {
  jobs.start({.name = "snapshot-schedule",
              .run_once = [this] { return run_once(); },
              .first_after = kScheduleEvery,
              .delay = kScheduleEvery,
              .woken_by = {RecordKind::settings}});
}

Task<Status> SnapshotSchedule::find_schedules() {
  Status status;
  std::map<Id, Scheduled> found;
  for (dht::PartitionNumber partition : records_.led()) {
    if (partition >= tree_.partition_keys().bins().size()) break;
    const dht::RecordRange range = all_of_kind(tree_.partition_keys().bins()[partition], RecordKind::settings);
    VisitRecord visit = [&](const dht::PackedRecord& record) {
      const std::optional<ByteView> id = name_in(record.key().name, RecordKind::settings);
      if (id->size() != Id::kSize) return true;
      auto policy = decode_record<DirectorySettings>(record.value());
      if (!record.in_file() && (!policy.ok() || policy->snapshots.empty())) return true;
      Scheduled scheduled;
      std::ranges::copy(*id, scheduled.directory.bytes.begin());
      scheduled.version = record.version();
      scheduled.found = env_.clock().wall_now().time_since_epoch().count();
      const auto known = schedules_.find(scheduled.directory);
      if (known != schedules_.end() && known->second.version == scheduled.version) scheduled = known->second;
      found.emplace(scheduled.directory, scheduled);
      return true;
    };
    Status walked = co_await walk_records(env_, records_, partition, range, std::move(visit));
    if (walked.is(Code::cancelled)) co_return walked;
    keep_job_error(status, walked);
  }
  schedules_ = std::move(found);
  co_return status;
}

Task<JobRun> SnapshotSchedule::run_once() {
  Status status = co_await find_schedules();
  if (status.is(Code::cancelled)) co_return status.error();
  for (auto& entry : schedules_) {
    Scheduled& scheduled = entry.second;
    if (env_.now() < scheduled.next_attempt) continue;
    Status followed = co_await follow(scheduled);
    if (followed.is(Code::cancelled)) co_return followed.error();
    scheduled.result = followed;
    if (followed.ok()) {
      scheduled.failures = 0;
      continue;
    }
    scheduled.next_attempt = env_.now() + kScheduleEvery * (1 << std::min(scheduled.failures++, kScheduleDoublingsMax));
    events_.add("snapshot", "the schedule of directory " + scheduled.directory.short_hex() +
                                " has failed, and is tried again: " + std::string(followed.error().message()));
  }
  for (const auto& entry : schedules_) keep_job_error(status, entry.second.result);
  co_return JobRun(schedules_.empty() ? kWhenWoken : env_.now() + kScheduleEvery, status);
}

Task<Status> SnapshotSchedule::follow(Scheduled& scheduled) {
  const FileTime now = env_.clock().wall_now().time_since_epoch().count();
  if (scheduled.idle_from <= now && now < scheduled.idle_until) co_return Status();
  // This node's replica may be outdated, and then ask for fewer snapshots than are wanted now.
  const dht::Key key = tree_.partition_keys().settings_key(scheduled.directory);
  CO_ASSIGN_OR_RETURN(const auto settings,
                      co_await read_stored<DirectorySettings>(tree_.records(), key, kScheduleTimeout));
  CO_RETURN_IF_ERROR(validate(settings.value));
  // Other leaders, whose clocks differ, may add snapshots without this node's knowledge.
  FileTime idle_until = now + kClocksDifferMax.count();
  Status last;
  for (const SnapshotRule& rule : settings.value.snapshots) {
    auto idle = co_await follow_rule(scheduled, rule, now);
    if (idle.is(Code::cancelled)) co_return Code::cancelled;
    if (!idle.ok()) last = idle.error();
    idle_until = idle.ok() && *idle ? std::min(idle_until, interval_begin(rule, now) + interval_length(rule)) : now;
  }
  scheduled.idle_from = now;
  scheduled.idle_until = idle_until;
  co_return last;
}

Task<Result<SnapshotRecord>> SnapshotSchedule::take(const Scheduled& scheduled, Snapshots::Location location,
                                                    SnapshotRule rule, FileTime now, dht::SnapshotEpoch previous) {
  Change change;
  change.timeout = kScheduleTimeout;
  const dht::Key policy = tree_.partition_keys().settings_key(scheduled.directory);
  Result<SnapshotRecord> created = Code::stale;
  for (int tries = 0; tries < kShareTries && created.is(Code::stale); ++tries) {
    CO_ASSIGN_OR_RETURN(const dht::EpochHold latest, co_await snapshots_.latest(kScheduleTimeout));
    bool fit = latest.epoch > previous && latest.taken >= interval_begin(rule, now) &&
               std::abs(latest.taken - now) < kEpochSharedWithin.count();
    if (fit) {
      CO_ASSIGN_OR_RETURN(fit, co_await snapshots_.may_share(latest.epoch, kScheduleTimeout));
    }
    // The snapshot must contain what was stored before the schedule was set.
    if (fit) {
      CO_ASSIGN_OR_RETURN(fit,
                          co_await snapshots_.existed_at(latest.epoch, policy, scheduled.version, kScheduleTimeout));
    }
    if (fit) {
      created = co_await snapshots_.share(location, latest);
    } else {
      created = co_await snapshots_.create(location, change, latest.epoch);
      if (created.ok() && created->unconfirmed)
        events_.add("snapshot", location.name + ": " + std::string(kUnconfirmedSnapshot));
    }
  }
  co_return created;
}

// An old snapshot is deleted only when enough later ones exist. Their order is that of the epochs, not of clocks.
Task<Result<bool>> SnapshotSchedule::follow_rule(const Scheduled& scheduled, SnapshotRule rule, FileTime now) {
  const Id directory = scheduled.directory;
  Change change;
  change.timeout = kScheduleTimeout;
  Snapshots::Location location;
  location.directory.id = directory;
  auto above = co_await tree_.ancestors().ascend(directory, kScheduleTimeout);
  if (!above.ok() && !above.is(Code::not_found)) co_return above.error();
  if (above.ok()) location.directory.path = std::move(above->path);
  CO_ASSIGN_OR_RETURN(std::vector<Snapshots::Named> taken, co_await snapshots_.list(directory, kScheduleTimeout));
  const std::string prefix = scheduled_prefix(rule);
  // What a client has created has the id of its operation, and stays whatever its name is.
  std::erase_if(taken, [&prefix](const Snapshots::Named& each) {
    return each.snapshot.operation.has_value() || !each.name.starts_with(prefix);
  });
  std::ranges::sort(taken, {}, [](const Snapshots::Named& each) { return each.snapshot.epoch; });
  for (std::size_t i = 0; i + rule.kept < taken.size(); ++i) {
    location.name = taken[i].name;
    Status removed = co_await snapshots_.remove(location, change);
    if (!removed.ok() && !removed.is(Code::not_found)) co_return removed.error();
  }
  location.name = scheduled_snapshot_name(rule, now);
  const std::string ahead = scheduled_snapshot_name(rule, now + kClocksDifferMax.count());
  auto covers = [&](const Snapshots::Named& each) { return each.name >= location.name && each.name <= ahead; };
  if (std::ranges::any_of(taken, covers)) co_return true;
  if (taken.empty() && interval_begin(rule, scheduled.found) == interval_begin(rule, now)) {
    CO_ASSIGN_OR_RETURN(const auto epochs, co_await snapshots_.epochs(kScheduleTimeout));
    if (epochs.size() >= kEarlyEpochsMax) co_return true;
  }
  const dht::SnapshotEpoch previous = taken.empty() ? 0 : taken.back().snapshot.epoch;
  auto created = co_await take(scheduled, location, rule, now, previous);
  // Only deleting a snapshot ends that. Those go that later ones would have replaced by now, and no others: a program
  // that ruins all files must not make the schedule delete the snapshots from before.
  if (created.is(Code::no_space)) {
    const Duration kept = seconds(rule.every_s) * rule.kept;
    const std::string replaced = scheduled_snapshot_name(rule, std::max<FileTime>(now - kept.count(), 0));
    if (taken.empty() || taken.front().name > replaced) co_return created.error();
    location.name = taken.front().name;
    Status removed = co_await snapshots_.remove(location, change);
    if (removed.ok()) events_.add("snapshot", "deleted " + location.name + " without a new one: the disks are full");
    if (!removed.ok() && !removed.is(Code::not_found)) co_return removed.error();
    co_return false;
  }
  if (!created.ok() && !created.is(Code::exists)) co_return created.error();
  if (!created.ok() || taken.size() < rule.kept) co_return false;
  // At once, so that the schedules together need only one more epoch than they keep.
  location.name = taken[taken.size() - rule.kept].name;
  Status removed = co_await snapshots_.remove(location, change);
  if (!removed.ok() && !removed.is(Code::not_found)) co_return removed.error();
  co_return false;
}

}  // namespace vnetfs::node
