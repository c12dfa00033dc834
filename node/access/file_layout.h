// Which bytes of which chunks belong to one version of a file. A chunk may contain others, too: those that were cut off
// or overwritten.
#pragma once

#include <optional>
#include <vector>

#include "node/schema/inode.h"

namespace vnetfs::node {

struct FileLayout {
  struct Range {
    std::uint64_t begin = 0, end = 0;  // without `end`
    VORTEX_FIELDS(begin, end)
  };
  chunker::Manifest manifest;
  std::vector<Range> patched;  // where patches replace the bytes of the manifest; in order, without overlaps
  VORTEX_FIELDS(manifest, patched)

  // `content`: what opening the file has returned with the inode. Nothing unless the file is in chunks, and has valid
  // patches or none.
  static std::optional<FileLayout> of(const Inode& inode, const std::optional<ByteVector>& content);
  // Takes the place of a chunk's id in the token for an encoded layout.
  static Id id_of(ByteView encoded);

  bool is_patched(std::uint64_t offset, std::uint64_t length) const;
  // Overwrites with zeros what patches replace in the file's bytes from `offset` on.
  void erase_patched(std::uint64_t offset, MutableBytes bytes) const;
};

}  // namespace vnetfs::node
