// The address of this machine, for nodes without --advertise.
#pragma once

#include <string>

#include "base/network.h"

namespace vnetfs {

// Whether a listener on this host accepts connections to all addresses of the machine.
bool is_wildcard(const std::string& host);
// The first address of a non-loopback interface, or else the loopback address.
std::string own_address();
// Where processes of this machine reach a listener.
Address local_address(Address listen);

}  // namespace vnetfs
