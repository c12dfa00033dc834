#include "node/client/mount/snapshot_inodes.h"

#include "base/hash.h"
#include "node/model/schema/snapshot.h"

namespace vnetfs::node {

Id mounted_id(const MountedInode& directory, std::string_view name, const Id& id) {
  if (!directory.snapshot) return id;
  ByteVector text = to_vector(directory.snapshot->bytes);
  // Listing a snapshot and looking it up return different ids.
  const ByteView own = directory.lists_snapshots ? as_bytes(name) : ByteView(id.bytes);
  text.insert(text.end(), own.begin(), own.end());
  return sha256(text);
}

void inherit_snapshot(const MountedInode& directory, MountedInode& inode) {
  if (directory.snapshot) inode.snapshot = directory.lists_snapshots ? inode.id : *directory.snapshot;
}

Status check_writable(const MountedInode& inode) { return inode.snapshot ? snapshots_are_read_only() : Status(); }

bool is_read_only(const Error& error) { return error.is(Reason::read_only); }

}  // namespace vnetfs::node
