#include "node/model/schema/new_entry.h"

#include <algorithm>

#include "base/hash.h"
#include "node/model/schema/path.h"
#include "node/model/schema/snapshot.h"
#include "node/model/schema/xattrs.h"

namespace vnetfs::node {

Status validate(const NewEntry& entry) {
  RETURN_IF_ERROR(check_name(entry.name));
  if (entry.name == kSnapshotsName) return Error(Code::invalid_path, "the name is reserved for snapshots");
  const std::vector<Xattr>& xattrs = entry.attributes.xattrs;
  RETURN_IF_ERROR(check_xattrs(xattrs));
  if (entry.attributes.object || entry.attributes.label)
    return Error(Code::invalid_argument, "an object of S3 cannot be buffered");
  if (std::ranges::adjacent_find(xattrs, std::ranges::greater_equal(), &Xattr::name) != xattrs.end())
    return Error(Code::invalid_argument, "the extended attributes are not in order");
  const ByteVector& content = entry.content;
  if (entry.type == FileType::symlink) {
    if (content.empty() || content.size() > kPathMax || std::ranges::find(content, 0) != content.end())
      return Error(Code::invalid_path, "not the target of a symbolic link");
  } else if (content.size() > (entry.type == FileType::regular ? kInlineMax : 0)) {
    return Code::too_large;
  }
  return Status();
}

Id id_of(const NewEntry& entry, std::uint64_t salt, Id drawn) {
  ByteVector text;
  Encoder encoder(text);
  encoder(salt, entry.seed);
  std::copy_n(sha256(text).bytes.begin(), sizeof(std::uint64_t), drawn.bytes.begin() + kInodeNumberAt);
  return drawn;
}

Inode inode_of(const NewEntry& entry) {
  Inode inode{.type = entry.type, .attributes = entry.attributes};
  inode.attributes.mode = entry.type == FileType::symlink ? 0777 : entry.attributes.mode & kModeMask;
  inode.size = entry.content.size();
  if (entry.type == FileType::regular || entry.type == FileType::symlink)
    inode.etag = chunker::etag_of_inline(entry.content);
  if (entry.type == FileType::symlink) inode.target = as_text(entry.content);
  if (entry.type == FileType::character_device || entry.type == FileType::block_device) inode.device = entry.device;
  return inode;
}

}  // namespace vnetfs::node
