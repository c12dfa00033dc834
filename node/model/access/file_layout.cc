#include "node/model/access/file_layout.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/hash.h"
#include "node/model/schema/patches.h"

namespace vnetfs::node {

std::optional<FileLayout> FileLayout::of(const Inode& inode, const std::optional<ByteVector>& content) {
  if (!inode.manifest || (inode.patched && !content)) return std::nullopt;
  FileLayout layout{.manifest = *inode.manifest};
  if (!inode.patched) return layout;
  const auto patches = Patches::decode(*content);
  if (!patches.ok()) return std::nullopt;
  if (patches->has_logged()) layout.log = patches->log;
  for (const auto& [offset, bytes] : patches->all())
    if (layout.log || offset < layout.manifest.size) layout.patched.push_back(Range{offset, offset + bytes.size()});
  return layout;
}

Id FileLayout::id_of(ByteView encoded) { return sha256(encoded); }

FileLayout FileLayout::without_log(const LogIndex& index) const {
  std::vector<Range> used;
  for (const IndexBlock& block : log->blocks)
    used.push_back(Range{log->offset_of(block.position), log->offset_of(block.position) + block.length});
  auto use = [&index, &used](std::uint64_t begin, std::uint64_t end) {
    while (begin < end) {
      const LogIndex::Range range = index.find(begin, end);
      if (range.stored) used.push_back(Range{*range.stored, *range.stored + range.length});
      begin += range.length;
    }
  };
  std::uint64_t unpatched = 0;
  for (const Range& patch : patched) use(std::exchange(unpatched, patch.end), patch.begin);
  use(unpatched, chunker::kFileSizeMax);
  used.push_back(Range{manifest.size, manifest.size});
  std::ranges::sort(used, {}, &Range::begin);
  FileLayout plain{.manifest = manifest};
  std::uint64_t unused = 0;
  for (const Range& range : used) {
    if (unused < range.begin) plain.patched.push_back(Range{unused, range.begin});
    unused = std::max(unused, range.end);
  }
  return plain;
}

bool FileLayout::is_patched(std::uint64_t offset, std::uint64_t length) const {
  CHECK(!log);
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
