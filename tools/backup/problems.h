// The files that a command could not handle, which do not end it.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/error.h"

namespace vnetfs::backup {

struct Problems {
  static constexpr std::size_t kListedMax = 1000;
  std::uint64_t count = 0;
  std::vector<std::pair<std::string, std::string>> listed;  // path and reason of the first ones

  void add(std::string path, const Error& error) {
    if (count++ < kListedMax) listed.emplace_back(std::move(path), error.message());
  }
};

}  // namespace vnetfs::backup
