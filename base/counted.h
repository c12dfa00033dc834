// A number with its noun, for messages.
#pragma once

#include <cstdint>
#include <string>

namespace vnetfs {

// "1 node", "5 nodes".
inline std::string counted(std::uint64_t count, const std::string& one, const std::string& many) {
  return std::to_string(count) + " " + (count == 1 ? one : many);
}

}  // namespace vnetfs
