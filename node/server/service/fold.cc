// Stores the edit records of a file in chunks. Changes go on meanwhile: their records stay.
#include "base/log.h"
#include "base/metrics.h"
#include "node/server/service/file_edit.h"
#include "node/server/service/file_task.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kFoldsMax = 4096;  // files that wait for it
constexpr Duration kFoldedAfter = seconds(5);
// After a failure, the next change would begin another attempt at once.
constexpr Duration kFoldPause = milliseconds(500);
constexpr unsigned kFoldTries = 20;

// The file without the edits of an earlier state, which were its first ones.
Inode without_edits(Inode file, const EditRecords& folded) {
  EditRecords& edits = *file.edits;
  CHECK(edits.first == folded.first && edits.end >= folded.end);
  edits.first = folded.end;
  edits.bytes -= folded.bytes;
  edits.ranges -= folded.ranges;
  if (edits.first == edits.end) file.edits.reset();
  return file;
}

}  // namespace

class FileService::Fold final : public FileTask {
 public:
  using FileTask::FileTask;

 private:
  Task<Status> work() override;
  // These fail with `stale` if they should be repeated.
  Task<Status> attempt();
  Task<Status> fold(const OpenedFile& file);
  Task<Status> commit_with_rest(const OpenedFile& folded, NewContent content);
};

Task<Status> FileService::Fold::commit_with_rest(const OpenedFile& folded, NewContent content) {
  FileMutexes::User user(service_.file_mutexes_, NameInDirectory(directory_, name_));
  for (unsigned tries = 0; tries < kFoldTries; ++tries) {
    CO_ASSIGN_OR_RETURN(const Permit permit, co_await user.mutex().acquire(1));
    CO_ASSIGN_OR_RETURN(OpenedFile now, co_await read());
    const Inode &before = folded.inode, &inode = now.inode;
    const bool only_edited = inode.edits && inode.edits->first == before.edits->first &&
                             inode.edits->end >= before.edits->end && inode.manifest == before.manifest &&
                             inode.uploads == before.uploads && now.content == folded.content;
    if (!only_edited) co_return Code::stale;
    const Inode rest = without_edits(std::move(now.inode), *before.edits);
    const Status done = co_await commit(rest, content);
    // Otherwise the file was changed through another member.
    if (!done.is(Code::precondition_failed)) co_return done;
  }
  co_return Code::stale;
}

Task<Status> FileService::Fold::fold(const OpenedFile& file) {
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await service_.folding_.acquire(1));
  OpenedFile edited = file;
  CO_RETURN_IF_ERROR(co_await add_edits(service_.names_.tree().records(), file.inode, *edited.content, kStepTimeout));
  Change change;
  change.timeout = kStepTimeout;
  Edit edit(service_, Caller::root(), std::string(), EditRequest(), std::move(change));
  ChangeTarget at = ChangeTarget::of_member(directory_, name_);
  auto content = co_await edit.fold(std::move(at), std::move(edited));
  Status done = content.ok() ? Status() : Status(content.error());
  if (done.ok()) done = co_await commit_with_rest(file, std::move(*content));
  co_await edit.stop(done.ok());
  Metrics& metrics = service_.env_.metrics();
  if (done.ok())
    metrics.counter("vortex_file_folds_total", "Times that the edits of a file were stored in chunks").add();
  // Chunks are gone since the file was read, or the file itself. The next attempt tells.
  co_return done.is(Code::not_found) ? Status(Code::stale) : done;
}

Task<Status> FileService::Fold::attempt() {
  CO_ASSIGN_OR_RETURN(const OpenedFile file, co_await read());
  if (!file.inode.edits || !(urgent() || kEditsFoldedSoon.reached_by(file.inode))) co_return Status();
  const auto awaited = begin_awaited(service_, directory_, name_, file.inode, Patches::log_in(*file.content), payer);
  if (!awaited) co_return co_await fold(file);
  if (!*awaited) co_return Code::busy;
  CO_RETURN_IF_ERROR(co_await (*awaited)->wait(kStepTimeout));
  co_return Code::stale;
}

Task<Status> FileService::Fold::work() {
  CO_RETURN_IF_ERROR(co_await pause(kFoldedAfter));
  Status done = Code::stale;
  for (unsigned tries = 0; tries < kFoldTries && done.is(Code::stale); ++tries) done = co_await attempt();
  if (done.ok() || done.is(Code::not_found) || done.is(Code::cancelled)) co_return done;
  Metrics& metrics = service_.env_.metrics();
  metrics.counter("vortex_file_folds_failed_total", "Times that the edits of a file could not be stored in chunks")
      .add();
  service_.env_.log().info("files", "the recent changes of a file were not stored in chunks", Field("inode", file_),
                           Field("why", done.error()));
  CO_RETURN_IF_ERROR(co_await sleep_for(service_.env_, kFoldPause));
  if (done.is(Code::no_space) || done.is(Code::damaged) || done.is(Code::too_few_nodes)) co_return done;
  co_return Error(Code::busy, "the recent changes of the file could not be stored in chunks yet; try again");
}

std::shared_ptr<FileService::FileTask> FileService::fold(const Id& directory, std::string name, const Id& file,
                                                         const LoopClient& payer) {
  if (!options_.holders) return nullptr;
  return FileTask::begin(std::make_shared<Fold>(*this, directory, std::move(name), file, payer), folds_, kFoldsMax);
}

}  // namespace vnetfs::node
