#include "node/client/mount/open_file.h"

#include <algorithm>

namespace vnetfs::node {

FileStatus OpenFile::status() const {
  FileStatus status = status_of(inode);
  if (!shows_changes()) return status;
  status.size = size();
  status.used = std::min(status.size, status.used + sending.bytes() + fresh.bytes());
  if (!fresh.empty() || !sending.empty()) {
    status.modified = written;
    status.changed = std::max(status.changed, written);
  }
  if (attributes) {
    status.mode = attributes->mode.value_or(status.mode);
    status.uid = attributes->uid.value_or(status.uid);
    status.gid = attributes->gid.value_or(status.gid);
    status.accessed = attributes->accessed.value_or(status.accessed);
    status.modified = attributes->modified.value_or(status.modified);
    status.changed = std::max(status.changed, touched);
  }
  return status;
}

bool OpenFile::readable() const {
  if (inode.has_content_record() && !content) return false;
  return !inode.manifest || !handle.empty();
}

void OpenFile::learn_attributes(Inode set) {
  if (set.version <= inode.version || set.etag != inode.etag) return;
  set.manifest = std::move(inode.manifest);  // to which the content record belongs
  inode = std::move(set);
}

std::string OpenFile::locked_handle() const {
  for (const auto& [number, owner] : lock_owners)
    if (owner.writes()) return owner.handle;
  return std::string();
}

void merge(AttributeChange& change, const AttributeChange& later) {
  if (later.mode) change.mode = later.mode;
  if (later.uid) change.uid = later.uid;
  if (later.gid) change.gid = later.gid;
  if (later.accessed) change.accessed = later.accessed;
  if (later.modified) change.modified = later.modified;
}

}  // namespace vnetfs::node
