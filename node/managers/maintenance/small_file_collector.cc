#include "node/managers/maintenance/small_file_collector.h"

#include <algorithm>

#include "dht/tables/table_remains.h"

namespace vnetfs::node {

namespace {

constexpr Duration kSmallFilesEvery = seconds(5), kSmallFilesTimeout = seconds(20);
constexpr std::size_t kSmallFilesAtOnce = 512;
// A replica applies nothing else while it reads the blocks of these keys.
constexpr std::size_t kKeysInPurge = 64;
// After a pass, the job pauses for this multiple of the time that it took.
constexpr int kPassIdleShare = 9;
constexpr Duration kPassIdleMax = std::chrono::minutes(1);

}  // namespace

// Examines the deletions of content records in one state of a partition.
class SmallFileCollector::Pass {
 public:
  Pass(SmallFileCollector& collector, const dht::Partition& state)
      : collector_(collector), state_(state.copy()), sealed_(collector.snapshots_.sealed()) {}

  // Reads only the tables that have later versions than those examined so far.
  Task<Result<Progress>> run(Progress before) {
    progress_ = {state_.settled(), before.first_kept, sealed_->digest(), state_.epochs().positions()};
    const dht::CursorOptions options{.history = true, .after = before.examined, .caching = dht::Caching::bypass};
    dht::RecordCursor cursor(state_.records().view(), section_with(RecordKind::content), options);
    for (;; cursor.next()) {
      while (!cursor.ready()) CO_RETURN_IF_ERROR(co_await cursor.fetch(collector_.env_));
      if (cursor.done()) break;
      if (cursor.get().kind != dht::ValueKind::tombstone) continue;
      dht::Key key = dht::key_in(cursor.get().key).copy();
      if (key.partition_key != place_ || deletions_.size() == kSmallFilesAtOnce) CO_RETURN_IF_ERROR(co_await decide());
      place_ = key.partition_key;
      deletions_[std::move(key.name)].version = cursor.get().version;
    }
    CO_RETURN_IF_ERROR(co_await decide());
    CO_RETURN_IF_ERROR(co_await purge());
    co_return progress_;
  }

 private:
  struct Deletion {
    dht::Version version = 0;
    std::vector<RetainedReference> retained;  // one for each version of the content that epochs have
  };

  // Also drops the deletions of content that no epoch has.
  Task<Status> find_retained() {
    if (deletions_.empty()) co_return Status();
    const dht::RecordRange range =
        dht::RecordRange::of(place_, deletions_.begin()->first, dht::key_behind(deletions_.rbegin()->first));
    const VisitRecord present = [](const dht::PackedRecord&) { return true; };
    const VisitRetained retained = [this](const dht::KeyView& key, dht::SnapshotEpoch first, dht::SnapshotEpoch last) {
      const auto deletion = deletions_.find(to_vector(key.name));
      if (deletion != deletions_.end()) deletion->second.retained.push_back({place_.prefix(), {first, last}});
    };
    CO_RETURN_IF_ERROR(co_await walk_records(collector_.env_, state_, range, present, retained));
    std::erase_if(deletions_, [](const auto& each) { return each.second.retained.empty(); });
    co_return Status();
  }

  bool can_decide(const Deletion& deletion) const {
    return collector_.snapshots_.trusts_index(*sealed_) && sealed_->can_decide(deletion.retained);
  }

  bool is_in_snapshot(const Deletion& deletion, const std::vector<IndexedUpload>& trees) const {
    for (const RetainedReference& version : deletion.retained)
      for (const IndexedUpload& tree : trees)
        if (sealed_->latest_with(tree, version.epochs)) return true;
    return false;
  }

