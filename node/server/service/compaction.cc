// Puts what the write log of a file contains into its place. Changes go on meanwhile: those that were appended to the
// log since the compaction began remain in it.
#include <algorithm>
#include <set>

#include "base/log.h"
#include "node/client/transfer/file_reader.h"
#include "node/client/transfer/manifest_changes.h"
#include "node/client/transfer/storer.h"
#include "node/model/schema/patches.h"
#include "node/server/service/file_task.h"
#include "node/server/service/local_metadata_client.h"

namespace vnetfs::node {

namespace {

// A log may have half the size of its file, and at least this.
constexpr std::uint64_t kLogBytesMin = 8 * kMiB;
// A log is compacted when its file has not been changed for the first time, and after the second in any case.
constexpr Duration kLogIdle = seconds(2), kLogAgeMax = seconds(30);
constexpr Duration kLogWatchedEvery = milliseconds(250);
// Readers begin a compaction if the member that has changed the file did not do it in this time.
constexpr Duration kLogAbandoned = std::chrono::minutes(5);
// A block in which the log leaves more extents than this is written anew, so that it can be read quickly.
constexpr std::uint64_t kCompactedBlock = kChunkSizeDefault;
constexpr std::size_t kCompactedExtentsMax = 32;
constexpr std::size_t kCompactionWindow = 24 * kMiB;
// Files whose logs are watched.
constexpr std::size_t kCompactionsMax = 1024;
constexpr unsigned kCompactionCommits = 100;
constexpr Duration kCompactionPause = milliseconds(20);

bool extent_continues(const chunker::Extent& front, const chunker::Extent& next) {
  if (front.is_hole() || next.is_hole()) return front.is_hole() && next.is_hole();
  return front.chunk == next.chunk && front.chunk_offset + front.length == next.chunk_offset &&
         front.stored_size == next.stored_size && front.compressed == next.compressed;
}

}  // namespace

std::uint64_t log_fill(const WriteLog& log, const Inode& inode) {
  const std::uint64_t bytes_max = std::max(inode.size / 2, kLogBytesMin);
  return std::max((inode.manifest->size - log.base) / (bytes_max / 100), 100 * log.entries() / kLogEntriesMax);
}

class FileService::Compaction final : public FileTask {
 public:
  using FileTask::FileTask;

 private:
  // A state of a file whose log is not empty.
  struct Logged {
    OpenedFile file;
    Patches patches;
  };
  class Rewrite;

  Task<Status> work() override;
  // `stale` when the file has no such log.
  Task<Result<Logged>> read_logged();
  // Returns when the log is half full or old, when the file is not being changed any more, or when a change waits.
  Task<Status> wait_until_due();
  Task<Status> compact();
  // `base` has the content of `compacted`. Commits it with the rest of the present log.
  Task<Status> commit_with_rest(const Logged& compacted, const chunker::Manifest& base, UploadRun& run);
  Task<Status> try_commit(const Logged& compacted, const chunker::Manifest& base, UploadRun& run);
};

// Makes a manifest without a log that has the content of a file. It refers to the file's chunks, except in blocks that
// it writes anew.
class FileService::Compaction::Rewrite {
 public:
  Rewrite(FileService& service, MetadataClient& files, const OpenedFile& file, UploadRun& run)
      : env_(service.env_),
        nodes_(service.edited_nodes_),
        reader_(env_, files, *service.options_.holders, file),
        run_(run) {}

  // Returns when all that it needs is durable.
  Task<Result<chunker::Manifest>> run();

 private:
  Task<Status> find_lasting_nodes();
  // Adds one block, or the rest of a long hole. Returns where the next block begins.
  Task<Result<std::uint64_t>> add_block(std::uint64_t begin);
  void add(const chunker::Extent& extent);
  Task<Status> store_nodes();

