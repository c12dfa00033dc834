// The open files of this process, and their limit, which also limits its connections.
#pragma once

#include <cstddef>

namespace vnetfs {

std::size_t descriptors_max();
// Raises the limit to `wanted`, or as far as the system permits. Returns the new limit, which is never lower.
std::size_t raise_descriptors_max(std::size_t wanted);
// Frees the ports and ends the connections of a process that is about to exit. The kernel does that only after the last
// thread has ended, which may wait for a disk for ever. Files stay open and locked, since that thread may still write.
void release_network_sockets();

}  // namespace vnetfs
