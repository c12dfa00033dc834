#include "node/managers/maintenance/snapshot_indexer.h"

#include <algorithm>

#include "node/managers/maintenance/tree_uploads.h"
#include "node/model/schema/temporary_snapshot.h"
#include "node/server/quotas/usage_counter.h"

namespace vnetfs::node {

namespace {

constexpr Duration kIndexTimeout = seconds(60), kTreeCountedWithin = std::chrono::hours(24);
constexpr std::size_t kIndexWritesAtOnce = 1024;

}  // namespace

Task<Status> SnapshotIndexer::run(bool with_temporary) {
  if (!recoveries_) co_return Error(Code::busy, "the check after a recovery is not complete");
  const dht::Key fence = key_of(directory_, RecordKind::index_fence);
  dht::Batch begin{.writes = {{fence, ByteVector()}}};
  CO_ASSIGN_OR_RETURN(const dht::Commit begun, co_await records_.commit(std::move(begin), kIndexTimeout));
  fence_ = begun.versions.front();

  // From now on, no other indexer can complete a snapshot without making this one fail.
  CO_ASSIGN_OR_RETURN(std::vector<Snapshots::Named> all, co_await snapshots_.list(directory_, kIndexTimeout));
  std::ranges::stable_sort(all, {}, [](const Snapshots::Named& named) { return named.snapshot.epoch; });
  for (const Snapshots::Named& named : all)
    if (named.snapshot.contents && named.snapshot.contents->indexed) indexed_.insert(named.snapshot.epoch);
  for (const Snapshots::Named& named : all) {
    const bool temporary = session_of_snapshot(snapshot_key(directory_, named.name).name).has_value();
    if (!named.snapshot.contents && (with_temporary || !temporary)) CO_RETURN_IF_ERROR(co_await describe(named));
  }
  if (!all.empty()) co_return Status();

  for (std::size_t shard = 0; shard < kIndexShards; ++shard)
    CO_RETURN_IF_ERROR(co_await merge(shard, EpochRange::kOpen, std::vector<UploadPrefix>()));
  batch_.writes.push_back({.key = fence});
  co_return co_await commit();
}

Task<Status> SnapshotIndexer::describe(Snapshots::Named named) {
  const dht::SnapshotEpoch epoch = named.snapshot.epoch;
  dht::EpochRecords then = snapshots_.records_at(epoch);
  SnapshotContents& contents = named.snapshot.contents.emplace();
  // A snapshot of which a recovery has lost a part is not tried again. It holds all chunks of its epoch.
  UsageCounter counter(env_, then, nullptr);
  const auto counted = co_await counter.count(directory_, env_.now() + kTreeCountedWithin);
  if (!counted.is(Code::expired)) CO_RETURN_IF_ERROR(counted);
  if (counted.ok() && counted->unreadable == 0) {
    contents.files = counted->usage.files - counted->directories;
    contents.bytes = counted->usage.bytes;
  }
  // The checks of the whole cluster read the trash and open files, too, at the epoch of a snapshot of the root.
  if (contents.files && directory_ != kRootDirectory) {
    const Status added = co_await add_tree(then, epoch);
    if (!added.is(Code::expired) && !added.is(Code::not_found)) CO_RETURN_IF_ERROR(added);
    if (added.ok()) contents.indexed = recoveries_;
  }
  CHECK_MSG(batch_.writes.empty(), "a snapshot would rely on records of the index that were not written");
  const dht::Key key = snapshot_key(directory_, named.name);
  batch_.conditions.push_back({.key = key, .version = named.version});
  batch_.writes.push_back({key, encode_record(named.snapshot)});
  if (contents.indexed) indexed_.insert(epoch);
  co_return co_await commit();
}

Task<Status> SnapshotIndexer::add_tree(dht::Records& then, dht::SnapshotEpoch epoch) {
  for (std::size_t shard = 0; shard < kIndexShards;) {
    CO_ASSIGN_OR_RETURN(auto found, co_await find_tree_uploads(env_, then, directory_, shard, uploads_max_));
    for (std::vector<UploadPrefix>& uploads : found) {
      CO_RETURN_IF_ERROR(co_await merge(shard, epoch, std::move(uploads)));
      ++shard;
    }
  }
  co_return Status();
}

// The range of the latest snapshot stays open, so that the next one writes nothing for a file that is still there.
EpochRange SnapshotIndexer::with(EpochRange range, dht::SnapshotEpoch epoch) const {
  const bool is_latest = indexed_.upper_bound(epoch) == indexed_.end();
  return {std::min(range.first, epoch), is_latest ? EpochRange::kOpen : std::max(range.last, epoch)};
}

std::optional<EpochRange> SnapshotIndexer::without(EpochRange range, dht::SnapshotEpoch epoch) const {
  const auto behind = indexed_.upper_bound(range.last);
  if (indexed_.lower_bound(range.first) == behind) return std::nullopt;
  const dht::SnapshotEpoch latest = *std::prev(behind);
  if (range.contains(epoch) && latest < epoch) range.last = latest;
  return range;
}

Task<Status> SnapshotIndexer::merge(std::size_t shard, dht::SnapshotEpoch epoch, std::vector<UploadPrefix> uploads) {
  std::vector<bool> known(uploads.size());
  for (IndexReader reader(records_, directory_, shard); !reader.done();) {
    CO_ASSIGN_OR_RETURN(const std::vector<IndexedUpload> page, co_await reader.next(kIndexTimeout));
    for (const IndexedUpload& before : page) {
      const auto at = std::ranges::lower_bound(uploads, before.upload);
      const bool in_tree = at != uploads.end() && *at == before.upload;
      if (in_tree) known[static_cast<std::size_t>(at - uploads.begin())] = true;
      const std::optional<EpochRange> epochs = in_tree ? with(before.epochs, epoch) : without(before.epochs, epoch);
      if (epochs == before.epochs && before.recoveries == recoveries_) continue;
      CO_RETURN_IF_ERROR(co_await write(before.upload, epochs));
    }
  }
  const EpochRange of_new = with({epoch, epoch}, epoch);
  for (std::size_t i = 0; i < uploads.size(); ++i)
    if (!known[i]) CO_RETURN_IF_ERROR(co_await write(uploads[i], of_new));
  co_return co_await commit();
}

Task<Status> SnapshotIndexer::write(UploadPrefix upload, std::optional<EpochRange> epochs) {
  const IndexedUpload record{upload, directory_, epochs.value_or(EpochRange()), *recoveries_};
  std::optional<ByteVector> value;
  if (epochs) value = encode_record(record);
  batch_.writes.push_back({record.key_by_upload(), value});
  batch_.writes.push_back({record.key_by_directory(), std::move(value)});
  if (batch_.writes.size() < kIndexWritesAtOnce) co_return Status();
  co_return co_await commit();
}

Task<Status> SnapshotIndexer::commit() {
  dht::Batch batch = std::exchange(batch_, dht::Batch());
  if (batch.writes.empty()) co_return Status();
  if (snapshots_.recoveries() != recoveries_) co_return Error(Code::busy, "a recovery has begun");
  batch.conditions.push_back({.key = key_of(directory_, RecordKind::index_fence), .version = fence_});
  CO_ASSIGN_OR_RETURN(const dht::Commit committed, co_await records_.commit(std::move(batch), kIndexTimeout));
  if (!committed.done) co_return Code::stale;
  co_return Status();
}

}  // namespace vnetfs::node
