// The digests and checksums with which clients protect what they store.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/base64.h"
#include "base/bytes.h"

namespace vnetfs::http {

class Digest {
 public:
  virtual ~Digest() = default;
  virtual void update(ByteView bytes) = 0;
  // Big-endian, as it is sent. Once, at the end.
  virtual ByteVector finish() = 0;
};

std::unique_ptr<Digest> make_md5();
// For a header such as "x-amz-checksum-crc32"; null if the algorithm is unknown.
std::unique_ptr<Digest> make_checksum(std::string_view header);
// Whether the header has a checksum as its value, of a known algorithm or not.
bool is_checksum(std::string_view header);
// The CRC of two pieces of data, one after another, from the CRCs of both. Empty if the header names another algorithm,
// or a CRC has a wrong size.
ByteVector join_crcs(std::string_view header, ByteView first, ByteView second, std::uint64_t second_size);

// For forms with signatures of version 2.
ByteVector hmac_sha1(ByteView key, ByteView message);

}  // namespace vnetfs::http
