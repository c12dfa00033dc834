// A partition that has lost a moment in a recovery does not keep the references of that moment. The chunks of the
// snapshot get pending references instead, which the garbage collector removes when the snapshot is gone.
#pragma once

#include <algorithm>
#include <optional>
#include <string_view>

#include "dht/records.h"
#include "node/model/schema/upload.h"

namespace vnetfs::node {

// What such a reference names in place of an upload. There is no record with this key.
inline UploadKey snapshot_upload(const Id& directory, dht::MomentId moment) {
  UploadKey upload;
  upload.partition_key = directory;
  std::ranges::copy(std::string_view("vortex snapshot"), upload.id.bytes.begin());
  store_le(upload.id.bytes.data() + Id::kSize - sizeof(moment), moment);
  return upload;
}

// Nothing for a real upload.
inline std::optional<dht::MomentId> moment_of_upload(const UploadKey& upload) {
  const auto moment = load_le<dht::MomentId>(upload.id.bytes.data() + Id::kSize - sizeof(dht::MomentId));
  if (upload != snapshot_upload(upload.partition_key, moment)) return std::nullopt;
  return moment;
}

}  // namespace vnetfs::node
