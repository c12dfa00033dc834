// Passes the calls of a node's stores to its disk, and tells whether they only stream large values from it. A probe
// would then take a few percent of a hard disk for its seeks, and find nothing that concerns a client.
#pragma once

#include <set>

#include "base/env.h"

namespace vnetfs::node {

class WatchedDisk final : public Disk {
 public:
  // Passes the calls to the disk of `env`. It must outlive the files that it opens.
  explicit WatchedDisk(Env& env) : env_(env) {}

  // Whether large reads are completing at the pace of a sound disk, and there has been no other access after `since`.
  bool only_streams(Instant since) const;

  Task<Result<std::unique_ptr<File>>> open(std::string path, OpenOptions options) override;
  Task<Status> rename(std::string from, std::string to) override;
  Task<Status> remove(std::string path) override;
  Task<Status> make_directories(std::string path) override;
  Task<Status> sync_directory(std::string path) override;
  Task<Result<std::vector<DirectoryEntry>>> list(std::string path) override;
  Task<Result<DiskSpace>> space(std::string path) override { return env_.disk().space(std::move(path)); }
  Task<Result<DiskHardware>> hardware(std::string path) override { return env_.disk().hardware(std::move(path)); }
  Task<Result<std::unique_ptr<FileLock>>> lock(std::string path) override { return env_.disk().lock(std::move(path)); }

 private:
  class WatchedFile;

  Task<Result<std::size_t>> read_large(File& file, std::uint64_t offset, MutableBytes into);
  template <class T>
  Task<T> other(Task<T> access);

  Env& env_;
  std::multiset<Instant> reads_;  // when the large reads in progress began
  Instant progressed_{};          // when the latest of them ended, or the first began
  Instant interrupted_{};         // by the end of another access, or of a large read that failed or came late
  std::size_t others_ = 0;        // other accesses in progress
};

}  // namespace vnetfs::node
