// Work on a file that leaves its content as it is. It is not limited by the timeout of a request.
#pragma once

#include "base/event.h"
#include "node/model/schema/write_log.h"
#include "node/server/service/file_service.h"

namespace vnetfs::node {

// Changes in chunks wait for a compaction then.
bool log_is_full(const WriteLog& log, const Inode& inode);
// True if a compaction would pay, unless snapshots keep what it replaces.
bool log_may_be_due(const WriteLog& log, const Inode& inode);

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
        ended_(service.env_.loop()),
        hurried_(service.env_.loop()) {}
  virtual ~FileTask() = default;

  // Runs the work, which is in `running` until it has ended, unless the file has such work already. Returns the work
  // that runs. Null if that of `max` files does, or if the payer's party has as many as are left for others.
  static std::shared_ptr<FileTask> begin(std::shared_ptr<FileTask> work, FileTasks& running, std::size_t max);
  // Begins the consolidation, folding and compaction that the file may need. `content`: its content record, or empty if
  // that has not changed.
  static void begin_due(FileService& service, const Id& directory, const std::string& name, const Inode& file,
                        ByteView content, const LoopClient& payer);
  // Begins the work that a change in chunks has to wait for, if there is any. Null as for begin().
  static std::optional<std::shared_ptr<FileTask>> begin_awaited(FileService& service, const Id& directory,
                                                                const std::string& name, const Inode& file,
                                                                const std::optional<WriteLog>& log,
                                                                const LoopClient& payer);
  // Returns the result of the work, or `busy` if that takes longer. `not_found` when the file has another name now.
  Task<Status> wait(Duration timeout);
  // Has the work done at once, whether it is due or not. So does waiting for it.
  void hurry();
  bool urgent() const { return urgent_; }

  const LoopClient payer;  // whose changes have made it necessary

 protected:
  struct RewritePermit {
    KeyedSemaphore::Permit of_party;
    Permit of_all;
  };

  virtual Task<Status> work() = 0;
  // Ends early when the work gets urgent.
  Task<Status> pause(Duration time);
  // Waits until the work may read and store the content of the file.
  Task<Result<RewritePermit>> begin_rewrite();
  // With its content record, but without its edit records.
  Task<Result<OpenedFile>> read();
  // Commits the content in place of that of the file as it was read, without a new version. Its edits stay.
  Task<Status> commit(const Inode& before, NewContent content);

  FileService& service_;
  const Id directory_;
  const std::string name_;
  const Id file_;

 private:
  static Task<void> run(std::shared_ptr<FileTask> self, FileTasks& running);
  Task<Status> wait();

  std::optional<Status> result_;
  Event ended_, hurried_;
  bool urgent_ = false;
  std::optional<SmallFile> committed_;
};

}  // namespace vnetfs::node
