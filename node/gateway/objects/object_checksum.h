// Checksums that clients send with an object, and get back with it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

struct ObjectChecksum {
  std::string algorithm;  // as in the name of the header x-amz-checksum-crc32
  // Base64. For an object in parts it can be the checksum of their checksums, a hyphen, and their number.
  std::string value;

  bool composite() const { return value.contains('-'); }
  const char* type() const { return composite() ? "COMPOSITE" : "FULL_OBJECT"; }
  // The name of the element in XML: "ChecksumCRC32".
  std::string element() const;
  bool operator==(const ObjectChecksum&) const = default;
};

void describe(const ObjectChecksum& checksum, HttpResponse& response);

struct PartChecksum {
  std::string value;  // Base64
  std::uint64_t size = 0;
};
// The checksum of an object in parts. `whole`: of its content, which can be derived only for a CRC; otherwise of the
// parts' checksums. Nothing if it cannot be derived.
std::optional<ObjectChecksum> join_checksums(const std::string& algorithm, bool whole,
                                             const std::vector<PartChecksum>& parts);

}  // namespace vnetfs::gateway
