// The times and limits of OpenFiles, and what its parts share.
#pragma once

#include "node/client/mount/buffered_entries.h"
#include "node/client/mount/file_use.h"

namespace vnetfs::node {

struct OpenFilesOptions {
  Duration valid = seconds(1);
  // What was found out about a watched file is not used for longer, even if the cluster cannot be reached.
  Duration stale_after = seconds(2);
  Duration store_after = seconds(1);
  // Memory for changes that are not stored yet. Programs that write wait when it is used up.
  std::size_t write_bytes = 96 * kMiB;
  // A file with more changes is stored although it is still being written.
  std::size_t store_from = 32 * kMiB;
  // A file that is open for this long stays accessible when another client removes or renames it.
  Duration pin_after = seconds(2);
  // Other clients see at once the changes of a file that is open for this long.
  Duration lease_after = seconds(1);

  OpenFilesOptions() {}
};

// The base of each part. Its tasks run in the group of OpenFiles.
struct OpenFilesPart {
  OpenFiles& files_;
  Env& env_;
  MountClient& client_;
  ClientSession& session_;
  HeldLeases& leases_;
  BufferedEntries& entries_;
  ChunkHolders& holders_;
  const OpenFilesOptions& options_;
  TaskGroup& group_;
};

}  // namespace vnetfs::node
