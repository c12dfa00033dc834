#include "node/server/service/file_task.h"

#include <algorithm>

#include "base/deadline.h"
#include "base/yield.h"
#include "node/model/schema/edit_records.h"

namespace vnetfs::node {

namespace {
// Readers begin what a file needs if the member that has changed it did not do that in this time.
constexpr Duration kFileAbandoned = std::chrono::minutes(5);
}  // namespace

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

Task<Status> FileService::FileTask::commit(const Inode& before, NewContent content) {
  content.size = before.size;
  content.etag = before.etag;
  content.replaces = before.manifest->etag;
  content.edits = before.edits;
  content.same = true;
  Change change;
  change.timeout = kStepTimeout;
  change.only_if.inode = file_;
  change.only_if.version = before.version;
  change.only_if.etag = before.etag;
  service_.env_.random().fill(change.operation.emplace());
  ChangeTarget at = ChangeTarget::of_member(directory_, name_);
  auto stored = co_await service_.names_.tree().put(std::move(at), content, Attributes(), std::move(change));
  CO_RETURN_IF_ERROR(stored);
  service_.follow(*content.upload);
  committed_ = SmallFile{std::move(*stored), std::move(content.patches)};
  co_return Status();
}

Task<void> FileService::FileTask::run(std::shared_ptr<FileTask> self, FileTasks& running) {
  const LoopCharge charge(self->service_.env_.loop(), self->payer);
  // The caller of begin() may hurry it.
  co_await yield(self->service_.env_.loop());
  Status done = co_await self->work();
  running.erase(self->file_);
  self->result_ = std::move(done);
  if (const auto& file = self->committed_)
    begin_due(self->service_, self->directory_, self->name_, file->inode, file->bytes, self->payer);
  self->ended_.notify_all();
}

void FileService::FileTask::hurry() {
  urgent_ = true;
  hurried_.notify_all();
}

Task<Status> FileService::FileTask::pause(Duration time) {
  if (urgent_) co_return Status();
  const auto woken = co_await with_timeout<void>(service_.env_, time, hurried_.notified());
  co_return woken.is(Code::cancelled) ? Status(Code::cancelled) : Status();
}

Task<Status> FileService::FileTask::wait() {
  while (!result_) {
    bool woken = co_await ended_.wait();
    if (!woken) co_return Code::cancelled;
  }
  co_return *result_;
}

Task<Status> FileService::FileTask::wait(Duration timeout) {
  hurry();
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

void FileService::FileTask::begin_due(FileService& service, const Id& directory, const std::string& name,
                                      const Inode& file, ByteView content, const LoopClient& payer) {
  if (!service.options_.holders || !file.manifest) return;
  if (file.uploads.size() >= service.options_.uploads_max * 3 / 4)
    (void)service.consolidate(directory, name, file.id, payer);
  const bool at_once = kEditsFoldedAtOnce.reached_by(file) || (file.edits && service.env_.buggify("edit: fold early"));
  if (at_once || kEditsFoldedSoon.reached_by(file))
    if (const auto task = service.fold(directory, name, file.id, payer); task && at_once) task->hurry();
  const std::optional<WriteLog> log = Patches::log_in(content);
  if (!log || log->empty()) return;
  const bool early = service.env_.buggify("compaction: begin early");
  if (early || log_may_be_due(*log, file))
    if (const auto task = service.compact(directory, name, file.id, payer); task && early) task->hurry();
}

std::optional<std::shared_ptr<FileService::FileTask>> FileService::FileTask::begin_awaited(
    FileService& service, const Id& directory, const std::string& name, const Inode& file,
    const std::optional<WriteLog>& log, const LoopClient& payer) {
  if (file.manifest && file.uploads.size() >= service.options_.uploads_max)
    return service.consolidate(directory, name, file.id, payer);
  if (log && !log->empty() && log_is_full(*log, file)) return service.compact(directory, name, file.id, payer);
  return std::nullopt;
}

Task<void> FileService::maintain_for_reader(Caller caller, std::string path, const OpenedFile& file, bool scattered,
                                            Duration timeout) {
  if (!file.inode.patched || !options_.holders) co_return;
  const Duration unchanged = env_.clock().wall_now().time_since_epoch() - Duration(file.inode.attributes.changed);
  const ByteView content = file.content && unchanged >= kFileAbandoned ? ByteView(*file.content) : ByteView();
  const std::optional<WriteLog> log = Patches::log_in(content);
  const bool due =
      (log && !log->empty() && log_may_be_due(*log, file.inode)) || kEditsFoldedSoon.reached_by(file.inode);
  if (!scattered && (content.empty() || !due)) co_return;
  const auto at = co_await names_.resolve(caller, std::move(path), Permission::read, FollowSymlinks::yes, timeout);
  if (!at.ok()) co_return;
  FileTask::begin_due(*this, at->directory.id, at->name, file.inode, content, caller.payer());
  if (!scattered) co_return;
  if (const auto task = compact(at->directory.id, at->name, file.inode.id, caller.payer())) task->hurry();
}

}  // namespace vnetfs::node
