#include "node/model/schema/inode.h"

#include <utility>

namespace vnetfs::node {

const Id kRootDirectory = [] {
  Id id;
  id.bytes.back() = 1;
  return id;
}();

const DirectorySettings& own_settings(const Inode& directory) {
  static const DirectorySettings kNone;
  return directory.settings ? *directory.settings : kNone;
}

std::size_t estimated_size(const Inode& inode) {
  constexpr std::size_t kFixedBytes = 224, kXattrBytes = 8, kLeaseBytes = 100, kLockBytes = 50, kObjectBytes = 40;
  std::size_t bytes = kFixedBytes + inode.target.size() + inode.uploads.size() * Id::kSize;
  if (inode.settings) bytes += encode(*inode.settings).size();
  if (inode.lease) bytes += kLeaseBytes;
  if (inode.attributes.object) bytes += kObjectBytes + inode.attributes.object->bytes();
  if (inode.attributes.label) bytes += kObjectBytes + inode.attributes.label->imported_id.size();
  if (inode.lock || inode.locking) bytes += kLockBytes;
  for (const Xattr& xattr : inode.attributes.xattrs) bytes += kXattrBytes + xattr.name.size() + xattr.value.size();
  return bytes + (inode.manifest ? inode.manifest->records.size() * chunker::kRecordSize : 0);
}

Entry entry_with(Inode inode) {
  Entry entry = entry_of(EntryKind::inode, inode.id, inode.type);
  entry.inode = std::move(inode);
  return entry;
}

Entry entry_of(EntryKind kind, const Id& id, FileType type) { return Entry{.kind = kind, .id = id, .type = type}; }

Inode to_inode(DirectoryHeader header) {
  Inode inode{.id = header.id,
              .type = FileType::directory,
              .version = header.version,
              .attributes = std::move(header.attributes),
              .locking = header.locking};
  if (!header.settings.empty()) inode.settings = std::move(header.settings);
  if (header.salt != 0) inode.salt = header.salt;
  inode.tenant = header.tenant;
  return inode;
}

Status decode_entry_into(ByteView bytes, Entry& entry) {
  RETURN_IF_ERROR(decode_record_into(bytes, entry));
  const bool is_whole = entry.inode.has_value() == (entry.kind == EntryKind::inode) &&
                        (entry.kind == EntryKind::directory) == (entry.type == FileType::directory) &&
                        (!entry.inode || (entry.inode->id == entry.id && entry.inode->type == entry.type));
  return is_whole ? Status() : Error(Code::damaged, "a directory entry is inconsistent");
}

Result<Entry> decode_entry(ByteView bytes) {
  Result<Entry> entry(std::in_place);
  if (Status decoded = decode_entry_into(bytes, *entry); !decoded.ok()) entry = std::move(decoded).error();
  return entry;
}

}  // namespace vnetfs::node
