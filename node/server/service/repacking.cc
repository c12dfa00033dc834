// Moves what a file still uses of partly overwritten chunks into new ones, so that the old ones can be erased
// (docs/design/write-logs.md#repacking). Each byte keeps its offset in the manifest, so a write log stays valid.
#include <algorithm>
#include <set>

#include "base/yield.h"
#include "node/client/transfer/file_reader.h"
#include "node/client/transfer/manifest_changes.h"
#include "node/client/transfer/storer.h"
#include "node/model/schema/patches.h"
#include "node/server/service/extent_queue.h"
#include "node/server/service/file_task.h"
#include "node/server/service/local_metadata_client.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kRepackingsMax = 256;
// These limit the memory of one repacking. The next one finds what it has left.
constexpr std::size_t kSurveyedChunksMax = 131'072, kRepackedExtentsMax = 4096, kRepackingWindow = 16 * kMiB;
constexpr std::size_t kSurveyedAtOnce = 1024, kSurveyedPagesMax = 16 * 1024;
constexpr unsigned kRepackingCommits = 20;
constexpr Duration kRepackingAwaited = std::chrono::hours(1);

struct ChunkUse {
  std::uint64_t stored = 0, used = 0, extents = 0;
  // A compressed chunk may have more than 1. It then takes less space than the size of the file accounts for.
  double share() const { return static_cast<double>(used) / static_cast<double>(stored); }
};

struct ExtentMove {
  chunker::FileExtent from;
  std::vector<chunker::Extent> to;
};

}  // namespace

class FileService::Repacking final : public FileTask {
 public:
  using FileTask::FileTask;

  RepackLimits limits;
  bool committed = false;

 private:
  using Visit = std::function<void(const chunker::FileExtent&)>;

  Task<Status> work() override;
  // Omits holes, and the end of a manifest with absurdly many extents.
  Task<Status> visit_extents(const chunker::Manifest& manifest, const Visit& visit);
  // Chooses the extents of the chunks that are used least.
  Task<Status> plan(const Inode& inode);
  Task<Status> copy(Inode inode, MetadataClient& files, UploadRun& run);
  // Omits the moves of extents that have changed meanwhile.
  Task<Status> apply_moves(ManifestChanges& changes);
  Task<Status> try_commit(UploadRun& run);
  Task<Status> commit_moves(UploadRun& run);

  std::vector<ExtentMove> moves_;
};

Task<Status> FileService::Repacking::visit_extents(const chunker::Manifest& manifest, const Visit& visit) {
  chunker::ManifestReader reader(service_.edited_nodes_, manifest);
  for (std::uint64_t at = 0, pages = 0; at < manifest.size && pages < kSurveyedPagesMax; ++pages) {
    CO_ASSIGN_OR_RETURN(const auto found, co_await reader.find(at, manifest.size - at, kSurveyedAtOnce));
    for (const chunker::FileExtent& each : found.extents)
      if (!each.extent.is_hole()) visit(each);
    at = found.covered_to;
    CO_RETURN_IF_ERROR(co_await sleep_for(service_.env_, milliseconds(1)));
  }
  co_return Status();
}

