// References the chunks of a file once more, for the version that keeps its content while the file is changed in place.
// This visits all its chunks, which may take longer than a request.
#include "node/client/transfer/storer.h"
#include "node/model/schema/manifest_walk.h"
#include "node/server/service/file_task.h"

namespace vnetfs::node {

class FileService::VersionCopy final : public FileTask {
 public:
  VersionCopy(FileService& service, const ChangeTarget& at, Inode file)
      : FileTask(service, at.directory.id, at.name, file.id, at.caller.payer()), inode_(std::move(file)) {}

 private:
  Task<Status> work() override;

  const Inode inode_;
};

Task<Status> FileService::VersionCopy::work() {
  const Id id = service_.env_.random().id();
  CO_ASSIGN_OR_RETURN(OpenedUpload upload,
                      co_await service_.open_own_upload(directory_, name_, id, inode_.tenant, kStepTimeout));
  CO_RETURN_IF_ERROR(co_await service_.adapt_to_file(upload.policy, inode_, inode_.tenant, kStepTimeout));
  CopySource source;
  source.inode = inode_;
  const auto referred = co_await service_.upload_copied(upload, source, kStepTimeout);
  if (referred.ok()) {
    service_.referred_.put(std::pair(file_, inode_.manifest->etag), upload.upload);
    co_return Status();
  }
  (void)(co_await service_.chunks_.abort_upload(upload.upload, kAbortTimeout)).ok();
  if (!referred.is(Code::stale)) co_return referred.error();
  const auto now = co_await read();
  if (now.ok() && now->inode.manifest == inode_.manifest)
    co_return Error(Code::damaged, "chunks of the file are missing");
  co_return Code::stale;
}

Task<Result<UploadKey>> FileService::refer_for_version(ChangeTarget at, Inode file, Duration timeout) {
  const auto content = std::pair(file.id, file.manifest->etag);
  if (!referred_.contains(content)) {
    const auto task =
        FileTask::begin(std::make_shared<VersionCopy>(*this, at, std::move(file)), version_copies_, kVersionCopiesMax);
    Status done = Code::busy;
    if (task) done = co_await task->wait(timeout);
    if (done.is(Code::busy)) co_return Error(Code::busy, "the file is being kept as a version; try again");
    CO_RETURN_IF_ERROR(done);
  }
  const UploadKey* found = referred_.find(content);
  if (found == nullptr) co_return Code::stale;
  const UploadKey upload = *found;
  referred_.erase(content);
  co_return upload;
}

}  // namespace vnetfs::node
