#include "node/model/access/s3_secret.h"

#include "base/hash.h"

namespace vnetfs::node {

namespace {
// As long as the secrets of AWS: some clients have a limit.
constexpr std::size_t kBytes = 20;
}  // namespace

std::string s3_secret_of(const net::Secret& secret) {
  const Id derived = hmac_sha256(secret.view(), as_bytes("vortex s3"));
  return to_hex(ByteView(derived.bytes).first(kBytes));
}

}  // namespace vnetfs::node
