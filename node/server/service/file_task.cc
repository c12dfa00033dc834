#include "node/server/service/file_task.h"

#include <algorithm>

#include "base/deadline.h"

namespace vnetfs::node {

Task<Result<OpenedUpload>> FileService::open_own_upload(Id directory, std::string name, Id upload, TenantTag tenant,
                                                        Duration timeout) {
  OpenedUpload opened;
  CO_ASSIGN_OR_RETURN(opened.policy, co_await policy_in(names_.tree(), directory, timeout));
  opened.required = options_.required_for(opened.policy.replicas_min);
  Upload upload_record{.wanted = opened.policy.protection(), .required = opened.required};
  upload_record.tenant = opened.tenant = tenant;
  opened.upload.partition_key = names_.tree().upload_partition_key(directory, name);
  opened.upload.id = upload;
  CO_RETURN_IF_ERROR(co_await chunks_.open_upload_as(opened.upload, upload_record, timeout));
  co_return opened;
}

Task<Result<FileService::FileTask::RewritePermit>> FileService::FileTask::begin_rewrite() {
  RewritePermit permit;
  CO_ASSIGN_OR_RETURN(permit.of_party, co_await service_.rewrites_of_party_.acquire(payer.party));
  CO_ASSIGN_OR_RETURN(permit.of_all, co_await service_.rewrites_.acquire(1));
  LoopScheduler::note_transfer(service_.env_.loop());
  co_return std::move(permit);
}

Task<Result<OpenedFile>> FileService::FileTask::read() {
  Tree& tree = service_.names_.tree();
  while (true) {
    OpenedFile file;
    CO_ASSIGN_OR_RETURN(file.inode, co_await tree.lookup(directory_, name_, kStepTimeout, std::nullopt, file_));
    if (file.inode.id != file_) co_return Code::not_found;
    if (!file.inode.patched) co_return file;
    auto patches = co_await tree.read_small(directory_, name_, kStepTimeout, std::nullopt, file_);
    if (patches.ok() && patches->inode.id == file_)
      co_return OpenedFile{std::move(patches->inode), std::move(patches->bytes)};
    // Look again if the patches were written to chunks meanwhile.
    if (patches.ok()) co_return Code::not_found;
    if (!patches.is(Code::stale)) co_return patches.error();
  }
}

Task<Result<Inode>> FileService::FileTask::commit(const Inode& before, NewContent content) {
  content.size = before.size;
  content.etag = before.etag;
  content.replaces = before.manifest->etag;
  content.same = true;
  Change change;
  change.timeout = kStepTimeout;
  change.only_if.inode = file_;
  change.only_if.version = before.version;
  change.only_if.etag = before.etag;
  service_.env_.random().fill(change.operation.emplace());
  ChangeTarget at = ChangeTarget::of_member(directory_, name_);
  auto stored = co_await service_.names_.tree().put(std::move(at), content, Attributes(), std::move(change));
  if (stored.ok()) service_.follow(*content.upload);
  co_return stored;
}

Task<void> FileService::FileTask::run(std::shared_ptr<FileTask> self, FileTasks& running) {
  const LoopCharge charge(self->service_.env_.loop(), self->payer);
  Status done = co_await self->work();
  running.erase(self->file_);
  self->result_ = std::move(done);
  self->ended_.notify_all();
}

Task<Status> FileService::FileTask::wait() {
  while (!result_) {
    bool woken = co_await ended_.wait();
    if (!woken) co_return Code::cancelled;
  }
  co_return *result_;
}

Task<Status> FileService::FileTask::wait(Duration timeout) {
  auto ended = co_await with_timeout<void>(service_.env_, timeout, wait());
  if (ended.is(Code::timed_out))
    co_return Error(Code::busy, "the file has had many changes, and its chunks are being reorganized; try again");
  co_return ended;
}

std::shared_ptr<FileService::FileTask> FileService::FileTask::begin(std::shared_ptr<FileTask> work, FileTasks& running,
                                                                    std::size_t max) {
  auto begun = running.find(work->file_);
  if (begun != running.end()) return begun->second;
  const auto of_party = std::ranges::count_if(
      running, [&work](const auto& other) { return other.second->payer.party == work->payer.party; });
  TaskGroup& group = work->service_.group_;
  if (running.size() + static_cast<std::size_t>(of_party) >= max || group.cancelled()) return nullptr;
  running.emplace(work->file_, work);
  group.spawn(run(work, running));
  return work;
}

}  // namespace vnetfs::node
