// Files and directories. Data that was not synced may be lost, in any part, when the power fails.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/task.h"

namespace vnetfs {

struct OpenOptions {
  bool create = false;     // create the file if it does not exist (durable only after sync_directory)
  bool exclusive = false;  // with create: fail with `exists` if the file exists; else: claim a block device
  bool read_only = false;
  bool truncate = false;
  bool direct = false;    // O_DIRECT if supported: offsets, sizes and buffers aligned to 4096
  bool streamed = false;  // writes of large pieces bypass the page cache if supported; nothing needs to be aligned

  OpenOptions() {}
};

// Several operations may run at the same time. They use the caller's memory, so even a cancelled task waits for them.
class File {
 public:
  virtual ~File() = default;
  // Fills `into`; fewer bytes only at the end of the file.
  virtual Task<Result<std::size_t>> read_at(std::uint64_t offset, MutableBytes into) = 0;
  // Reads from the page cache without blocking. Returns the number of bytes read, or `busy` if the disk is needed (then
  // use read_at).
  virtual Result<std::size_t> read_cached(std::uint64_t offset, MutableBytes into) = 0;
  // Writes all pieces, one after another. After an error any part of them may have been written.
  virtual Task<Status> write_at(std::uint64_t offset, std::span<const ByteView> pieces) = 0;
  // fdatasync: everything written before the call is durable on return. After an error, nothing is known about data
  // written since the last successful sync, and a later success does not change that.
  virtual Task<Status> sync() = 0;
  // write_at and sync in one step, which is faster. `no_space` comes from the write and means that earlier data is
  // intact; after any other error nothing is known, as after a failed sync.
  virtual Task<Status> write_durable(std::uint64_t offset, std::span<const ByteView> pieces);
  // Reserves space. The file grows as needed; the new range reads as zeros.
  virtual Task<Status> allocate(std::uint64_t offset, std::uint64_t length) = 0;
  // Asks the file system to set the space up to `end` aside in one piece, without a change of the size. With an `end`
  // within the file, it takes all such space back. No write may be in progress.
  virtual Task<void> preallocate(std::uint64_t end);
  virtual Task<Status> truncate(std::uint64_t size) = 0;
  virtual Task<Result<std::uint64_t>> size() = 0;
};

struct DirectoryEntry {
  std::string name;
  bool directory = false;
  std::uint64_t size = 0;
};

struct DiskSpace {
  std::uint64_t total = 0;
  std::uint64_t available = 0;
};

// The hardware below a path, as far as it is known.
struct DiskHardware {
  std::uint64_t host = 0;            // equal for all processes of one running kernel; 0: unknown
  std::vector<std::string> devices;  // whole ones, such as "sda"; the names are unique within the host
};

// Locked until destroyed.
class FileLock {
 public:
  virtual ~FileLock() = default;
};

class Disk {
 public:
  virtual ~Disk() = default;
  virtual Task<Result<std::unique_ptr<File>>> open(std::string path, OpenOptions options) = 0;
  // Atomically replaces `to`. Durable after sync_directory.
  virtual Task<Status> rename(std::string from, std::string to) = 0;
  virtual Task<Status> remove(std::string path) = 0;
  // Creates missing parents too. Succeeds if the directory exists.
  virtual Task<Status> make_directories(std::string path) = 0;
  virtual Task<Status> sync_directory(std::string path) = 0;
  // Sorted by name, without "." and "..".
  virtual Task<Result<std::vector<DirectoryEntry>>> list(std::string path) = 0;
  virtual Task<Result<DiskSpace>> space(std::string path) = 0;
  // `path` is a file, a directory or a block device.
  virtual Task<Result<DiskHardware>> hardware(std::string path);
  // `in_use` if the file is locked already, by another process or by this one.
  virtual Task<Result<std::unique_ptr<FileLock>>> lock(std::string path) = 0;
};

// Small files that are read and replaced as a whole: identities, settings, pointers to checkpoints.
Task<Result<ByteVector>> read_file(Disk& disk, std::string path, std::size_t bytes_max);
// Writes a new file, syncs it, renames it and syncs the directory. On success the new content is durable; after a crash
// the file has either the old or the new content.
Task<Status> replace_file(Disk& disk, std::string path, ByteVector content);

}  // namespace vnetfs
