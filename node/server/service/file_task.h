// Work on a file that leaves its content as it is. It is not limited by the timeout of a request.
#pragma once

#include "base/event.h"
#include "node/server/service/file_service.h"

namespace vnetfs::node {

struct WriteLog;

// How much of its limits a write log uses, in percent. Changes wait for a compaction from 100 on.
std::uint64_t log_fill(const WriteLog& log, const Inode& inode);

class FileService::FileTask {
 public:
  static constexpr Duration kStepTimeout = seconds(30);

  // `name`: where the file was found in the directory.
  FileTask(FileService& service, const Id& directory, std::string name, const Id& file, LoopClient charged)
      : payer(std::move(charged)),
        service_(service),
        directory_(directory),
        name_(std::move(name)),
        file_(file),
        ended_(service.env_.loop()) {}
  virtual ~FileTask() = default;

  // Runs the work, which is in `running` until it has ended, unless the file has such work already. Returns the work
  // that runs. Null if that of `max` files does, or if the payer's party has as many as are left for others.
  static std::shared_ptr<FileTask> begin(std::shared_ptr<FileTask> work, FileTasks& running, std::size_t max);
  // Returns the result of the work, or `busy` if that takes longer. `not_found` when the file has another name now.
  Task<Status> wait(Duration timeout);

  const LoopClient payer;  // whose changes have made it necessary

 protected:
  struct RewritePermit {
    KeyedSemaphore::Permit of_party;
    Permit of_all;
  };

  virtual Task<Status> work() = 0;
  // Whether a change waits for the work.
  bool awaited() const { return ended_.waiting() > 0; }
  // Waits until the work may read and store the content of the file.
  Task<Result<RewritePermit>> begin_rewrite();
  Task<Result<OpenedFile>> read();
  // Commits the content in place of that of the file as it was read, without a new version.
  Task<Result<Inode>> commit(const Inode& before, NewContent content);

  FileService& service_;
  const Id directory_;
  const std::string name_;
  const Id file_;

 private:
  static Task<void> run(std::shared_ptr<FileTask> self, FileTasks& running);
  Task<Status> wait();

  std::optional<Status> result_;
  Event ended_;
};

}  // namespace vnetfs::node