  Task<Status> decide() {
    CO_RETURN_IF_ERROR(co_await find_retained());
    std::optional<std::vector<IndexedUpload>> trees;
    for (const auto& each : deletions_) {
      const Deletion& deletion = each.second;
      if (!trees && can_decide(deletion)) {
        CO_ASSIGN_OR_RETURN(trees, co_await collector_.snapshots_.trees_with(place_.prefix()));
      }
      if (!can_decide(deletion) || is_in_snapshot(deletion, *trees)) {
        progress_.first_kept = std::min(progress_.first_kept.value_or(dht::kPresent), deletion.version);
        continue;
      }
      unneeded_.push_back({place_, each.first});
      for (const RetainedReference& version : deletion.retained) until_ = std::max(until_, version.epochs.last);
      if (unneeded_.size() == kKeysInPurge) CO_RETURN_IF_ERROR(co_await purge());
    }
    deletions_.clear();
    collector_.job_.note_progress();
    co_return Status();
  }

  Task<Status> purge() {
    if (unneeded_.empty()) co_return Status();
    std::vector<dht::Key> keys;
    keys.swap(unneeded_);
    co_return co_await collector_.epochs_.purge(state_.number(), std::move(keys), until_, kSmallFilesTimeout);
  }

  SmallFileCollector& collector_;
  const dht::Partition state_;
  const std::shared_ptr<const SealedSnapshots> sealed_;
  Progress progress_;
  Id place_;                                  // a partition key
  std::map<ByteVector, Deletion> deletions_;  // there, by name; not decided yet
  std::vector<dht::Key> unneeded_;
  dht::SnapshotEpoch until_ = 0;  // no later epoch in `state_` has one of these
};

void SmallFileCollector::start(JobScheduler& jobs) {
  job_ = jobs.start({.name = "small-file-collection",
                     .run_once = [this] { return run_once(); },
                     .delay = kSmallFilesEvery,
                     .woken_by = {RecordKind::content}});
}

bool SmallFileCollector::keeps_any() const {
  return std::ranges::any_of(progress_, [](const auto& each) { return each.second.first_kept.has_value(); });
}

Task<JobRun> SmallFileCollector::run_once() {
  std::erase_if(progress_, [this](const auto& each) {
    const dht::Partition* state = led_.state(each.first);
    return !state || state->epochs().retained().empty();
  });
  Status result;
  if (keeps_any()) result = co_await snapshots_.refresh();
  const std::vector<dht::PartitionNumber> partitions = led_.led();
  for (const dht::PartitionNumber partition : partitions) {
    const Status collected = co_await collect(partition);
    if (collected.is(Code::cancelled)) co_return collected.error();
    keep_job_error(result, collected);
  }
  // Snapshots are sealed, indexed and deleted in other partitions, which wakes nothing here.
  co_return JobRun(result.ok() && !keeps_any() ? kWhenWoken : env_.now() + kSmallFilesEvery, result);
}

Task<Status> SmallFileCollector::collect(dht::PartitionNumber partition) {
  const dht::Partition* state = led_.state(partition);
  if (!state || state->epochs().retained().empty()) co_return Status();
  Progress before = progress_[partition];
  const dht::Positions positions = state->epochs().positions();
  const bool epoch_is_gone = !std::ranges::includes(positions, before.positions);
  if (before.first_kept && (epoch_is_gone || before.snapshots != snapshots_.sealed()->digest()))
    before.examined = std::min(before.examined, *std::exchange(before.first_kept, std::nullopt) - 1);
  // No epoch has what was deleted before the first one.
  before.examined = std::max(before.examined, positions.front());
  if (state->changed(section_of(RecordKind::content)) <= before.examined) co_return Status();
  const Instant begun = env_.now();
  auto pass = std::make_unique<Pass>(*this, *state);
  const Result<Progress> after = co_await pass->run(std::move(before));
  // It keeps the files whose space is to return.
  pass.reset();
  if (after.ok()) progress_[partition] = *after;
  const Duration idle = std::min<Duration>((env_.now() - begun) * kPassIdleShare, kPassIdleMax);
  CO_RETURN_IF_ERROR(co_await sleep_for(env_, idle));
  CO_RETURN_IF_ERROR(after);
  co_return Status();
}

}  // namespace vnetfs::node
