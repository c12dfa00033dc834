// With a voucher, a gateway tells a holder that it has computed the id of a chunk from the bytes that it sends. The
// holder then need not hash them, although they come with a limited access key. Only members can issue vouchers, and no
// client sees one.
#pragma once

#include "base/hash.h"
#include "node/model/access/rights.h"

namespace vnetfs::node {

// For the requests of one access key.
class ChunkVouchers {
 public:
  explicit ChunkVouchers(const Rights& of_key) : secret_(of_key.handle_secret()) {}

  Id issue(const ChunkId& chunk) const { return hmac_sha256(secret_.bytes, as_bytes("chunk voucher " + chunk.hex())); }
  bool valid(const ChunkId& chunk, const Id& voucher) const {
    return !secret_.is_zero() && equal_constant_time(issue(chunk).bytes, voucher.bytes);
  }

 private:
  Id secret_;
};

}  // namespace vnetfs::node
