// Reads the Cookie header.
#pragma once

#include <string_view>
#include <vector>

namespace vnetfs::console {

// The values of all cookies with this name. There can be several, since other servers of the host can set them too.
inline std::vector<std::string_view> cookies_named(std::string_view header, std::string_view name) {
  std::vector<std::string_view> values;
  while (!header.empty()) {
    std::string_view pair = header.substr(0, header.find(';'));
    header.remove_prefix(pair.size() < header.size() ? pair.size() + 1 : pair.size());
    while (pair.starts_with(' ')) pair.remove_prefix(1);
    if (pair.starts_with(name) && pair.substr(name.size()).starts_with('='))
      values.push_back(pair.substr(name.size() + 1));
  }
  return values;
}

}  // namespace vnetfs::console
