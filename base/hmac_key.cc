#include "base/hmac_key.h"

#include <openssl/crypto.h>

#include <algorithm>
#include <array>

namespace vnetfs {

// OpenSSL's HMAC() looks up its algorithms by name, which takes longer than hashing a signature.
HmacKey::HmacKey(ByteView key) {
  constexpr std::uint8_t kInner = 0x36, kOuter = 0x5c;
  std::array<std::uint8_t, 64> pad{};
  if (key.size() > pad.size()) {
    std::ranges::copy(sha256(key).bytes, pad.begin());
  } else {
    std::ranges::copy(key, pad.begin());
  }
  for (std::uint8_t& byte : pad) byte ^= kInner;
  inner_.update(pad);
  for (std::uint8_t& byte : pad) byte ^= kInner ^ kOuter;
  outer_.update(pad);
  OPENSSL_cleanse(pad.data(), pad.size());
}

HmacKey::~HmacKey() { OPENSSL_cleanse(this, sizeof(*this)); }

Id HmacKey::sign(ByteView message) const {
  Sha256 inner = inner_, outer = outer_;
  inner.update(message);
  outer.update(inner.finish().bytes);
  return outer.finish();
}

Id hmac_sha256(ByteView key, ByteView message) { return HmacKey(key).sign(message); }

}  // namespace vnetfs
