// Watches a disk of the node: keeps a reserve of space on it, and ends the process when the disk is gone.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/env.h"
#include "base/task_group.h"

namespace vnetfs::node {

class WatchedDisk;

// Free space that is kept for more important uses. Small disks keep less.
struct DiskMargins {
  explicit DiskMargins(std::uint64_t disk_size = 0);
  // With less free space than this,
  std::uint64_t chunks = 0;    // no copies of chunks are accepted;
  std::uint64_t metadata = 0;  // nothing is accepted that adds files or data to the metadata;
  std::uint64_t log = 0;       // the metadata log does not grow.
  // Greatest size of the reserve file. It is deleted when the disk is full, so that the node can still start, delete
  // and repair.
  std::uint64_t reserve = 0;
};

class DiskMonitor {
 public:
  // `file` is a name in the directory that always exists while the monitor runs, and is not empty. It is read to find
  // out whether the disk is there.
  DiskMonitor(Env& env, std::string directory, std::string file);
  // Call it before anything else is written to the directory, which must exist. Deletes the reserve if the disk is
  // full.
  Task<Status> open();
  // Instead of open(), for a raw device: no other program can fill it, so it needs no reserve.
  void open_device(DiskSpace space);
  void start();
  Task<void> stop() { return tasks_.stop(); }

  const DiskMargins& margins() const { return margins_; }
  DiskSpace space() const { return space_; }
  // Free space that will be needed soon, in addition to the margins. May be empty.
  std::function<std::uint64_t()> needed;
  // What the node stores. The reserve grows with it; without this function it has its greatest size.
  std::function<std::uint64_t()> stored;
  // The limit for that; 0: none.
  std::uint64_t capacity = 0;
  std::uint64_t needs() const { return needed ? needed() : 0; }
  // Free space, without what is needed soon and what the reserve still has to take.
  std::uint64_t available() const;
  std::uint64_t available_for_chunks() const { return available() - std::min(available(), margins_.chunks); }
  // Also without what the node has stored since the disk was last checked.
  std::uint64_t available_now() const;
  bool nearly_full() const;
  // The reserve is in use.
  bool full() const { return reserved_ == 0 && space_.available < 2 * margins_.reserve; }

  // If given, the file is read less often while this disk streams.
  const WatchedDisk* hard_disk = nullptr;
  // Further checks: an error counts like a disk that is not accessible. May be empty.
  std::function<Status()> check;
  // Called before the process ends because the disk is gone. Must return within seconds.
  std::function<Task<void>(std::string why)> on_gone;

 private:
  Task<void> watch();
  Task<void> watch_responses();
  Task<Status> check_disk();
  Task<Status> read_file();
  Task<void> adjust_reserve();
  Task<void> release_reserve();
  Task<void> grow_reserve(std::uint64_t bytes);
  Task<void> give_up(std::string why);
  std::string reserve_path() const;

  Env& env_;
  const std::string directory_, file_;
  DiskMargins margins_;
  DiskSpace space_;
  std::uint64_t stored_then_ = 0;
  std::uint64_t reserved_ = 0;  // the size of the reserve
  int failures_ = 0;            // consecutive ones
  std::uint64_t checks_ = 0;    // that the disk has responded to, also with errors
  std::optional<Instant> read_at_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
