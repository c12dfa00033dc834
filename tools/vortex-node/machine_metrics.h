// The metrics of all nodes of a machine, so that a scrape gets the same series whichever node answers it.
#pragma once

#include <array>
#include <chrono>
#include <string>

#include "base/limits.h"
#include "base/real/shared_memory.h"
#include "tools/vortex-node/disk_list.h"

namespace vnetfs {

// Created before the nodes are forked. Can be used from any thread.
class MachineMetrics {
 public:
  // Adds the label `node` to all samples of `text`. `slot`: the node's port offset.
  void publish(std::size_t slot, const std::string& node, const std::string& text);
  // Leaves out nodes that have stopped publishing.
  std::string text();

 private:
  static constexpr std::size_t kTextMax = 512 * kKiB;
  struct Snapshot {
    std::chrono::steady_clock::time_point expires;
    std::size_t size;
    std::array<char, kTextMax> text;
  };
  std::array<SharedMemory<Snapshot>, kMachinePortsMax> slots_;
};

}  // namespace vnetfs
