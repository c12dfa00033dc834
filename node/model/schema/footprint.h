// The footprint of a tenant is the space of all that it has written and that is not erased yet, without further copies.
// Partitions add it up (summary.h), so these figures are part of the format.
#pragma once

#include "node/model/schema/keys.h"

namespace vnetfs::node {

// The fixed parts: of an inode or a further name of it, and of a chunk record, a reference or an upload.
inline constexpr std::uint64_t kNameFootprint = 512, kRecordFootprint = 256;
// With the longest texts, since a renewal can change them.
inline constexpr std::uint64_t kSessionFootprint = 4096;

// What a quota counts: the size, and the extended attributes beyond their first KiB.
std::uint64_t quota_bytes_of(const Inode& file);

// The ledger stores its own: behind so many bytes of the name of pending events, and later as a record.
inline constexpr std::size_t kPendingEventsIdBytes = 16;

struct Footprint {
  static constexpr std::uint8_t kFormat = 1;
  TenantTag tenant;
  std::uint64_t bytes = 0;
  VORTEX_FIELDS(tenant, bytes)
};

// With a content that is kept in the metadata, but without chunks.
Footprint footprint_of(const Inode& file);
Footprint footprint_of(const Entry& entry);
// Empty for a record that cannot be decoded, or is of a kind that has none.
Footprint footprint_of(ByteView key_name, ByteView value);

}  // namespace vnetfs::node