Task<Status> FileService::Repacking::plan(const Inode& inode) {
  const chunker::Manifest& manifest = *inode.manifest;
  std::map<ChunkId, ChunkUse> uses;
  const Visit count = [&](const chunker::FileExtent& each) {
    const chunker::Extent& extent = each.extent;
    if (!uses.contains(extent.chunk) && (extent.length >= extent.stored_size || uses.size() == kSurveyedChunksMax))
      return;
    ChunkUse& use = uses[extent.chunk];
    use = {extent.stored_size, use.used + extent.length, use.extents + 1};
  };
  CO_RETURN_IF_ERROR(co_await visit_extents(manifest, count));
  std::vector<std::pair<double, ChunkId>> sparse;
  for (const auto& [chunk, use] : uses)
    if (use.share() < limits.used_below) sparse.emplace_back(use.share(), chunk);
  std::ranges::sort(sparse);
  std::set<ChunkId> chosen;
  std::uint64_t bytes = 0, extents = 0, freed = 0;
  for (const auto& [share, chunk] : sparse) {
    if (extents >= kRepackedExtentsMax || bytes + uses.at(chunk).used > limits.bytes) break;
    bytes += uses.at(chunk).used;
    extents += uses.at(chunk).extents;
    freed += uses.at(chunk).stored;
    chosen.insert(chunk);
  }
  // The file gets a content record, which counts like the most patches that it could have.
  const std::uint64_t cost = bytes + (inode.patched ? 0 : std::min<std::uint64_t>(inode.size, kPatchesMax));
  if (freed <= cost && limits.used_below < 1) chosen.clear();
  if (chosen.empty()) co_return Status();
  const Visit collect = [&](const chunker::FileExtent& each) {
    if (each.extent.length >= each.extent.stored_size) chosen.erase(each.extent.chunk);
    if (chosen.contains(each.extent.chunk) && moves_.size() < kRepackedExtentsMax) moves_.push_back({each});
  };
  CO_RETURN_IF_ERROR(co_await visit_extents(manifest, collect));
  std::erase_if(moves_, [&chosen](const ExtentMove& move) { return !chosen.contains(move.from.extent.chunk); });
  co_return Status();
}

Task<Status> FileService::Repacking::copy(Inode inode, MetadataClient& files, UploadRun& run) {
  // The bytes of the manifest are needed, not what patches and a log make of them.
  inode.patched = false;
  inode.edits.reset();
  inode.size = inode.manifest->size;
  inode.etag = inode.manifest->etag;
  FileReader reader(service_.env_, files, *service_.options_.holders, OpenedFile{std::move(inode)});
  for (std::span<ExtentMove> left(moves_); !left.empty();) {
    ByteVector bytes;
    std::size_t count = 0;
    do {
      const chunker::FileExtent& from = left[count++].from;
      CO_ASSIGN_OR_RETURN(const Buffer read, co_await reader.read(from.offset, from.extent.length));
      CHECK(read.size() == from.extent.length);
      bytes.insert(bytes.end(), read.view().begin(), read.view().end());
    } while (count < left.size() && bytes.size() + left[count].from.extent.length <= kChunkSizeDefault);
    MemorySource source(bytes);
    std::vector<chunker::Extent> written;
    CO_RETURN_IF_ERROR(co_await run.add_stream(ByteVector(), 0, source, 0, &written, nullptr));
    ExtentQueue queue(written);
    for (ExtentMove& move : left.first(count)) move.to = queue.take(move.from.extent.length);
    left = left.subspan(count);
  }
  co_return co_await run.finish();
}

Task<Status> FileService::Repacking::apply_moves(ManifestChanges& changes) {
  chunker::ManifestReader present(service_.edited_nodes_, changes.manifest());
  for (const ExtentMove& move : moves_) {
    const std::uint64_t begin = move.from.offset, end = begin + move.from.extent.length;
    if (end > present.manifest().size) break;
    CO_ASSIGN_OR_RETURN(const auto found, co_await present.find(begin, 1, 1));
    if (found.extents.front() == move.from) CO_RETURN_IF_ERROR(co_await changes.replace(begin, end, move.to));
    co_await yield(service_.env_.loop());
  }
  co_return Status();
}

Task<Status> FileService::Repacking::try_commit(UploadRun& run) {
  CO_ASSIGN_OR_RETURN(const OpenedFile file, co_await read());
  const Inode& inode = file.inode;
  if (!inode.manifest || inode.stored_whole || inode.lock) co_return Code::stale;
  begin_due(service_, directory_, name_, inode, ByteView(), payer);
  if (inode.uploads.size() >= service_.options_.uploads_max) co_return Code::in_use;
  ManifestChanges changes(service_.edited_nodes_, *inode.manifest);
  CO_RETURN_IF_ERROR(co_await apply_moves(changes));
  if (changes.manifest() == *inode.manifest) co_return Code::stale;
  CHECK(changes.manifest().size == inode.manifest->size);
  std::vector<chunker::ManifestNode> nodes = changes.new_nodes();
  for (const chunker::ManifestNode& node : nodes) service_.edited_nodes_.keep(node.id, node.bytes);
  CO_RETURN_IF_ERROR(co_await run.add_nodes(std::move(nodes)));
  CO_RETURN_IF_ERROR(co_await run.finish());
  Patches patches;
  if (inode.patched) {
    CO_ASSIGN_OR_RETURN(patches, Patches::decode(*file.content));
  }
  // Even an empty log ties the content record to the manifest, whose ETag is not that of the file any more.
  if (!patches.log) patches.log = WriteLog{.base = inode.manifest->size};
  patches.log->manifest = changes.manifest().etag;
  // A compaction that is under way still refers to the old chunks, and must not commit.
  patches.log->id = service_.env_.random().next();
  NewContent content{.manifest = changes.manifest(),
                     .patches = patches.encode(),
                     .upload = run.opened().upload,
                     .keeps_uploads = true};
  CO_RETURN_IF_ERROR(co_await commit(inode, std::move(content)));
  co_return Status();
}

