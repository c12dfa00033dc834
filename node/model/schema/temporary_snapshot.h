// Temporary snapshots belong to a client session, whose id is a part of their name. The garbage collector deletes them
// when the session has ended, so a client that is killed leaves none behind.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "node/model/schema/keys.h"

namespace vnetfs::node {

inline constexpr std::string_view kTemporarySnapshotPrefix = "temporary-";

inline std::string temporary_snapshot_name(const Id& session) {
  return std::string(kTemporarySnapshotPrefix) + session.hex();
}

// The session, if this is the name of the record of a temporary snapshot.
inline std::optional<Id> session_of_snapshot(ByteView key_name) {
  const std::optional<ByteView> name = name_in(key_name, RecordKind::snapshot);
  if (!name || !as_text(*name).starts_with(kTemporarySnapshotPrefix)) return std::nullopt;
  return Id::from_hex(as_text(*name).substr(kTemporarySnapshotPrefix.size()));
}

}  // namespace vnetfs::node
