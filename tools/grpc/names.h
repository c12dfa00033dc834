// Names may contain any byte but NUL, and the strings of protocol buffers must be UTF-8. So a byte that is not valid
// there is written as NUL and two hexadecimal digits.
#pragma once

#include <string>
#include <string_view>

#include "base/bytes.h"

namespace vnetfs::rpc {

// The length of the character at the front of the bytes; 0 if they do not begin with a valid one.
inline std::size_t utf8_length(ByteView bytes) {
  const unsigned first = bytes[0];
  if (first < 0x80) return 1;
  const std::size_t length = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  if (first < 0xc2 || first > 0xf4 || bytes.size() < length) return 0;
  unsigned code = first & (0x7fU >> length);
  for (const unsigned next : bytes.subspan(1, length - 1)) {
    if ((next & 0xc0) != 0x80) return 0;
    code = code << 6 | (next & 0x3f);
  }
  constexpr unsigned kLowest[] = {0x80, 0x800, 0x10000};
  return code < kLowest[length - 2] || code > 0x10ffff || (code >= 0xd800 && code < 0xe000) ? 0 : length;
}

inline std::string to_utf8(std::string_view name) {
  std::string text;
  while (!name.empty()) {
    const std::size_t length = utf8_length(as_bytes(name));
    if (length == 0) text.append(1, '\0').append(to_hex(as_bytes(name.substr(0, 1))));
    text.append(name.substr(0, length));
    name.remove_prefix(length == 0 ? 1 : length);
  }
  return text;
}

// Never makes an ASCII character, such as a slash. Other NULs stay, so that nodes refuse the name.
inline std::string from_utf8(std::string_view text) {
  std::string name;
  while (!text.empty()) {
    std::uint8_t byte[1] = {};
    const bool escaped = text[0] == '\0' && from_hex(text.substr(1, 2), byte) && byte[0] >= 0x80;
    name.push_back(escaped ? static_cast<char>(byte[0]) : text[0]);
    text.remove_prefix(escaped ? 3 : 1);
  }
  return name;
}

}  // namespace vnetfs::rpc
