// How many failures data survives, from where its copies really are.
#pragma once

#include <cstddef>

#include "dht/ring/spread.h"
#include "net/messages/status.h"

namespace vnetfs::node {

// `needed` of the available copies must remain.
net::FailureTolerance tolerance_of(const dht::Spread& copies, std::size_t needed);

}  // namespace vnetfs::node
