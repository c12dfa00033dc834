// The name that replaces the lowest levels of a path that is too long for the trash.
#pragma once

#include <string>
#include <string_view>

#include "base/id.h"

namespace vnetfs::node {

inline constexpr std::string_view kStandInPrefix = "deep-";

inline std::string stand_in_name(const Id& directory) { return std::string(kStandInPrefix) + directory.hex(); }

inline bool is_stand_in_name(std::string_view name) {
  return name.starts_with(kStandInPrefix) && Id::from_hex(name.substr(kStandInPrefix.size())).has_value();
}

}  // namespace vnetfs::node