  Env& env_;
  CachedNodes& nodes_;
  FileReader reader_;
  UploadRun& run_;
  chunker::ManifestBuilder builder_;
  std::optional<chunker::Extent> last_;  // not yet in the builder, since the next one may continue it
  std::set<ChunkId> lasting_;            // nodes that the file keeps while its log grows
};

Task<Status> FileService::Compaction::Rewrite::find_lasting_nodes() {
  const chunker::Manifest& manifest = *reader_.inode().manifest;
  CO_ASSIGN_OR_RETURN(lasting_, co_await nodes_of(nodes_, manifest));
  // Appending replaces the last node of each level.
  chunker::ManifestReader reader(nodes_, manifest);
  for (std::uint8_t level = 0; level < manifest.level; ++level) {
    CO_ASSIGN_OR_RETURN(const auto* last, co_await reader.locate(level, manifest.size));
    lasting_.erase(last->id);
  }
  co_return Status();
}

void FileService::Compaction::Rewrite::add(const chunker::Extent& extent) {
  if (last_ && extent_continues(*last_, extent)) {
    last_->length += extent.length;
    return;
  }
  if (last_) builder_.add(*last_);
  last_ = extent;
}

Task<Status> FileService::Compaction::Rewrite::store_nodes() {
  std::vector<chunker::ManifestNode> nodes = builder_.take_nodes();
  std::erase_if(nodes, [this](const chunker::ManifestNode& node) { return lasting_.contains(node.id); });
  for (const chunker::ManifestNode& node : nodes) nodes_.keep(node.id, node.bytes);
  return run_.add_nodes(std::move(nodes));
}

Task<Result<std::uint64_t>> FileService::Compaction::Rewrite::add_block(std::uint64_t begin) {
  const std::uint64_t size = reader_.inode().size;
  CHECK(begin < size);
  const std::uint64_t end = std::min(size, begin - begin % kCompactedBlock + kCompactedBlock);
  CO_ASSIGN_OR_RETURN(std::vector<FilePart> parts, co_await reader_.find(begin, end, SIZE_MAX));
  if (parts.size() == 1 && parts.front().is_hole()) {
    CO_ASSIGN_OR_RETURN(parts, co_await reader_.find(begin, size, 1));
    add(parts.front().extent());
    co_return begin + parts.front().length;
  }
  const bool scattered = parts.size() > kCompactedExtentsMax || env_.buggify("compaction: write a block anew");
  if (!scattered || std::ranges::none_of(parts, &FilePart::logged)) {
    for (const FilePart& part : parts) add(part.extent());
    co_return end;
  }
  // This includes the patches, which does no harm: they stay on top, or are appended to the log.
  CO_ASSIGN_OR_RETURN(const Buffer bytes, co_await reader_.read(begin, end - begin));
  MemorySource source(bytes.view());
  std::vector<chunker::Extent> written;
  CO_RETURN_IF_ERROR(co_await run_.add_stream(ByteVector(), 0, source, begin, &written, nullptr));
  for (const chunker::Extent& extent : written) add(extent);
  co_return end;
}

Task<Result<chunker::Manifest>> FileService::Compaction::Rewrite::run() {
  CO_RETURN_IF_ERROR(co_await find_lasting_nodes());
  for (std::uint64_t at = 0, blocks = 1; at < reader_.inode().size; ++blocks) {
    CO_ASSIGN_OR_RETURN(at, co_await add_block(at));
    CO_RETURN_IF_ERROR(co_await store_nodes());
    // Unchanged blocks of a large file wait for nothing, and would keep other tasks from running.
    if (blocks % 256 == 0) CO_RETURN_IF_ERROR(co_await sleep_for(env_, milliseconds(1)));
  }
  if (last_) builder_.add(*last_);
  chunker::Manifest manifest = builder_.finish();
  CO_RETURN_IF_ERROR(co_await store_nodes());
  CO_RETURN_IF_ERROR(co_await run_.finish());
  co_return manifest;
}

Task<Result<FileService::Compaction::Logged>> FileService::Compaction::read_logged() {
  Logged logged;
  CO_ASSIGN_OR_RETURN(logged.file, co_await read());
  if (!logged.file.inode.patched) co_return Code::stale;
  CO_ASSIGN_OR_RETURN(logged.patches, Patches::decode(*logged.file.content));
  if (!logged.patches.has_logged()) co_return Code::stale;
  co_return logged;
}

Task<Status> FileService::Compaction::wait_until_due() {
  Env& env = service_.env_;
  const Instant begun = env.now();
  Instant changed = begun;
  std::uint64_t version = 0;
  while (!awaited() && env.now() - changed < kLogIdle && env.now() - begun < kLogAgeMax) {
    CO_RETURN_IF_ERROR(co_await sleep_for(env, kLogWatchedEvery));
    auto logged = co_await read_logged();
    if (logged.is(Code::stale) || logged.is(Code::not_found)) co_return logged.error();
    if (!logged.ok()) continue;
    const Inode& inode = logged->file.inode;
    if (log_fill(*logged->patches.log, inode) >= 50 || env.buggify("compaction: begin early")) break;
    if (std::exchange(version, inode.version) != inode.version) changed = env.now();
  }
  co_return Status();
}

Task<Status> FileService::Compaction::try_commit(const Logged& compacted, const chunker::Manifest& base,
                                                 UploadRun& run) {
  CHECK(compacted.patches.has_logged());
  CO_ASSIGN_OR_RETURN(Logged now, co_await read_logged());
  const Inode& inode = now.file.inode;
  WriteLog& log = *now.patches.log;
  const std::uint64_t end = compacted.file.inode.manifest->size;
  if (log.id != compacted.patches.log->id || inode.manifest->size < end) co_return Code::stale;
  if (inode.uploads.size() >= service_.options_.uploads_max) {
    std::shared_ptr<FileTask> running = service_.consolidate(directory_, name_, file_, payer);
    if (!running) co_return Code::busy;
    co_return Code::in_use;
  }
  CO_ASSIGN_OR_RETURN(const auto rest, co_await extents_behind(service_.edited_nodes_, *inode.manifest, end));
  std::vector<chunker::Extent> appended;
  for (const chunker::FileExtent& placed : rest) appended.push_back(placed.extent);
  ManifestChanges changes(service_.edited_nodes_, base);
  CO_RETURN_IF_ERROR(co_await changes.replace(base.size, base.size, std::move(appended)));
  std::vector<chunker::ManifestNode> nodes = changes.new_nodes();
  for (const chunker::ManifestNode& node : nodes) service_.edited_nodes_.keep(node.id, node.bytes);
  CO_RETURN_IF_ERROR(co_await run.add_nodes(std::move(nodes)));
  CO_RETURN_IF_ERROR(co_await run.finish());
  // Otherwise holes at the very end of what was compacted remain. Punching them again changes nothing.
  if (log == *compacted.patches.log) log.recent.clear();
  log.first = log.position_of(end);
  log.base = base.size;
  log.id = service_.env_.random().next();
  log.manifest = changes.manifest().etag;
  std::erase_if(log.blocks, [&log](const IndexBlock& block) { return block.position < log.first; });
  std::erase_if(log.recent, [&log](const LogEntry& entry) { return entry.position < log.first; });
  NewContent content{.manifest = changes.manifest(),
                     .patches = now.patches.encode(),
                     .upload = run.opened().upload,
                     .keeps_uploads = true};
  CO_ASSIGN_OR_RETURN(const Inode stored, co_await commit(inode, std::move(content)));
  service_.consolidate_early(directory_, name_, stored, payer);
  co_return Status();
}

Task<Status> FileService::Compaction::commit_with_rest(const Logged& compacted, const chunker::Manifest& base,
                                                       UploadRun& run) {
  FileMutexes::User user(service_.file_mutexes_, NameInDirectory(directory_, name_));
  for (unsigned tries = 0; tries < kCompactionCommits; ++tries) {
    CO_ASSIGN_OR_RETURN(Permit permit, co_await user.mutex().acquire(1));
    Status done = co_await try_commit(compacted, base, run);
    permit.release();
    // The file was changed through another member, or its uploads are being replaced.
    if (!done.is(Code::precondition_failed) && !done.is(Code::in_use)) co_return done;
    const Duration pause = done.is(Code::in_use) ? seconds(1) : kCompactionPause;
    CO_RETURN_IF_ERROR(co_await sleep_for(service_.env_, pause));
  }
  co_return Error(Code::busy, "the file is being changed all the time");
}

Task<Status> FileService::Compaction::compact() {
  Env& env = service_.env_;
  CO_ASSIGN_OR_RETURN(const RewritePermit permit, co_await begin_rewrite());
  CO_ASSIGN_OR_RETURN(const Logged compacted, co_await read_logged());
  const Id id = env.random().id();
  CO_ASSIGN_OR_RETURN(const OpenedUpload upload, co_await service_.open_own_upload(
                                                     directory_, name_, id, compacted.file.inode.tenant, kStepTimeout));
  LocalMetadataClient files(service_, Caller::root(), true);
  StoreOptions options;
  options.window_bytes = kCompactionWindow;
  UploadRun run(env, files, *service_.options_.holders, upload, options);
  Rewrite rewrite(service_, files, compacted.file, run);
  auto base = co_await rewrite.run();
  Status done;
  if (!base.ok()) done = base.error();
  if (done.ok()) done = co_await commit_with_rest(compacted, *base, run);
  co_await run.stop();
  // A committed upload stays. What cannot be aborted now is left to the garbage collector.
  if (!done.ok()) (void)(co_await service_.chunks_.abort_upload(upload.upload, kAbortTimeout)).ok();
  co_return done;
}

Task<Status> FileService::Compaction::work() {
  Status done = co_await wait_until_due();
  // The log is gone, or another member has compacted it.
  if (done.is(Code::stale)) co_return Status();
  if (done.ok()) done = co_await compact();
  if (done.ok() || done.is(Code::stale)) {
    // For the rest of the log, once this one has ended.
    service_.group_.spawn(service_.compact_later(directory_, name_, file_, payer));
    co_return Status();
  }
  if (done.is(Code::not_found) || done.is(Code::cancelled)) co_return done;
  service_.env_.log().info("files", "the write log of a file was not compacted", Field("inode", file_),
                           Field("why", done.error()));
  if (done.is(Code::no_space) || done.is(Code::damaged)) co_return done;
  co_return Error(Code::busy, "the write log of the file could not be compacted yet; try again");
}

Task<void> FileService::compact_later(Id directory, std::string name, Id file, LoopClient payer) {
  Status slept = co_await sleep_for(env_, kCompactionPause);
  if (slept.ok()) (void)compact(directory, std::move(name), file, payer);
}

std::shared_ptr<FileService::FileTask> FileService::compact(const Id& directory, std::string name, const Id& file,
                                                            const LoopClient& payer) {
  auto work = std::make_shared<Compaction>(*this, directory, std::move(name), file, payer);
  return FileTask::begin(std::move(work), compactions_, kCompactionsMax);
}

Task<void> FileService::compact_if_abandoned(Caller caller, std::string path, const OpenedFile& file,
                                             Duration timeout) {
  const Duration unchanged = env_.clock().wall_now().time_since_epoch() - Duration(file.inode.attributes.changed);
  if (unchanged < kLogAbandoned || !options_.holders || compactions_.contains(file.inode.id)) co_return;
  const auto log = Patches::log_in(*file.content);
  if (!log || log->empty()) co_return;
  auto at = co_await names_.resolve(caller, std::move(path), Permission::read, FollowSymlinks::yes, timeout);
  if (at.ok()) (void)compact(at->directory.id, std::move(at->name), file.inode.id, caller.payer());
}

}  // namespace vnetfs::node
