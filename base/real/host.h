// Facts about the machine on which the process runs.
#pragma once

#include <cstddef>
#include <string>

namespace vnetfs {

std::string host_name();
// The cores that the affinity and the control groups of the process allow; at least 1.
std::size_t usable_cores();
// The memory of the machine in bytes, or the limit of the control groups or of `ulimit -m` if that is less.
std::size_t usable_memory();

}  // namespace vnetfs
