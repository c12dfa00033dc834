// AES-256-GCM, in place or from one buffer to another. For the chunker and for backups.
#pragma once

#include <array>
#include <cstdint>

#include "base/bytes.h"
#include "base/keys.h"

namespace vnetfs {

using Nonce = std::array<std::uint8_t, 12>;
inline constexpr std::size_t kTagSize = 16;

// Encrypts `plain` and authenticates it together with `associated_data`. A nonce must never be used twice with the same
// key. `out` has the size of `plain` and either is the same memory or does not overlap.
void aead_seal(const SecretKey& key, const Nonce& nonce, ByteView associated_data, ByteView plain, MutableBytes out,
               MutableBytes tag);
// Returns false, and zeros `out`, unless all arguments are those of aead_seal().
bool aead_open(const SecretKey& key, const Nonce& nonce, ByteView associated_data, ByteView sealed, ByteView tag,
               MutableBytes out);

}  // namespace vnetfs
