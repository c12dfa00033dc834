#include "node/server/scan/tolerance.h"

#include <algorithm>

namespace vnetfs::node {

net::FailureTolerance tolerance_of(std::vector<std::size_t> zones, std::size_t needed) {
  std::size_t spare = zones.size() - std::min(zones.size(), needed);
  net::FailureTolerance tolerance{static_cast<std::uint8_t>(spare), 0};
  // In the worst case, the zones with the most copies fail.
  auto copies_in = [&zones](std::size_t zone) { return static_cast<std::size_t>(std::ranges::count(zones, zone)); };
  while (spare > 0) {
    const std::size_t largest = std::ranges::max(zones, {}, copies_in);
    if (copies_in(largest) > spare) break;
    spare -= std::erase(zones, largest);
    ++tolerance.zones;
  }
  return tolerance;
}

}  // namespace vnetfs::node
