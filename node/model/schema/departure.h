// Where a file went when it lost a name. A mount opens a file without telling the cluster; if another client moves or
// removes it, the mount follows these records and pins it then (node/server/sessions/README.md).
#pragma once

#include <string>
#include <string_view>

#include "base/hash.h"
#include "node/model/schema/keys.h"

namespace vnetfs::node {

// A file that has lost its last name stays for this time: longer than a client can be silent and keep its session.
inline constexpr Duration kDepartedKept = seconds(30);

// Removed by the garbage collector, like the records of operations. If the inode has a record of its own, that counts.
struct Departure {
  static constexpr std::uint8_t kFormat = 1;
  Id directory;        // with the new name
  std::string name;    // empty if the file was removed
  ByteVector trashed;  // then the name of its TrashRecord, in the bin of this partition
  TenantTag tenant;
  VORTEX_FIELDS(directory, name, trashed, kExtensions, tenant)
};

// `partition_key`: that of the former entry.
inline dht::Key departure_key(const Id& partition_key, std::string_view name, Id file) {
  const std::uint64_t hash = xxh3(as_bytes(name));
  for (std::size_t i = 0; i < sizeof(hash); ++i) file.bytes[i] ^= static_cast<std::uint8_t>(hash >> (8 * i));
  return key_of(partition_key, RecordKind::operation, file.bytes);
}

}  // namespace vnetfs::node
