// Bloom filters, which tell that most keys are not in a part of a table without reading it.
#pragma once

#include <cstdint>
#include <span>

#include "base/bytes.h"

namespace vnetfs::dht {

// Builds a filter of the keys with these hashes. About one in a hundred other keys passes it.
ByteVector make_filter(std::span<const std::uint64_t> hashes);
bool may_contain(ByteView filter, std::uint64_t hash);

}  // namespace vnetfs::dht
