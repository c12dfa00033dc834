// Measures whether a disk completes reads and durable writes, and how fast.
#pragma once

#include <array>
#include <optional>
#include <string>

#include "base/env.h"

namespace vnetfs::node {

// No disk counts as slow while its calls take less.
inline constexpr Duration kSlowDiskMin = milliseconds(25);

class DiskProbe {
 public:
  enum class Access : std::uint8_t { read, read_write };

  // With `read_write`, the file belongs to the probe and is created. Otherwise it must exist.
  DiskProbe(Env& env, std::string path, Access access) : env_(env), path_(std::move(path)), access_(access) {}
  // Until it is cancelled.
  Task<void> run();

  // Of the slowest kind of call, including one that still waits. A single slow call in the past does not count.
  Duration latency() const;
  // Of the latest probe. A full disk is no error.
  const Status& status() const { return status_; }

 private:
  Task<Status> probe();
  void call_ended();

  Env& env_;
  const std::string path_;
  const Access access_;
  std::optional<Instant> call_begun_;
  Duration slowest_call_{0};          // of the probe in progress
  std::array<Duration, 2> latest_{};  // the same of earlier ones
  Status status_;
};

}  // namespace vnetfs::node
