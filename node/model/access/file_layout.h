// Which bytes of which chunks belong to one version of a file. A chunk may contain others, too: those that were cut off
// or overwritten.
#pragma once

#include <optional>
#include <vector>

#include "node/model/schema/inode.h"
#include "node/model/schema/write_log.h"

namespace vnetfs::node {

struct FileLayout {
  struct Range {
    std::uint64_t begin = 0, end = 0;  // without `end`
    VORTEX_FIELDS(begin, end)
  };
  chunker::Manifest manifest;
  std::vector<Range> patched;   // where patches replace the bytes of the manifest; in order, without overlaps
  std::optional<WriteLog> log;  // unless it is empty. With it, `patched` has offsets in the file, not in the manifest
  VORTEX_FIELDS(manifest, patched, log)

  // `content`: what opening the file has returned with the inode. Nothing unless the file is in chunks, and has valid
  // patches or none.
  static std::optional<FileLayout> of(const Inode& inode, const std::optional<ByteVector>& content);
  // Takes the place of a chunk's id in the token for an encoded layout.
  static Id id_of(ByteView encoded);

  // A layout without a log, in which all bytes of the manifest count as patched that the file does not use. Its readers
  // need the index blocks, so these count as used.
  FileLayout without_log(const LogIndex& index) const;

  // These require a layout without a log.
  bool is_patched(std::uint64_t offset, std::uint64_t length) const;
  // Overwrites with zeros what patches replace in the file's bytes from `offset` on.
  void erase_patched(std::uint64_t offset, MutableBytes bytes) const;
};

}  // namespace vnetfs::node
