#include "node/server/scan/tolerance.h"

namespace vnetfs::node {

net::FailureTolerance tolerance_of(const dht::Spread& copies, std::size_t needed) {
  if (copies.size() <= needed) return {0, 0, 0};
  auto survived = [&](dht::Spread::Level level) {
    return static_cast<std::uint8_t>(copies.fewest_with(copies.size() - needed + 1, level) - 1);
  };
  return {survived(dht::Spread::kDisk), survived(dht::Spread::kMachine), survived(dht::Spread::kZone)};
}

}  // namespace vnetfs::node
