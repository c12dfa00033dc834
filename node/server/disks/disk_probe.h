// Measures whether a disk completes reads and durable writes, and how fast.
#pragma once

#include <array>
#include <optional>
#include <string>

#include "base/env.h"
#include "node/server/disks/watched_disk.h"

namespace vnetfs::node {

// No disk counts as slow while its calls take less.
inline constexpr Duration kSlowDiskMin = milliseconds(25);

class DiskProbe {
 public:
  // The file belongs to the probe, which creates it. `hard_disk`, if given, is probed less often while it streams.
  DiskProbe(Env& env, std::string path, const WatchedDisk* hard_disk = nullptr)
      : env_(env), path_(std::move(path)), hard_disk_(hard_disk) {}
  // Probes the disk periodically until it is cancelled: not while the node rests, and at once when that ends.
  Task<void> run();

  // The latency of the slowest kind of call, including one that still waits. A single slow call in the past does not
  // count.
  Duration latency() const;
  // The result of the latest probe. A full disk is no error.
  const Status& status() const { return status_; }

 private:
  Task<Status> probe();
  void call_ended();
  bool stream_replaces_probe(Instant probed);

  Env& env_;
  const std::string path_;
  const WatchedDisk* const hard_disk_;
  std::optional<Instant> call_begun_;
  Duration slowest_call_{0};          // of the probe in progress
  std::array<Duration, 2> latest_{};  // the same of earlier ones
  Status status_;
};

}  // namespace vnetfs::node
