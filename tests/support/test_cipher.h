// Ciphers with known data keys.
#pragma once

#include <memory>

#include "base/cipher.h"

namespace vnetfs {

// The cipher of one start. Equal numbers give equal data keys; 0 gives null, which means no encryption.
inline std::unique_ptr<Cipher> numbered_cipher(std::uint8_t key_number, Random& random) {
  if (key_number == 0) return nullptr;
  return std::make_unique<Cipher>(SecretKey(std::array<std::uint8_t, SecretKey::kSize>{key_number}), random);
}

}  // namespace vnetfs
