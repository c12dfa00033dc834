#include "node/trash/snapshot_schedule.h"

#include <algorithm>
#include <array>
#include <ctime>

#include "base/units.h"

namespace vnetfs::node {

namespace {

static_assert(kScheduledSnapshotsMax < dht::kMomentsMax);
constexpr Duration kScheduleEvery = seconds(2), kScheduleTimeout = seconds(20);
// An attempt may pause all changes, so the time between failing ones doubles, up to this number of times.
constexpr unsigned kScheduleDoublingsMax = 7;
// A snapshot of a later interval was taken by a leader whose clock is ahead, and this one waits for that time. Beyond
// this difference the other clock was wrong, which must not stop the schedule.
constexpr Duration kClocksDifferMax = std::chrono::hours(1);

std::string scheduled_prefix(const SnapshotRule& rule) {
  return "auto-" + format_duration(seconds(rule.every_s)) + "-";
}

}  // namespace

std::string scheduled_snapshot_name(const SnapshotRule& rule, FileTime now) {
  const std::time_t second = std::chrono::floor<std::chrono::seconds>(Duration(now)).count();
  const std::time_t begin = second - second % rule.every_s;
  std::tm parts{};
  gmtime_r(&begin, &parts);
  std::array<char, 32> text{};
  const std::size_t size = std::strftime(text.data(), text.size(), "%Y-%m-%dT%H-%M-%S", &parts);
  return scheduled_prefix(rule) + std::string(text.data(), size);
}

Task<void> SnapshotSchedule::run() {
  Status status;
  while (!status.is(Code::cancelled)) {
    status = co_await sleep_for(env_, kScheduleEvery);
    if (status.ok()) status = co_await round();
  }
}

Task<Status> SnapshotSchedule::round() {
  std::vector<Id> directories;
  for (dht::PartitionNumber partition : records_.led()) {
    if (partition >= policies_.bins().size()) break;
    const dht::Key first = key_of(policies_.bins()[partition], RecordKind::retention);
    VisitRecord visit = [&](const dht::PackedRecord& record) {
      const std::optional<ByteView> id = name_in(record.key().name, RecordKind::retention);
      if (record.key().partition_key != first.partition_key || !id) return false;
      if (id->size() != Id::kSize) return true;
      auto policy = decode_record<RetentionPolicy>(record.value());
      if (record.in_file() || (policy.ok() && !policy->snapshots.empty()))
        std::ranges::copy(*id, directories.emplace_back().bytes.begin());
      return true;
    };
    Status walked = co_await walk_records(env_, records_, partition, first, std::move(visit));
    if (walked.is(Code::cancelled)) co_return walked;
  }
  std::erase_if(failing_, [&](const auto& known) { return std::ranges::count(directories, known.first) == 0; });
  for (const Id& directory : directories) {
    if (auto known = failing_.find(directory); known != failing_.end() && env_.now() < known->second.next) continue;
    Status followed = co_await follow(directory);
    if (followed.is(Code::cancelled)) co_return followed;
    if (followed.ok()) {
      failing_.erase(directory);
      continue;
    }
    Failing& failing = failing_[directory];
    failing.next = env_.now() + kScheduleEvery * (1 << std::min(failing.failures++, kScheduleDoublingsMax));
    events_.add("snapshot", "the schedule of directory " + directory.short_hex() +
                                " has failed, and is tried again: " + std::string(followed.error().message()));
  }
  co_return Status();
}

Task<Status> SnapshotSchedule::follow(Id directory) {
  // This node's replica may be outdated, and then ask for fewer snapshots than are wanted now.
  CO_ASSIGN_OR_RETURN(RetentionPolicy policy, co_await policies_.read(directory, kScheduleTimeout));
  CO_RETURN_IF_ERROR(validate(policy));
  Status last;
  for (const SnapshotRule& rule : policy.snapshots) {
    Status followed = co_await follow_rule(directory, rule);
    if (followed.is(Code::cancelled)) co_return followed;
    if (!followed.ok()) last = std::move(followed);
  }
  co_return last;
}

// An old snapshot is deleted only when enough later ones exist. Their order is that of the moments, not of clocks.
Task<Status> SnapshotSchedule::follow_rule(Id directory, SnapshotRule rule) {
  Change change;
  change.timeout = kScheduleTimeout;
  Snapshots::Location place;
  place.directory.id = directory;
  CO_ASSIGN_OR_RETURN(std::vector<Snapshots::Named> taken, co_await snapshots_.list(directory, kScheduleTimeout));
  const std::string prefix = scheduled_prefix(rule);
  // What a client has created has the id of its operation, and stays whatever its name is.
  std::erase_if(taken, [&prefix](const Snapshots::Named& each) {
    return each.snapshot.operation.has_value() || !each.name.starts_with(prefix);
  });
  std::ranges::sort(taken, {}, [](const Snapshots::Named& each) { return each.snapshot.moment; });
  for (std::size_t i = 0; i + rule.kept < taken.size(); ++i) {
    place.name = taken[i].name;
    Status removed = co_await snapshots_.remove(place, change);
    if (!removed.ok() && !removed.is(Code::not_found)) co_return removed;
  }
  const FileTime now = env_.clock().wall_now().time_since_epoch().count();
  place.name = scheduled_snapshot_name(rule, now);
  const std::string ahead = scheduled_snapshot_name(rule, now + kClocksDifferMax.count());
  auto covers = [&](const Snapshots::Named& each) { return each.name >= place.name && each.name <= ahead; };
  if (std::ranges::any_of(taken, covers)) co_return Status();
  auto created = co_await snapshots_.create(place, change);
  // Only deleting a snapshot ends that. Those go that later ones would have replaced by now, and no others: a program
  // that ruins all files must not make the schedule delete the snapshots from before.
  if (created.is(Code::metadata_full)) {
    const Duration kept = seconds(rule.every_s) * rule.kept;
    const std::string replaced = scheduled_snapshot_name(rule, std::max<FileTime>(now - kept.count(), 0));
    if (taken.empty() || taken.front().name > replaced) co_return created.error();
    place.name = taken.front().name;
    Status removed = co_await snapshots_.remove(place, change);
    if (removed.ok())
      events_.add("snapshot", "deleted " + place.name + " without a new one: snapshots fill the memory");
    co_return removed.is(Code::not_found) ? Status() : removed;
  }
  if (!created.ok() && !created.is(Code::exists)) co_return created.error();
  if (!created.ok() || taken.size() < rule.kept) co_return Status();
  // At once, so that the schedules together need only one more moment than they keep.
  Snapshots::Location oldest;
  oldest.directory.id = directory;
  oldest.name = taken[taken.size() - rule.kept].name;
  Status removed = co_await snapshots_.remove(std::move(oldest), change);
  co_return removed.is(Code::not_found) ? Status() : removed;
}

}  // namespace vnetfs::node
