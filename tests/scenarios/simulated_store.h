// The store of a tier, outside the simulated world.
#pragma once

#include <map>

#include "node/server/tiers/backend.h"

namespace vnetfs::sim {

struct SimulatedStore {
  std::map<std::string, Buffer> objects;
  bool down = false;
  bool hangs = false;  // like a file server: the calls cannot be cancelled
  // The share of requests that fail before or after their effect, return wrong bytes, or store them.
  double trouble = 0;
  std::uint64_t reads = 0;  // without those of markers

  std::size_t chunks() const;
};

// For any URL of a plugin.
node::BackendPlugins backends_for(std::shared_ptr<SimulatedStore> store);

}  // namespace vnetfs::sim
