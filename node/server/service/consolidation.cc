// Replaces the uploads that refer to the chunks of a file by a single one: changes of a file in chunks add uploads to
// its inode, unless they continue a series, and their number is limited. This visits all chunks of the file.
#include <set>

#include "node/client/transfer/storer.h"
#include "node/server/service/file_task.h"

namespace vnetfs::node {

namespace {

// Files at a time.
constexpr std::size_t kConsolidationsMax = 64;
// After an error, or a change of the file.
constexpr unsigned kTriesMax = 100;
constexpr Duration kTryAgain = milliseconds(100);

}  // namespace

class FileService::Consolidation final : public FileTask {
 public:
  using FileTask::FileTask;

 private:
  Task<Status> work() override;
  Task<Status> consolidate(const OpenedUpload& upload);
  // Adds a reference of the upload to each chunk that has none.
  Task<Status> refer(chunker::Manifest manifest, const OpenedUpload& upload);
  Task<Status> commit_under(OpenedFile file, UploadKey upload);

  std::set<ChunkId> referred_;  // nodes of an earlier manifest, below which the upload refers to everything
  Instant renewed_{};
};

Task<Status> FileService::Consolidation::refer(chunker::Manifest manifest, const OpenedUpload& upload) {
  ManifestWalk walk(service_.env_, service_.edited_nodes_,
                    [&](ChunkId chunk) { return service_.refer_to_copied(chunk, upload, renewed_, kStepTimeout); });
  walk.skip(referred_);
  CO_RETURN_IF_ERROR(co_await walk.run(manifest));
  if (walk.missing() > 0) co_return Code::not_found;
  CO_ASSIGN_OR_RETURN(referred_, co_await nodes_of(service_.edited_nodes_, std::move(manifest)));
  co_return Status();
}

Task<Status> FileService::Consolidation::commit_under(OpenedFile file, UploadKey upload) {
  NewContent content{.manifest = file.inode.manifest};
  if (file.inode.patched) content.patches = std::move(*file.content);
  content.upload = upload;
  CO_RETURN_IF_ERROR(co_await commit(file.inode, std::move(content)));
  co_return Status();
}

Task<Status> FileService::Consolidation::consolidate(const OpenedUpload& upload) {
  FileMutexes::User user(service_.file_mutexes_, NameInDirectory(directory_, name_));
  std::optional<Permit> lock;
  std::optional<std::uint64_t> unreadable;  // the version whose chunks were not found
  Status done;
  for (unsigned tries = 0; tries < kTriesMax; ++tries) {
    auto file = co_await read();
    if (file.is(Code::not_found)) co_return file.error();
    if (file.ok() && !file->inode.manifest) co_return Status();
    done = file.ok() ? Status() : Status(file.error());
    const std::uint64_t version = file.ok() ? file->inode.version : 0;
    OpenedUpload own = upload;
    if (done.ok()) done = co_await service_.adapt_to_file(own.policy, file->inode, file->inode.tenant, kStepTimeout);
    if (done.ok()) done = co_await refer(*file->inode.manifest, own);
    const bool referred = done.ok();
    if (done.ok()) done = co_await commit_under(std::move(*file), upload.upload);
    if (done.ok() || done.is(Code::cancelled) || done.is(Code::expired)) break;
    if (!referred && done.is(Code::not_found)) {
      // The content was replaced, and its chunks are gone already. If it was not, they are missing.
      if (unreadable == version) co_return Error(Code::damaged, "chunks of the file are missing");
      unreadable = version;
    }
    // The file has changed. Only the difference remains to be referred to: other changes wait for that.
    if (referred && !lock) {
      CO_ASSIGN_OR_RETURN(lock, co_await user.mutex().acquire(1));
      continue;
    }
    lock.reset();
    CO_RETURN_IF_ERROR(co_await sleep_for(service_.env_, kTryAgain));
  }
  if (done.is(Code::expired)) co_return Error(Code::busy, "the upload has expired; try again");
  // Clients that wait for this have not set these conditions.
  const bool changed = done.is(Code::precondition_failed) || done.is(Code::not_found) || done.is(Code::stale);
  if (changed) co_return Error(Code::busy, "the file is being changed all the time");
  co_return done;
}

Task<Status> FileService::Consolidation::work() {
  CO_ASSIGN_OR_RETURN(const OpenedFile file, co_await read());
  const Id id = service_.env_.random().id();
  CO_ASSIGN_OR_RETURN(OpenedUpload upload,
                      co_await service_.open_own_upload(directory_, name_, id, file.inode.tenant, kStepTimeout));
  renewed_ = service_.env_.now();
  Status done = co_await consolidate(upload);
  // A committed upload stays. What cannot be aborted now is left to the garbage collector.
  (void)(co_await service_.chunks_.abort_upload(upload.upload, kAbortTimeout)).ok();
  co_return done;
}

std::shared_ptr<FileService::FileTask> FileService::consolidate(const Id& directory, std::string name, const Id& file,
                                                                const LoopClient& payer) {
  auto work = std::make_shared<Consolidation>(*this, directory, std::move(name), file, payer);
  return FileTask::begin(std::move(work), consolidations_, kConsolidationsMax);
}

}  // namespace vnetfs::node
