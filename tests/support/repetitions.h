// A short notation for large input.
#pragma once

#include <algorithm>
#include <cstdlib>
#include <string>

namespace vnetfs {

// Replaces each "(COUNT|TEXT)" by copies of the text, in which '#' is the number of the copy. Inner ones come first.
// Expands at most 16 of them, and ends the result at 4 MiB.
inline std::string with_repetitions(std::string text) {
  constexpr std::size_t kBytesMax = 4 << 20;
  for (int left = 16; left > 0; --left) {
    const std::size_t open = text.rfind('('), bar = text.find('|', open), close = text.find(')', bar);
    if (close == text.npos || close == bar + 1) break;
    const std::string piece = text.substr(bar + 1, close - bar - 1);
    const std::size_t count = std::strtoul(&text[open + 1], nullptr, 10), mark = piece.find('#');
    std::string copies;
    for (std::size_t number = 1; number <= count && text.size() + copies.size() < kBytesMax; ++number) {
      copies.append(piece, 0, mark);
      if (mark != piece.npos) copies.append(std::to_string(number)).append(piece, mark + 1);
    }
    text.replace(open, close + 1 - open, copies);
    text.resize(std::min(text.size(), kBytesMax));
  }
  return text;
}

}  // namespace vnetfs
