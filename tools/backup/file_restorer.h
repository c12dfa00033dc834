// Creates single files of a backup in a cluster: everything but directories.
#pragma once

#include <string>
#include <vector>

#include "base/semaphore.h"
#include "tools/backup/restore.h"

namespace vnetfs::backup {

struct FileToRestore {
  std::string path;  // in the cluster
  Entry entry;
  std::string same_as;     // if set, the file gets another name for this one
  bool may_exist = false;  // its directory is older than this command
};

// Calls may overlap. A file that cannot be restored is added to the problems; only a failure of the cluster is an
// error.
class FileRestorer {
 public:
  // The arguments must outlive it.
  FileRestorer(remote::Remote& to, const Repository& repository, Existing existing, remote::Progress& progress,
               Restored& restored);

  Task<Status> restore(FileToRestore file);
  // Stores small files that do not exist yet with a single request.
  Task<Status> restore_small(std::vector<FileToRestore> files);
  // The result of the command if this file or directory has failed.
  Status failed(const std::string& path, const Error& error);

 private:
  // A store keeps up to about kStoreBytes of its file in memory.
  static constexpr std::size_t kStoreBytes = 96 * kMiB, kMemory = 3 * kStoreBytes;
  // More would only queue at the nodes.
  static constexpr std::size_t kRequestsAtOnce = 8;

  // Fail with `exists` instead of replacing a file.
  Task<Status> make(const FileToRestore& file, std::string path);
  Task<Status> store(const Entry& entry, std::string path);
  // `replicas`: 0 for those of the directory.
  Task<Status> store_with(const Entry& entry, std::string path, std::uint8_t replicas);
  Task<Status> replace(const FileToRestore& file);
  Status finished(const FileToRestore& file, const Status& status);

  remote::Remote& to_;
  const Repository& repository_;
  const Existing existing_;
  remote::Progress& progress_;
  Restored& restored_;
  Semaphore memory_, requests_;
  Instant moved_{};  // when a small file was stored last
};

}  // namespace vnetfs::backup
