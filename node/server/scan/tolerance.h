// How many failures data survives, from where its copies really are.
#pragma once

#include <cstddef>
#include <vector>

#include "net/messages/status.h"

namespace vnetfs::node {

// `zones`: for each available copy, a number for the zone of its node. `needed` of the copies must remain.
net::FailureTolerance tolerance_of(std::vector<std::size_t> zones, std::size_t needed);

}  // namespace vnetfs::node
