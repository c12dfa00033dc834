// Snapshots of directories, and the paths that lead to them: PATH/.snapshots/NAME.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/error.h"
#include "node/model/schema/inode.h"
#include "node/model/schema/keys.h"

namespace vnetfs::node {

// Reserved in every directory.
inline constexpr std::string_view kSnapshotsName = ".snapshots";

// Schedules share an epoch for at most this time. A directory whose leader was down for longer gets a more recent one.
inline constexpr Duration kEpochSharedWithin = std::chrono::minutes(5);

// What a snapshot holds.
struct SnapshotContents {
  std::optional<std::uint64_t> files, bytes;  // unknown if a part of the tree is lost
  // Set if the snapshot index has all its files: the digest of the recoveries until then. Without it, or after another
  // recovery, the snapshot holds the chunks of all files that the cluster had at its epoch.
  std::optional<std::uint64_t> indexed;
  VORTEX_FIELDS(files, bytes, indexed, kExtensions)
};

// The record of a snapshot, in the partition of its directory. As long as it exists, the directory cannot be removed,
// and the cluster keeps all records of the epoch.
struct SnapshotRecord {
  static constexpr std::uint8_t kFormat = 1;
  dht::SnapshotEpoch epoch = 0;
  FileTime created = 0;
  std::optional<OperationId> operation;      // that created it
  bool unconfirmed = false;                  // see `kUnconfirmedSnapshot`
  std::optional<SnapshotContents> contents;  // set once, in the background
  VORTEX_FIELDS(epoch, created, operation, kExtensions, unconfirmed, contents)
};

inline constexpr std::string_view kUnconfirmedSnapshot =
    "a mount or a node did not respond, so the snapshot may lack new files that were closed but not yet synced";
// The directory that represents a snapshot in the list of all, and in the response to its creation.
Inode snapshot_inode(const Id& directory, std::string_view name, const SnapshotRecord& snapshot);
bool is_unconfirmed(const Inode& snapshot);
std::optional<SnapshotContents> contents_of_snapshot(const Inode& snapshot);

inline dht::Key snapshot_key(const Id& directory, std::string_view name) {
  return key_of(directory, RecordKind::snapshot, as_bytes(name));
}

struct SnapshotPath {
  std::string directory;  // PATH; may begin with a handle
  std::string name;       // empty for PATH/.snapshots itself
  std::string rest;       // the path in the snapshot, which begins with a slash
};
// Nothing if no component is `.snapshots`. Ignores the first bytes, which may be a handle.
std::optional<SnapshotPath> snapshot_path_in(std::string_view path, std::size_t ignored);
// The error for changes in a snapshot, and for attempts to create or delete one like an ordinary directory.
Error snapshots_are_read_only();

}  // namespace vnetfs::node
