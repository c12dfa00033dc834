// The times and limits of OpenFiles, and what its parts share.
#pragma once

#include "node/client/mount/buffered_entries.h"
#include "node/client/mount/file_use.h"

namespace vnetfs::node {

class DiskCache;

struct OpenFilesOptions {
  Duration store_after = seconds(1);
  // Memory for changes that are not stored yet. Programs that write wait when it is used up.
  std::size_t write_bytes = 96 * kMiB;
  // A file with more changes is stored although it is still being written.
  std::size_t store_from = 32 * kMiB;
  // Consecutive bytes are uploaded in steps of this size, before they are stored.
  std::size_t upload_step = kChunkSizeDefault;
  // A file that is open for this long is pinned, before its departures could expire.
  Duration pin_after = seconds(2);
  // The locks of a file are leased with this request for one in quick succession. 0: never.
  unsigned lock_lease_after = 0;
  DiskCache* disk_cache = nullptr;  // if set, it must outlive the mount

  OpenFilesOptions() {}
};

// The base of each part. Its tasks run in the group of OpenFiles.
struct OpenFilesPart {
  OpenFiles& files_;
  Env& env_;
  InodeTable& table_;
  MountClient& client_;
  ClientSession& session_;
  HeldLeases& leases_;
  BufferedEntries& entries_;
  ChunkHolders& holders_;
  const OpenFilesOptions& options_;
  TaskGroup& group_;
};

}  // namespace vnetfs::node
