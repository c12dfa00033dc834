#include "node/model/schema/new_entry.h"

#include <algorithm>

#include "base/hash.h"
#include "node/model/schema/path.h"
#include "node/model/schema/snapshot.h"
#include "node/model/schema/xattrs.h"

namespace vnetfs::node {

namespace {

// A larger file takes longer to send than the commits that its buffering would save.
constexpr std::uint32_t kEntryChunkMax = 1 * kMiB;

Status check_entry_chunk(const NewEntry& entry) {
  const chunker::Manifest& manifest = entry.chunk->manifest;
  RETURN_IF_ERROR(chunker::validate(manifest));
  if (entry.type != FileType::regular || !entry.content.empty() || !only_chunk_of(manifest) || manifest.holes != 0)
    return Error(Code::invalid_argument, "the content of a buffered file is either inline, or one chunk");
  return Status();
}

}  // namespace

std::uint32_t entry_chunk_max(const FilePolicy& policy) {
  const chunker::CutPolicy& cut = policy.chunks.cut;
  return cut.kind == chunker::Cutting::fixed ? std::min(cut.average, kEntryChunkMax) : 0;
}

Status validate(const NewEntry& entry) {
  RETURN_IF_ERROR(check_name(entry.name));
  if (entry.name == kSnapshotsName) return Error(Code::invalid_path, "the name is reserved for snapshots");
  if (!entry.link.empty()) {
    RETURN_IF_ERROR(check_name(entry.link));
    if (entry.link == kSnapshotsName || entry.type != FileType::regular)
      return Error(Code::invalid_argument, "not a second name of a regular file");
  }
  const std::vector<Xattr>& xattrs = entry.attributes.xattrs;
  RETURN_IF_ERROR(check_xattrs(xattrs));
  if (entry.attributes.object || entry.attributes.label)
    return Error(Code::invalid_argument, "an object of S3 cannot be buffered");
  if (std::ranges::adjacent_find(xattrs, std::ranges::greater_equal(), &Xattr::name) != xattrs.end())
    return Error(Code::invalid_argument, "the extended attributes are not in order");
  if (entry.chunk) return check_entry_chunk(entry);
  const ByteVector& content = entry.content;
  if (entry.type == FileType::symlink) {
    if (content.empty() || content.size() > kPathMax || std::ranges::contains(content, 0))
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
  if (entry.chunk) set_content(inode, *entry.chunk);
  return inode;
}

void set_content(Inode& file, const EntryChunk& chunk) {
  file.size = chunk.manifest.size;
  file.etag = chunk.manifest.file_etag();
  file.manifest = chunk.manifest;
}

}  // namespace vnetfs::node
