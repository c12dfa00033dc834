// The limits of a gRPC server, which follow from its part of the machine.
#pragma once

#include <cstddef>

namespace vnetfs::rpc {

struct ServerLimits {
  // `servers` divide the memory of the machine.
  explicit ServerLimits(std::size_t servers);

  std::size_t connections;
  std::size_t calls;   // at most `connections`, so that the calls of one key cannot keep all of these open
  std::size_t memory;  // for reads and writes
};

}  // namespace vnetfs::rpc
