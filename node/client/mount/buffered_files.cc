// Open files whose entries are buffered: their changes go into the entry, and are stored with it.
#include "node/client/mount/open_files.h"

namespace vnetfs::node {

bool OpenFiles::is_buffered(MountedInode& inode) {
  const Inode* buffered = entries_.inode(inode);
  if (buffered == nullptr) return false;
  if (inode.file->known()) return inode.file->inode.version == buffered->version;
  LookedUp found;
  found.inode = *buffered;
  found.content = inode.buffered->content;
  learn(inode, std::move(found), env_.now());
  return true;
}

bool OpenFiles::change_entry(MountedInode& inode) {
  OpenFile& file = *inode.file;
  const std::uint64_t size = file.size();
  if (file.repeated || !file.fresh.empty() || !entries_.may_change(inode, size) || !is_buffered(inode)) return false;
  const FileStatus shown = file.status();
  AttributeChange change = file.attributes.value_or(AttributeChange());
  change.modified = shown.modified;
  if (!file.sending.empty()) {
    ByteVector& bytes = *file.content;
    bytes.resize(size);
    file.sending.apply(0, bytes);
    entries_.replace(inode, bytes);
  }
  file.attributes.reset();
  note_own(inode, entries_.set(inode, change, shown.changed));
  file.known_at = env_.now();
  return true;
}

Task<Status> OpenFiles::sync(Use& use) {
  Status stored = co_await store(use.inode());
  if (stored.ok()) stored = co_await entries_.store(use.inode());
  if (stored.is(Code::cancelled) || std::exchange(use.losses_, use->losses) == use->losses) co_return stored;
  co_return use->loss;
}

// Each copy of a descriptor is closed, also by child processes that ignore the result. So a loss stays to be reported.
Task<Status> OpenFiles::flush(Use& use) {
  Status stored = co_await store(use.inode());
  if (stored.is(Code::cancelled) || use.losses_ == use->losses) co_return stored;
  co_return use->loss;
}

}  // namespace vnetfs::node
