#include "node/managers/trash/trash_expiry.h"

#include <algorithm>

#include "base/bounded_tasks.h"

namespace vnetfs::node {

namespace {

constexpr Duration kWatchSpaceEvery = seconds(1);
// Between rounds: this time, or a multiple of the time for walking through a large trash.
constexpr Duration kExpiryPauseMin = seconds(2), kExpiryPauseMax = std::chrono::minutes(1);
constexpr int kExpiryIdleShare = 10;
constexpr std::size_t kDueAtOnce = 16'384;  // in one partition and round
constexpr std::size_t kPurgedPiece = 256, kPiecesAtOnce = 8;
constexpr Duration kPurgeTimeout = seconds(10);
// A VersionHistory forgets greater ages.
constexpr Duration kAgeKnown = std::chrono::hours(24 * 7);
// An unlisted record stays for this time if its tenant waits for space. Mounts begin to pin a file within 2.5 s,
// and may have to wait for a new leader. The waiting writes time out after 30 s.
constexpr Duration kDepartedKeptInShortage = seconds(15);

bool is_space_awaited(const FreeSpace& space, ByteView trashed) {
  const Result<TrashRecord> record = decode_record<TrashRecord>(trashed);
  return record.ok() && space.is_awaited_by(record->tenant);
}

// Values that are not in memory are missing from `records`, and named by `keys`. `if_awaited` may be null.
Task<Status> purge_piece(Tree& tree, std::vector<dht::Record> records, std::vector<dht::Key> keys,
                         const FreeSpace* if_awaited) {
  for (dht::Key& key : keys) {
    CO_ASSIGN_OR_RETURN(auto record, co_await tree.records().get(std::move(key), kPurgeTimeout));
    if (record) records.push_back(std::move(*record));
  }
  if (if_awaited)
    std::erase_if(records, [&](const dht::Record& each) { return !is_space_awaited(*if_awaited, each.value); });
  if (records.empty()) co_return Status();
  CO_RETURN_IF_ERROR(co_await tree.purge(ChangeTarget::of_member(kRootDirectory), std::move(records), kPurgeTimeout));
  co_return Status();
}

}  // namespace

TrashExpiry::TrashExpiry(Env& env, const LedRecords& records, Tree& tree, FreeSpace& disks, EventLog& events)
    : env_(env), records_(records), tree_(tree), disks_(disks), events_(events) {}

void TrashExpiry::start(JobScheduler& jobs) {
  const JobHandle space = jobs.start({.name = "trash-space", .run_once = [this] { return watch_space(); }});
  disks_.on_scarce([space] { space.wake(); });
  jobs.start({.name = "trash-expiry",
              .run_once = [this] { return run_once(); },
              .delay = kExpiryPauseMin,
              .woken_by = {RecordKind::trash}});
}

Task<JobRun> TrashExpiry::watch_space() {
  const std::uint32_t kept = trash_kept_permille(disks_.least());
  const bool used = std::ranges::any_of(bins_, [](const auto& bin) { return bin.second.items > 0; });
  if (kept < 1000 && kept_permille_ == 1000 && used)
    events_.add("trash", "disk space is scarce on a node: the trash is emptied early");
  kept_permille_ = kept;
  tree_.trash().suspend(kept == 0);
  co_return kept == 1000 ? kWhenWoken : env_.now() + kWatchSpaceEvery;
}

Task<JobRun> TrashExpiry::run_once() {
  // New items must not shorten the pause after a walk through a large trash.
  if (env_.now() < paused_until_) co_return JobRun::skipped(paused_until_);
  const std::vector<dht::PartitionNumber> led = records_.led();
  std::erase_if(bins_, [&led](const auto& bin) { return !std::ranges::binary_search(led, bin.first); });
  for (const auto& [partition, version] : records_.held()) {
    if (!std::ranges::binary_search(led, partition)) continue;
    Bin& bin = bins_[partition];
    bin.first = std::min(bin.first, version);
    bin.history.record(env_.now(), version);
  }
  walked_ = Duration(0);
  bool more = false;
  Status status;
  for (dht::PartitionNumber partition : led) {
    if (partition >= tree_.partition_keys().bins().size()) break;
    // What fails is found again in the next round.
    auto left = co_await expire(partition);
    if (left.is(Code::cancelled)) co_return left.error();
    if (!left.ok()) keep_job_error(status, left.error());
    more = more || (left.ok() && *left);
  }
  if (std::ranges::all_of(bins_, [](const auto& bin) { return bin.second.oldest.empty(); }))
    co_return JobRun(kWhenWoken, status);
  const Duration idle = kept_permille_ == 0 ? walked_ : walked_ * kExpiryIdleShare;
  const Duration pause = more ? walked_ + kWalkPause : std::clamp(idle, kExpiryPauseMin, kExpiryPauseMax);
  paused_until_ = env_.now() + std::min(pause, kExpiryPauseMax);
  co_return JobRun(paused_until_, status);
}

// The age of a version does not depend on wall clocks, but is known only for what was removed while this node has led
// the partition. For the rest, the time of the removal decides, too.
bool TrashExpiry::is_due(const TrashLabel& label, dht::Version version, const Bin& bin) const {
  // Mounts count on the shortest time, however scarce space is, and whatever the clocks say.
  const Duration least = seconds(std::min(label.kept_s, tree_.trash().departed_s()));
  if (least > Duration(0) && version > bin.history.unchanged_for(least, env_.now())) return false;
  const Duration kept = Duration(seconds(label.kept_s)) / 1000 * kept_permille_;
  if (version <= bin.history.unchanged_for(kept, env_.now())) return true;
  const bool young = version > bin.first && version > bin.history.unchanged_for(std::min(kept, kAgeKnown), env_.now());
  return !young && label.removed <= env_.clock().wall_at_least().time_since_epoch().count() - kept.count();
}

Task<Result<bool>> TrashExpiry::expire(dht::PartitionNumber partition) {
  Bin& bin = bins_[partition];
  const dht::Partition* state = records_.state(partition);
  if (state == nullptr) co_return Code::not_leader;
  const dht::Version early = disks_.is_awaited() ? bin.history.unchanged_for(kDepartedKeptInShortage, env_.now()) : 0;
  auto may_be_due = [&](const auto& each) {
    const auto& [version, label] = each.second;
    return is_due(label, version, bin) || (label.kept_s == tree_.trash().departed_s() && version <= early);
  };
  if (state->changed(section_of(RecordKind::trash)) <= bin.walked && std::ranges::none_of(bin.oldest, may_be_due))
    co_return false;
  const dht::Version applied = state->applied();
  decltype(bin.oldest) oldest;
  const dht::RecordRange range = all_of_kind(tree_.partition_keys().bins()[partition], RecordKind::trash);
  std::uint64_t items = 0, bytes = 0;
  std::vector<dht::Key> due, awaited;
  VisitRecord visit = [&](const dht::PackedRecord& record) {
    const dht::KeyView key = record.key();
    const std::optional<TrashLabel> label = trash_label_in(key.name);
    if (!label) return true;
    items += is_listed_in_trash(key.name);
    bytes += label->size;
    auto& [version, earliest] = oldest.try_emplace(label->kept_s, record.version(), *label).first->second;
    version = std::min(version, record.version());
    earliest.removed = std::min(earliest.removed, label->removed);
    if (due.size() < kDueAtOnce && is_due(*label, record.version(), bin)) {
      due.push_back(key.copy());
    } else if (record.version() <= early && awaited.size() < kDueAtOnce && !is_listed_in_trash(key.name) &&
               (record.in_file() || is_space_awaited(disks_, record.value()))) {
      awaited.push_back(key.copy());
    }
    return true;
  };
  const Instant begun = env_.now();
  CO_RETURN_IF_ERROR(co_await walk_records(env_, records_, partition, range, std::move(visit)));
  walked_ += env_.now() - begun;
  bin.items = items;
  bin.bytes = bytes;
  bin.walked = applied;
  bin.oldest = std::move(oldest);
  const bool more = due.size() == kDueAtOnce;
  if (!due.empty()) CO_RETURN_IF_ERROR(co_await purge(partition, std::move(due), false));
  if (!awaited.empty()) CO_RETURN_IF_ERROR(co_await purge(partition, std::move(awaited), true));
  co_return more;
}

Task<Status> TrashExpiry::purge(dht::PartitionNumber partition, std::vector<dht::Key> due, bool if_awaited) {
  const FreeSpace* filter = if_awaited ? &disks_ : nullptr;
  BoundedTasks tasks(env_.loop(), kPiecesAtOnce);
  for (std::size_t at = 0; at < due.size();) {
    const dht::Partition* state = records_.state(partition);
    if (!tasks.ok() || state == nullptr) break;
    std::vector<dht::Record> records;
    std::vector<dht::Key> elsewhere;
    for (const std::size_t end = std::min(at + kPurgedPiece, due.size()); at < end; ++at) {
      const std::optional<dht::ReadResult> read = state->get_cached(due[at]);
      const dht::PackedRecord* packed = read ? read->record.get() : nullptr;
      if (!read || (packed != nullptr && packed->in_file())) elsewhere.push_back(due[at]);
      if (packed == nullptr || packed->in_file()) continue;
      records.push_back({std::move(due[at]), packed->version(), to_vector(packed->value())});
    }
    co_await tasks.start(purge_piece(tree_, std::move(records), std::move(elsewhere), filter));
  }
  co_return co_await tasks.join();
}

net::TrashTotals TrashExpiry::totals() const {
  net::TrashTotals all{.kept_permille = kept_permille_};
  for (const auto& [partition, bin] : bins_) {
    if (records_.state(partition) == nullptr) continue;
    all.items += bin.items;
    all.bytes += bin.bytes;
  }
  return all;
}

}  // namespace vnetfs::node
