// The parts in which an object was uploaded, as the text of an attribute.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "node/gateway/objects/object_checksum.h"

namespace vnetfs::gateway {

inline constexpr unsigned kPartsMax = 10'000;

// "SIZE*COUNT" for parts of equal size, or "SIZE:CHECKSUM" for each, separated by spaces. What does not fit into an
// attribute is left out: first the checksums, then everything.
std::string parts_text(const std::vector<PartChecksum>& parts);
// Empty if the text is malformed, or the parts do not have this size together.
std::vector<PartChecksum> parse_parts(std::string_view text, std::uint64_t size);

}  // namespace vnetfs::gateway
