// The methods that help to find out why a cluster does not work, and to recover it. They use no records, and they are
// served to clients whose access key cannot be looked up because a majority of the nodes is missing.
#pragma once

#include <cstdint>

namespace vnetfs::net {

bool is_diagnostic(std::uint16_t method);

}  // namespace vnetfs::net
