// Serves `vortex upgrade finish`. Any member coordinates it, and keeps no state: a repetition completes it.
#pragma once

#include "dht/cluster/membership.h"

namespace vnetfs::node {

// The arguments must outlive the use of the dispatcher.
void serve_upgrades(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership, dht::Records& records);

}  // namespace vnetfs::node
