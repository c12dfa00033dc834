// HMAC-SHA-256 with a key that signs many messages.
#pragma once

#include "base/hash.h"

namespace vnetfs {

// Keeps the state of the hashes after the padded key, as RFC 2104 suggests. That saves two of the four or five blocks
// that a short message takes.
class HmacKey {
 public:
  explicit HmacKey(ByteView key = {});
  ~HmacKey();

  Id sign(ByteView message) const;

 private:
  Sha256 inner_, outer_;
};

}  // namespace vnetfs
