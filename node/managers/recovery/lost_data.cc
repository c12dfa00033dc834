#include "node/managers/recovery/lost_data.h"

#include <algorithm>

#include "base/bounded_tasks.h"
#include "node/managers/recovery/file_census.h"
#include "node/model/access/access_events.h"
#include "node/model/ledger/outbox.h"
#include "node/model/schema/readable.h"
#include "node/server/references/chunk_records.h"

namespace vnetfs::node {

namespace {

constexpr Duration kLostDataTimeout = seconds(20);
constexpr std::size_t kLostUploadsMax = 65'536, kLostPathBytesMax = kFrameBodyMax / 2;
// 128 MiB. With more uploads than that, the records are read several times.
constexpr std::size_t kUploadsInUseMax = 16 * 1024 * 1024;
constexpr std::size_t kReleasedAtOnce = 256, kFilesRestoredAtOnce = 32;
constexpr int kFileRestoreTries = 8;
// Begins the name of a snapshot of the root directory. It precedes the id of the cluster, so that no user chooses it.
// If the node fails meanwhile, the next request deletes it.
constexpr const char* kReleaseSnapshot = "recover-";

// Empty unless the record contains an inode. An unreadable record might list any upload.
Result<std::vector<Id>> uploads_in(const dht::Record& record) {
  if (!FileRecord::may_be_named(record.key.name)) return std::vector<Id>();
  RETURN_IF_ERROR(check_readable(record));
  std::optional<FileRecord> file = FileRecord::of(record);
  return file && file->inode ? std::move(file->inode->uploads) : std::vector<Id>();
}

Task<Status> erase_references(dht::Records& records, std::vector<dht::Key> keys) {
  for (std::size_t at = 0; at < keys.size();) {
    BatchPlan plan;
    for (const std::size_t end = std::min(at + kReleasedAtOnce, keys.size()); at < end; ++at) plan.erase(keys[at]);
    CO_RETURN_IF_ERROR(co_await records.commit(plan.take(), kLostDataTimeout));
  }
  co_return Status();
}

}  // namespace

ClusterRecordReader LostData::read_files(dht::SnapshotEpoch epoch) const {
  return {env_, membership_, metadata_, {RecordKind::header, RecordKind::entry, RecordKind::trash}, epoch};
}

ClusterRecordReader LostData::read_chunks(dht::SnapshotEpoch epoch) const {
  return {env_, membership_, metadata_, {RecordKind::chunk}, epoch};
}

// The references to a chunk follow its record.
Task<Result<net::ReviewLostChunksResponse>> LostData::answer(net::ReviewLostChunksRequest request) {
  net::ReviewLostChunksResponse response;
  std::set<std::uint64_t> uploads;
  std::optional<ChunkId> lost, referenced;
  for (ClusterRecordReader reader = read_chunks(0);;) {
    CO_ASSIGN_OR_RETURN(const std::vector<dht::Record> records, co_await reader.next());
    if (records.empty()) break;
    for (const dht::Record& record : records) {
      if (name_in(record.key, RecordKind::chunk)) {
        CO_ASSIGN_OR_RETURN(const ChunkRecord chunk, decode_record<ChunkRecord>(record.value));
        if (chunk.readable() || chunk.unreferenced_since != 0) continue;
        lost = record.key.partition_key;
        if (request.give_up && !chunk.given_up) CO_RETURN_IF_ERROR(co_await give_up(*lost));
        ++response.chunks;
        ++response.in_snapshots;
        response.given_up += request.give_up || chunk.given_up;
      } else if (record.key.partition_key == lost) {
        CO_ASSIGN_OR_RETURN(const Reference reference, decode_record<Reference>(record.value));
        if (std::exchange(referenced, lost) != lost) --response.in_snapshots;
        response.more = uploads.size() == kLostUploadsMax;
        if (!response.more) uploads.insert(reference.upload.id.prefix());
      }
    }
  }
  if (!uploads.empty()) CO_RETURN_IF_ERROR(co_await name_files(std::move(uploads), response));
  co_return response;
}

// The ledger gets one event for the whole request.
Task<Status> LostData::give_up(ChunkId chunk) {
  RecordedAct recorded(env_, metadata_.records(), event_by(client_.get(), "recover").with("chunks", "given up"));
  dht::Records& unrecorded = metadata_.records();
  ChunkRecords chunks(env_, std::exchange(in_ledger_, true) ? unrecorded : recorded);
  co_return co_await chunks.give_up(chunk, kLostDataTimeout);
}

Task<Status> LostData::name_files(std::set<std::uint64_t> uploads, net::ReviewLostChunksResponse& response) {
  auto is_lost = [&uploads](const Id& upload) { return uploads.contains(upload.prefix()); };
  std::size_t bytes = 0;
  for (ClusterRecordReader reader = read_files(0);;) {
    CO_ASSIGN_OR_RETURN(const std::vector<dht::Record> records, co_await reader.next());
    if (records.empty()) co_return Status();
    for (const dht::Record& record : records) {
      CO_ASSIGN_OR_RETURN(const std::vector<Id> listed, uploads_in(record));
      if (std::ranges::none_of(listed, is_lost)) continue;
      CO_ASSIGN_OR_RETURN(auto named, co_await losses_.locate(record.key, "has a lost chunk"));
      if (!named) continue;
      bytes += encode(response.files.emplace_back(std::move(*named))).size();
      if (bytes < kLostPathBytesMax) continue;
      response.more = true;
      co_return Status();
    }
  }
}

Task<Result<net::ReleaseLostFilesResponse>> LostData::answer(net::ReleaseLostFilesRequest) {
  if (metadata_.host().recovery().known().unchecked())
    co_return Error(Code::precondition_failed, "the check after the recovery is not complete");
  // With their disks, `vortex salvage` might still find the names.
  if (membership_.directory().alive() < membership_.directory().member_count())
    co_return Error(Code::precondition_failed, "some nodes are neither running nor evicted");
  const Snapshots::Location place{
      .directory = {.id = kRootDirectory}, .name = kReleaseSnapshot + membership_.cluster().hex(), .client = client_};
  Change change;
  change.timeout = kLostDataTimeout;
  const Status left_over = co_await snapshots_.remove(place, change);
  if (!left_over.is(Code::not_found)) CO_RETURN_IF_ERROR(left_over);
  // A snapshot pauses writers and needs space, so it is only taken if there seems to be work.
  CO_ASSIGN_OR_RETURN(const std::uint64_t suspects, co_await release_references(0));
  if (suspects == 0) co_return net::ReleaseLostFilesResponse();
  CO_RETURN_IF_ERROR(co_await restore_references());
  CO_ASSIGN_OR_RETURN(const SnapshotRecord snapshot, co_await snapshots_.create(place, change, std::nullopt));
  const Result<std::uint64_t> released = co_await release_references(snapshot.epoch);
  CO_RETURN_IF_ERROR(co_await snapshots_.remove(place, change));
  CO_RETURN_IF_ERROR(released);
  co_return net::ReleaseLostFilesResponse{*released};
}

// After disks were restored to different moments, a file may have its chunks only thanks to one that is gone.
Task<Status> LostData::restore_references() {
  net::RestoredRecords counts;
  for (ClusterRecordReader reader = read_files(0);;) {
    CO_ASSIGN_OR_RETURN(const std::vector<dht::Record> records, co_await reader.next());
    if (records.empty()) break;
    BoundedTasks tasks(env_.loop(), kFilesRestoredAtOnce);
    for (const dht::Record& record : records)
      if (const auto listed = uploads_in(record); listed.ok() && !listed->empty())
        co_await tasks.start(restore_references_of(record.key, counts));
    CO_RETURN_IF_ERROR(co_await tasks.join());
  }
  if (counts.postponed > 0) co_return Error(Code::precondition_failed, "the list of chunks of a file cannot be read");
  co_return Status();
}

Task<Status> LostData::restore_references_of(dht::Key key, net::RestoredRecords& counts) {
  Status restored = Code::stale;
  for (int tries = 0; tries < kFileRestoreTries && restored.is(Code::stale); ++tries) {
    CO_ASSIGN_OR_RETURN(auto record, co_await metadata_.records().get(key, kLostDataTimeout));
    const std::optional<FileRecord> file = record ? FileRecord::of(std::move(*record)) : std::nullopt;
    if (!file || !file->inode) co_return Status();
    restored = co_await references_.restore(file->record, *file->inode, counts);
  }
  co_return restored;
}

Task<Result<LostData::UploadsInUse>> LostData::find_uploads(dht::SnapshotEpoch epoch, std::uint64_t first) {
  UploadsInUse used{.first = first};
  for (ClusterRecordReader reader = read_files(epoch);;) {
    CO_ASSIGN_OR_RETURN(const std::vector<dht::Record> records, co_await reader.next());
    if (records.empty()) break;
    for (const dht::Record& record : records) {
      CO_ASSIGN_OR_RETURN(const std::vector<Id> listed, uploads_in(record));
      for (const Id& upload : listed)
        if (upload.prefix() >= first && upload.prefix() <= used.last) used.sorted.push_back(upload.prefix());
    }
    if (used.sorted.size() < kUploadsInUseMax) continue;
    used.last = first + (used.last - first) / 2;
    std::erase_if(used.sorted, [&used](std::uint64_t upload) { return upload > used.last; });
  }
  auto sort = [&used] {
    std::ranges::sort(used.sorted);
    return std::move(used);
  };
  co_return co_await env_.pool().run(sort);
}

// An upload that is committed, and that no file lists, is never listed again. Snapshots keep their own references.
Task<Result<std::uint64_t>> LostData::release_references(dht::SnapshotEpoch epoch) {
  std::uint64_t count = 0;
  for (std::uint64_t first = 0;;) {
    CO_ASSIGN_OR_RETURN(const UploadsInUse used, co_await find_uploads(epoch, first));
    for (ClusterRecordReader reader = read_chunks(epoch);;) {
      CO_ASSIGN_OR_RETURN(const std::vector<dht::Record> records, co_await reader.next());
      if (records.empty()) break;
      std::vector<dht::Key> unused;
      for (const dht::Record& record : records) {
        if (!name_in(record.key, RecordKind::reference)) continue;
        CO_ASSIGN_OR_RETURN(const Reference reference, decode_record<Reference>(record.value));
        const std::uint64_t upload = reference.upload.id.prefix();
        if (!reference.confirmed || upload < used.first || upload > used.last) continue;
        if (!std::ranges::binary_search(used.sorted, upload)) unused.push_back(record.key);
      }
      count += unused.size();
      // A recovery that has begun meanwhile may have lost files at this epoch, or may need the references again.
      if (metadata_.host().recovery().known().digest() != recoveries_)
        co_return Error(Code::busy, "another recovery has begun");
      if (epoch != 0) CO_RETURN_IF_ERROR(co_await erase_references(metadata_.records(), std::move(unused)));
    }
    if (used.last == UINT64_MAX) co_return count;
    first = used.last + 1;
  }
}

}  // namespace vnetfs::node
