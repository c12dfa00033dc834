// Adds a backup of a directory tree of a cluster to a backup directory.
#pragma once

#include <string>

#include "tools/backup/problems.h"
#include "tools/backup/repository.h"
#include "tools/remote/progress.h"
#include "tools/remote/remote.h"

namespace vnetfs::backup {

struct CreateOptions {
  std::string read_at;     // the directory, or its snapshot
  std::uint64_t rate = 0;  // bytes per second; 0: no limit
  bool full = false;       // list the whole tree, even if the change feed tells what differs from the previous backup
};

struct Created {
  Summary summary;
  std::uint64_t bytes_read = 0;     // of content, from the cluster
  std::uint64_t bytes_written = 0;  // to the backup directory
  std::uint64_t unchanged = 0;      // entries that were taken from the previous backup
  Problems left_out;
};

// Takes a summary without totals and pages, and completes it. The backup exists, and is durable, only after success.
// What a failed call has saved is not read again by the next one. `stale` if the snapshot was deleted meanwhile.
Task<Status> create_backup(remote::Remote& from, const Repository& repository, CreateOptions options,
                           remote::Progress& progress, Created& created);

}  // namespace vnetfs::backup
