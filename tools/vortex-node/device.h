// Raw block devices for chunks: `vortex-node format`, and what identifies a device. See docs/guides/raw-devices.md.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include "base/id.h"
#include "base/result.h"

namespace vnetfs {

// The id that the device got when it was formatted. Blocks, only reads, and works while a node uses the device.
Result<Id> read_device_id(const std::string& path);

// `arguments` are those after "format". Returns the exit status.
int run_format_command(const std::vector<std::string>& arguments, std::ostream& out, std::ostream& err);

}  // namespace vnetfs
