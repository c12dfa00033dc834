// What a client asks for with the headers Range and Accept-Encoding.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace vnetfs::gateway {

struct ByteRange {
  std::uint64_t first = 0, length = 0;
};

// The ranges that begin within the file; if there are none, the request cannot be satisfied. Nothing if the header is
// to be ignored, as the standard allows: it is malformed, has more than `most` ranges, or asks for more than the whole
// file.
std::optional<std::vector<ByteRange>> read_ranges(std::string_view header, std::uint64_t size, std::size_t most);

bool accepts_gzip(std::string_view header);

}  // namespace vnetfs::gateway