Task<Status> FileService::Repacking::commit_moves(UploadRun& run) {
  FileMutexes::User user(service_.file_mutexes_, NameInDirectory(directory_, name_));
  for (unsigned tries = 0; tries < kRepackingCommits; ++tries) {
    CO_ASSIGN_OR_RETURN(Permit permit, co_await user.mutex().acquire(1));
    Status done = co_await try_commit(run);
    permit.release();
    if (done.is(Code::in_use)) CO_RETURN_IF_ERROR(co_await sleep_for(service_.env_, seconds(1)));
    if (!done.is(Code::precondition_failed) && !done.is(Code::in_use)) co_return done;
  }
  co_return Error(Code::busy, "the file is being changed all the time");
}

Task<Status> FileService::Repacking::work() {
  CO_ASSIGN_OR_RETURN(const OpenedFile file, co_await read());
  const Inode& inode = file.inode;
  if (!inode.manifest || inode.stored_whole || inode.lock) co_return Status();
  CO_RETURN_IF_ERROR(co_await plan(inode));
  if (moves_.empty()) co_return Status();
  Env& env = service_.env_;
  CO_ASSIGN_OR_RETURN(std::optional<RewritePermit> permit, co_await begin_rewrite());
  const Id id = env.random().id();
  CO_ASSIGN_OR_RETURN(const OpenedUpload upload,
                      co_await service_.open_own_upload(directory_, name_, id, inode.tenant, kStepTimeout));
  LocalMetadataClient files(service_, Caller::root(), true);
  StoreOptions options;
  options.window_bytes = kRepackingWindow;
  UploadRun run(env, files, *service_.options_.holders, upload, options);
  Status done = co_await copy(inode, files, run);
  permit.reset();
  if (done.ok()) done = co_await commit_moves(run);
  committed = done.ok();
  co_await run.stop();
  // A committed upload stays. What cannot be aborted now is left to the garbage collector.
  if (!done.ok()) (void)(co_await service_.chunks_.abort_upload(upload.upload, kAbortTimeout)).ok();
  co_return done;
}

std::shared_ptr<FileService::FileTask> FileService::begin_repacking(const Id& directory, std::string name,
                                                                    const Id& file, RepackLimits limits,
                                                                    const LoopClient& payer) {
  if (!options_.holders) return nullptr;
  auto work = std::make_shared<Repacking>(*this, directory, std::move(name), file, payer);
  work->limits = limits;
  return FileTask::begin(std::move(work), repackings_, kRepackingsMax);
}

Task<Result<bool>> FileService::repack(Id directory, std::string name, Id file, RepackLimits limits, LoopClient payer) {
  // The manifest tells only then which bytes the edits and the log have replaced.
  if (const auto folding = fold(directory, name, file, payer))
    CO_RETURN_IF_ERROR(co_await folding->wait(kRepackingAwaited));
  if (const auto compaction = compact(directory, name, file, payer))
    CO_RETURN_IF_ERROR(co_await compaction->wait(kRepackingAwaited));
  const auto work =
      std::static_pointer_cast<Repacking>(begin_repacking(directory, std::move(name), file, limits, payer));
  if (!work) co_return Code::busy;
  CO_RETURN_IF_ERROR(co_await work->wait(kRepackingAwaited));
  co_return work->committed;
}

}  // namespace vnetfs::node
