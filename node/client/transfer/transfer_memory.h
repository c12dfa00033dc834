// The memory of one transfer, in a program that runs thousands of them for clients that may be slow.
#pragma once

#include <cstddef>

#include "base/task.h"

namespace vnetfs::node {

// A transfer can always finish with what it has reserved. Its window is wider only while there is memory to spare, and
// it never waits for that.
class TransferMemory {
 public:
  // How long the transfer is likely to keep a wider window.
  enum class Term { brief, unknown };

  virtual ~TransferMemory() = default;
  // Waits until at least `bytes` are reserved, and gives back all that was borrowed. `busy` if that takes too long.
  virtual Task<Status> reserve(std::size_t bytes) = 0;
  // Borrows or gives back, so that the transfer may hold `bytes` in all. Giving back never fails.
  virtual bool try_hold(std::size_t bytes, Term term) = 0;
};

}  // namespace vnetfs::node
