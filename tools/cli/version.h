// Version and build information.
#pragma once

#include <string>

namespace vnetfs::cli {

struct Version {
  std::string version;     // "0.9.0"
  std::string build_type;  // "Release"
  std::string compiler;    // "g++ 16.2.0"
};
Version version();
// "vortex-node 0.9.0 (Release, g++ 16.2.0)"
std::string version_line(const std::string& program);

}  // namespace vnetfs::cli
