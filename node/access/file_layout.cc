#include "node/access/file_layout.h"

#include <algorithm>

#include "base/hash.h"
#include "node/schema/patches.h"

namespace vnetfs::node {

std::optional<FileLayout> FileLayout::of(const Inode& inode, const std::optional<ByteVector>& content) {
  if (!inode.manifest || (inode.patched && !content)) return std::nullopt;
  FileLayout layout;
  layout.manifest = *inode.manifest;
  if (!inode.patched) return layout;
  const auto patches = Patches::decode(*content);
  if (!patches.ok()) return std::nullopt;
  for (const auto& [offset, bytes] : patches->all())
    if (offset < layout.manifest.size) layout.patched.push_back(Range{offset, offset + bytes.size()});
  return layout;
}

Id FileLayout::id_of(ByteView encoded) { return sha256(encoded); }

bool FileLayout::is_patched(std::uint64_t offset, std::uint64_t length) const {
  const auto first = std::ranges::upper_bound(patched, offset, {}, &Range::end);
  return first != patched.end() && first->begin < offset + length;
}

void FileLayout::erase_patched(std::uint64_t offset, MutableBytes bytes) const {
  const std::uint64_t end = offset + bytes.size();
  auto range = std::ranges::upper_bound(patched, offset, {}, &Range::end);
  for (; range != patched.end() && range->begin < end; ++range) {
    const std::uint64_t from = std::max(offset, range->begin), to = std::min(end, range->end);
    std::ranges::fill(bytes.subspan(from - offset, to - from), std::uint8_t(0));
  }
}

}  // namespace vnetfs::node
