#include "base/codec.h"

#include <algorithm>

namespace vnetfs {

void Encoder::put_varint(std::uint64_t value) {
  while (value >= 0x80) {
    out_.push_back(static_cast<std::uint8_t>(value | 0x80));
    value >>= 7;
  }
  out_.push_back(static_cast<std::uint8_t>(value));
}

void Encoder::insert_size(std::size_t at) {
  const auto size = static_cast<std::ptrdiff_t>(out_.size() - at);
  put_varint(out_.size() - at);
  const auto begin = out_.begin() + static_cast<std::ptrdiff_t>(at);
  std::rotate(begin, begin + size, out_.end());
}

void Decoder::get_field(const Extensions&, std::optional<ByteView>& behind) {
  // At the end of the input: the writer did not have the marker yet.
  const ByteView extensions = rest_.empty() ? rest_ : take(get_varint());
  behind = std::exchange(rest_, extensions);
}

Status Decoder::finish_extensible() {
  (*this)(kExtensions);
  return finished() ? Status() : Error(Code::bad_message, ok_ ? "trailing bytes" : "truncated or invalid fields");
}

std::uint64_t Decoder::get_varint() {
  std::uint64_t value = 0;
  for (int shift = 0; shift < 64; shift += 7) {
    ByteView byte = take(1);
    if (!ok_) return 0;
    auto bits = static_cast<std::uint64_t>(byte[0] & 0x7F);
    if (shift == 63 && bits > 1) break;
    value |= bits << shift;
    if (byte[0] < 0x80) {
      // Only the shortest encoding is valid; a final zero byte is redundant.
      if (byte[0] == 0 && shift > 0) break;
      return value;
    }
  }
  fail();
  return 0;
}

}  // namespace vnetfs
