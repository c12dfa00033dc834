// Keeps ranges of content that never changes, such as chunks, in a local directory. It never has the only copy of
// anything, so whatever goes wrong is a miss. docs/design/disk-cache.md explains it.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "base/env.h"
#include "base/event.h"
#include "base/keys.h"
#include "base/limits.h"
#include "base/pending_result.h"
#include "base/task_group.h"
#include "node/model/access/access_key.h"

namespace vnetfs::node {

class CacheLog;

class DiskCache {
 public:
  // The longest time for which the disk delays a read.
  static constexpr Duration kReadTimeout = seconds(2);
  // For so long, the disk is left alone after it was too slow, or could not be written.
  static constexpr Duration kPause = seconds(10);
  // The memory for ranges that wait for the disk.
  static constexpr std::size_t kQueuedBytesMax = 64 * kMiB;

  // The directory must exist. Only a cache with the same access key finds what this one adds.
  DiskCache(Env& env, std::string directory, std::uint64_t bytes_max, const AccessKeyText& key);
  ~DiskCache();

  // `in_use` if another cache keeps the directory for some seconds. Other failures only make reads miss. Call stop()
  // in any case.
  Task<Status> start();
  // Writes what was added, and releases the directory. Later reads miss.
  Task<void> stop() { return tasks_.stop(); }

  // Exactly these bytes, verified, if one or several calls of add() have brought all of them.
  Task<std::optional<Buffer>> read(Id content, std::uint64_t offset, std::uint64_t length);
  // Takes what was fetched after a miss, and writes it in the background. Drops it if the disk does not keep up.
  void add(const Id& content, std::uint64_t offset, Buffer bytes);

  struct Counts {
    std::uint64_t hits = 0;      // ranges that were read from the disk
    std::uint64_t misses = 0;    // ranges that were fetched instead
    std::uint64_t failures = 0;  // damaged ranges, errors of the disk, and reads that took too long
  };
  const Counts& counts() const { return counts_; }
  // The size of its files; 0 while it cannot use them.
  std::uint64_t bytes() const;

 private:
  struct Read;
  struct Queued {
    Id content;
    std::uint64_t offset = 0;
    Buffer bytes;
  };
  bool is_usable() const;
  Task<void> run_read(std::shared_ptr<Read> read);
  void enqueue(const Id& content, std::uint64_t offset, Buffer bytes);
  // Opens the log, writes to it, and opens it again after a failure.
  Task<void> keep_writing();
  Task<Status> write_queue();
  Task<Status> write(Queued range);
  void note_failure(const Error& error);

  Env& env_;
  const std::string directory_;
  const std::uint64_t bytes_max_;
  const SecretKey key_;
  std::unique_ptr<CacheLog> log_;  // null unless it is open
  PendingResult<> started_;
  std::deque<Queued> queue_;
  std::size_t queued_bytes_ = 0;
  Event queue_grown_;
  std::size_t overdue_reads_ = 0;  // they occupy threads, although their callers have given up
  Instant paused_until_{};
  Counts counts_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
