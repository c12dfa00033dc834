// What a chunk record says about the object that has its chunk in a tier (docs/design/tiers.md).
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "base/fields.h"

namespace vnetfs::node {

enum class ObjectState : std::uint8_t {
  unverified = 0,  // being uploaded, or found damaged: it does not count
  verified = 1,    // it was read back
  dropped = 2,     // to be erased; it never counts again
};
constexpr ObjectState max_enum_value(ObjectState) { return ObjectState::dropped; }

struct TierObject {
  std::string tier;
  std::array<std::uint8_t, 16> nonce{};  // random: no name is written twice
  std::uint32_t stored_size = 0;         // of the chunk in it, whose form may differ from that of copies
  bool compressed = false;
  ObjectState state = ObjectState::unverified;

  bool operator==(const TierObject&) const = default;
  VORTEX_FIELDS(tier, nonce, stored_size, compressed, state, kExtensions)
};

}  // namespace vnetfs::node
