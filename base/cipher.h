// Encrypts what a node writes to its disk, with the node's data key. docs/formats/encryption.md specifies it.
#pragma once

#include "base/aead.h"
#include "base/id.h"

namespace vnetfs {

// Can be used from any thread. Where a pointer to it is null, nothing is encrypted.
class Cipher {
 public:
  // Draws the salt of this start from `random`.
  Cipher(const SecretKey& data_key, Random& random);

  // For small files and records. `context` names what the bytes are; open() needs the same, or returns `damaged`.
  ByteVector seal(ByteView context, ByteView plain) const;
  Result<ByteVector> open(ByteView context, ByteView sealed) const;
};

}  // namespace vnetfs
