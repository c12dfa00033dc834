// Numbers, names and lists as people read them in messages.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "base/counted.h"

namespace vnetfs {

// "1.5 TiB", "312 B".
std::string human_size(std::uint64_t bytes);
// "3.4%".
std::string human_share(double share);
// The two largest units: "3d 4h", "12m 5s", "0s".
std::string human_age(std::uint64_t age_s);

// Escapes control characters and backslashes as \xHH, so that names cannot control the terminal.
std::string printable(const std::string& name);

template <class Items, class TextOf = std::identity>
std::string joined(const Items& items, std::string_view separator, TextOf text_of = TextOf()) {
  std::string text;
  for (const auto& item : items) text.append(text.empty() ? "" : separator).append(std::invoke(text_of, item));
  return text;
}

}  // namespace vnetfs
