// On how many disks, and on how many machines, data is or has to be.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/fields.h"

namespace vnetfs::node {

struct Redundancy {
  std::uint8_t disks = 1, machines = 1;

  static Redundancy of(std::size_t disks, std::size_t machines) {
    auto narrow = [](std::size_t count) { return static_cast<std::uint8_t>(std::min<std::size_t>(count, UINT8_MAX)); };
    return {narrow(disks), narrow(machines)};
  }
  bool meets(const Redundancy& required) const { return disks >= required.disks && machines >= required.machines; }
  VORTEX_FIELDS(disks, machines)
};

}  // namespace vnetfs::node
