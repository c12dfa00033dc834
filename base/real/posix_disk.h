// Files of the operating system.
#pragma once

#include "base/disk.h"
#include "base/loop.h"
#include "base/real/workers.h"

namespace vnetfs {

// Reads from the page cache run on the loop thread; operations that may block run on worker threads. On file systems in
// memory, small reads and writes run on the loop thread too. Measurements are in base/README.md.
class PosixDisk final : public Disk {
 public:
  PosixDisk(Loop& loop, std::size_t threads) : loop_(loop), workers_(loop, threads) {}

  Task<Result<std::unique_ptr<File>>> open(std::string path, OpenOptions options) override;
  Task<Status> rename(std::string from, std::string to) override;
  Task<Status> remove(std::string path) override;
  Task<Status> make_directories(std::string path) override;
  Task<Status> sync_directory(std::string path) override;
  Task<Result<std::vector<DirectoryEntry>>> list(std::string path) override;
  Task<Result<DiskSpace>> space(std::string path) override;
  Task<Result<DiskHardware>> hardware(std::string path) override;
  Task<Result<std::unique_ptr<FileLock>>> lock(std::string path) override;

 private:
  friend class PosixFile;
  struct LockedDirectory;
  // Runs the call on a worker thread, unless the path is in a locked directory that another one has replaced: after a
  // disk was unmounted or exchanged, its owner must not touch what is there now.
  template <class Call>
  Task<std::invoke_result_t<Call&>> run_at(const std::string& path, Call call);
  // Counts an operation that runs on the loop thread. True if the caller must yield before it.
  bool must_yield(std::size_t bytes);

  Loop& loop_;
  Workers workers_;
  std::vector<std::weak_ptr<const LockedDirectory>> locked_;  // owned by their locks
  std::size_t inline_calls_ = 0, inline_bytes_ = 0;
};

}  // namespace vnetfs
