// Puts what the write log of a file contains into its place. Changes go on meanwhile: those that were appended to the
// log since the compaction began remain in it.
#include <algorithm>

#include "base/log.h"
#include "base/metrics.h"
#include "node/client/transfer/file_reader.h"
#include "node/client/transfer/manifest_changes.h"
#include "node/client/transfer/storer.h"
#include "node/model/schema/patches.h"
#include "node/server/service/file_task.h"
#include "node/server/service/local_metadata_client.h"
#include "node/server/service/manifest_rewrite.h"

namespace vnetfs::node {

namespace {

// A compaction writes at most the whole file. So it is due when the log has this share of it, or all of it if snapshots
// keep the replaced chunks.
constexpr std::uint64_t kLogShareDue = 3;
// So many bytes of holes, or this share of the file, are freed at once.
constexpr std::uint64_t kPunchedDue = 16 * kMiB, kPunchedShareDue = 16;
// A full log exceeds twice the file by this.
constexpr std::uint64_t kLogSlack = 16 * kMiB;
constexpr std::size_t kCompactionWindow = 24 * kMiB;
constexpr std::size_t kCompactionsMax = 1024;  // files that wait for it
constexpr unsigned kCompactionCommits = 100;
constexpr Duration kCompactionPause = milliseconds(20);

std::uint64_t logged_bytes(const WriteLog& log, const Inode& inode) { return inode.manifest->size - log.base; }

// Without holes.
std::uint64_t placed_bytes(const WriteLog& log, const Inode& inode) {
  return log.base - std::min(log.base, inode.manifest->holes);
}

bool log_is_due(const WriteLog& log, const Inode& inode, std::uint64_t share) {
  const std::uint64_t placed = placed_bytes(log, inode);
  std::uint64_t punched = 0;
  for (const LogEntry& entry : log.recent) punched += entry.hole ? entry.length : 0;
  return log.entries() >= kLogEntriesMax / 2 || logged_bytes(log, inode) >= placed / share ||
         punched >= std::min(kPunchedDue, placed / kPunchedShareDue + 1);
}

}  // namespace

bool log_is_full(const WriteLog& log, const Inode& inode) {
  return log.entries() >= kLogEntriesMax || logged_bytes(log, inode) >= 2 * placed_bytes(log, inode) + kLogSlack;
}

bool log_may_be_due(const WriteLog& log, const Inode& inode) { return log_is_due(log, inode, kLogShareDue); }

class FileService::Compaction final : public FileTask {
 public:
  using FileTask::FileTask;

 private:
  // A state of a file whose log is not empty.
  struct Logged {
    OpenedFile file;
    Patches patches;
  };

  Task<Status> work() override;
  // `stale` when the file has no such log.
  Task<Result<Logged>> read_logged();
  // Whether the directory of the file, or one above it, has any.
  Task<Result<bool>> has_snapshots();
  // `stale` if it is not due.
  Task<Status> compact();
  // `base` has the content of `compacted`. Commits it with the rest of the present log.
  Task<Status> commit_with_rest(const Logged& compacted, const chunker::Manifest& base, UploadRun& run);
  Task<Status> try_commit(const Logged& compacted, const chunker::Manifest& base, UploadRun& run);
};

Task<Result<FileService::Compaction::Logged>> FileService::Compaction::read_logged() {
  Logged logged;
  CO_ASSIGN_OR_RETURN(logged.file, co_await read());
  if (!logged.file.inode.patched) co_return Code::stale;
  CO_ASSIGN_OR_RETURN(logged.patches, Patches::decode(*logged.file.content));
  if (!logged.patches.has_logged()) co_return Code::stale;
  co_return logged;
}

Task<Result<bool>> FileService::Compaction::has_snapshots() {
  Tree& tree = service_.names_.tree();
  CO_ASSIGN_OR_RETURN(const auto above,
                      co_await tree.ancestors().ids_of(directory_, Ancestors::Source::cache, kStepTimeout));
  const dht::ScanLimits one{.records = 1};
  for (const Id& directory : above) {
    CO_ASSIGN_OR_RETURN(const dht::Page page,
                        co_await tree.records().scan(directory, begin_of(RecordKind::snapshot),
                                                     end_of(RecordKind::snapshot), one, kStepTimeout));
    if (!page.records.empty()) co_return true;
  }
  co_return false;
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
  co_return co_await commit(inode, std::move(content));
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
  CO_ASSIGN_OR_RETURN(Logged compacted, co_await read_logged());
  CO_ASSIGN_OR_RETURN(const bool shared, co_await has_snapshots());
  if (!urgent() && !log_is_due(*compacted.patches.log, compacted.file.inode, shared ? 1 : kLogShareDue))
    co_return Code::stale;
  CO_ASSIGN_OR_RETURN(const RewritePermit permit, co_await begin_rewrite());
  CO_ASSIGN_OR_RETURN(compacted, co_await read_logged());
  const Id id = env.random().id();
  CO_ASSIGN_OR_RETURN(const OpenedUpload upload, co_await service_.open_own_upload(
                                                     directory_, name_, id, compacted.file.inode.tenant, kStepTimeout));
  LocalMetadataClient files(service_, Caller::root(), true);
  StoreOptions options;
  options.window_bytes = kCompactionWindow;
  UploadRun run(env, files, *service_.options_.holders, upload, options);
  FileReader reader(env, files, *service_.options_.holders, compacted.file);
  ManifestRewrite rewrite(env, service_.edited_nodes_, reader, run, shared);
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
  const Status done = co_await compact();
  Metrics& metrics = service_.env_.metrics();
  if (done.ok()) metrics.counter("vortex_file_compactions_total", "Write logs of files that were compacted").add();
  // The log is not due, or another member has compacted it.
  if (done.ok() || done.is(Code::stale)) co_return Status();
  if (done.is(Code::not_found) || done.is(Code::cancelled)) co_return done;
  metrics.counter("vortex_file_compactions_failed_total", "Write logs of files that could not be compacted").add();
  service_.env_.log().info("files", "the write log of a file was not compacted", Field("inode", file_),
                           Field("why", done.error()));
  if (done.is(Code::no_space) || done.is(Code::damaged)) co_return done;
  co_return Error(Code::busy, "the write log of the file could not be compacted yet; try again");
}

std::shared_ptr<FileService::FileTask> FileService::compact(const Id& directory, std::string name, const Id& file,
                                                            const LoopClient& payer) {
  auto work = std::make_shared<Compaction>(*this, directory, std::move(name), file, payer);
  return FileTask::begin(std::move(work), compactions_, kCompactionsMax);
}

}  // namespace vnetfs::node
