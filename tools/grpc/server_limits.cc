#include "tools/grpc/server_limits.h"

#include <algorithm>

#include "base/limits.h"
#include "base/real/descriptors.h"
#include "base/real/host.h"

namespace vnetfs::rpc {

ServerLimits::ServerLimits(std::size_t servers) {
  constexpr std::size_t kFewest = 1024;
  const std::size_t own = usable_memory() / servers;
  // A connection takes three descriptors and up to half a MiB, and its key needs more to reach the nodes.
  connections = std::max(std::min(descriptors_max() / 6, own / (2 * kMiB)), kFewest);
  // A call may send 1.5 MiB ahead.
  calls = std::clamp<std::size_t>(own / (8 * kMiB), kFewest, connections);
  memory = std::max<std::size_t>(own / 5, kGiB);
}

}  // namespace vnetfs::rpc
