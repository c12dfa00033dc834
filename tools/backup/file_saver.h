// Copies the contents of files into a backup directory.
#pragma once

#include <set>

#include "base/event.h"
#include "base/semaphore.h"
#include "base/token_bucket.h"
#include "node/client/transfer/file_extents.h"
#include "tools/backup/writer.h"
#include "tools/remote/progress.h"
#include "tools/remote/remote.h"

namespace vnetfs::backup {

// Copies the content of files from a cluster into a backup directory, except for what is there already.
// Several files may be saved at once. They share one limit for the chunks in memory.
class FileSaver {
 public:
  // The references must outlive it. `rate`: bytes per second that are read; 0: no limit.
  FileSaver(remote::Remote& from, ObjectWriter& objects, remote::Progress& progress, std::uint64_t rate);

  // Takes an entry with the inode from a listing, and completes it for the backup. If the file has changed since, its
  // present version is saved. `not_found` if it is gone.
  Task<Status> save(std::string path, Entry& entry);
  std::uint64_t bytes_read() const { return bytes_read_; }

 private:
  static constexpr std::size_t kChunksAtOnce = 12;
  static constexpr unsigned kAttemptsMax = 5;
  class Transfers;

  // `stale` if the file must be opened (again).
  Task<Status> save_version(node::OpenedFile& file, bool opened, Entry& entry);
  Task<Status> save_small(node::OpenedFile& file, bool opened);
  // Without `transfers`, only the bytes that the file uses are saved, for one extent after another.
  Task<Status> save_extents(node::FileExtents& extents, std::uint64_t size, node::ChunkReader& reader,
                            Transfers* transfers, Entry& entry);
  Task<Result<Extent>> copy_extent(node::ChunkReader& reader, node::FilePart part);
  Task<Status> save_chunk(node::ChunkReader& reader, chunker::FileExtent placed);
  Task<Status> copy_chunk(node::ChunkReader& reader, chunker::FileExtent placed);
  Task<Status> count_read(std::size_t bytes);

  remote::Remote& from_;
  ObjectWriter& objects_;
  remote::Progress& progress_;
  Semaphore chunks_;
  std::set<ChunkId> copying_;
  Event copied_;
  TokenBucket rate_;
  std::uint64_t bytes_read_ = 0;
};

}  // namespace vnetfs::backup
