// A partition that has lost an epoch in a recovery does not keep the references of that epoch. The chunks of the
// snapshot get pending references instead, which the garbage collector removes when the snapshot is gone.
#pragma once

#include <algorithm>
#include <optional>
#include <string_view>

#include "dht/records.h"
#include "node/model/schema/upload.h"

namespace vnetfs::node {

// What such a reference names in place of an upload. There is no record with this key.
inline UploadKey snapshot_upload(const Id& directory, dht::SnapshotEpoch epoch) {
  UploadKey upload{.partition_key = directory};
  std::ranges::copy(std::string_view("vortex snapshot"), upload.id.bytes.begin());
  store_le(upload.id.bytes.data() + Id::kSize - sizeof(epoch), epoch);
  return upload;
}

// Nothing for a real upload.
inline std::optional<dht::SnapshotEpoch> epoch_of_upload(const UploadKey& upload) {
  const auto epoch = load_le<dht::SnapshotEpoch>(upload.id.bytes.data() + Id::kSize - sizeof(dht::SnapshotEpoch));
  if (upload != snapshot_upload(upload.partition_key, epoch)) return std::nullopt;
  return epoch;
}

}  // namespace vnetfs::node
