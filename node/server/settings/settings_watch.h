// Tells with one read whether any bucket, any directory above one, or any access record has changed. While none has,
// what this node has cached of them stays valid, however many there are.
#pragma once

#include <optional>

#include "base/env.h"
#include "base/task_group.h"
#include "dht/records.h"

namespace vnetfs::node {

class SettingsWatch {
 public:
  // What was read after a reading is still current at the time of a later one with the same version.
  struct Reading {
    std::uint64_t directories = 0;  // the version of their headers and names
    dht::Version access = 0;        // as AccessRecords::version
    Instant asked;
  };
  // It takes a new reading so often, as long as it is used and the node does not rest.
  static constexpr Duration kReadEvery = milliseconds(250);
  // Cached copies are read again after this time in any case.
  static constexpr Duration kCopyLife = std::chrono::minutes(15);

  SettingsWatch(Env& env, dht::Records& records);
  Task<void> stop() { return tasks_.stop(); }

  // The latest reading, however old.
  const std::optional<Reading>& latest() const { return latest_; }
  // The same, and has further readings taken.
  const std::optional<Reading>& follow();

 private:
  bool is_wanted() const;
  Task<void> run();
  Task<Status> read();

  Env& env_;
  dht::Records& records_;
  std::optional<Reading> latest_;
  Instant wanted_until_{};
  WaitPoint wanted_{env_.loop()};
  TaskGroup tasks_{env_.loop()};
};

}  // namespace vnetfs::node
