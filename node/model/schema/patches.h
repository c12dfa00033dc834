// Small changes of a file in chunks, which apply on top of its manifest. Without them, each change would cost a chunk.
// They are in edit records (edit_records.h); copies and versions of a file have them in the content record.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "base/codec.h"
#include "base/limits.h"
#include "base/result.h"
#include "node/model/schema/write_log.h"

namespace vnetfs::node {

// The maximum size of the content record of a file in chunks.
inline constexpr std::size_t kPatchesMax = 160 * kKiB;

class Patches {
 public:
  // `damaged` when the bytes are not valid patches.
  static Result<Patches> decode(ByteView bytes);
  ByteVector encode() const;
  std::size_t encoded_size() const;
  // Decodes only the log; nothing if there is no valid one.
  static std::optional<WriteLog> log_in(ByteView bytes);

  // Earlier changes, between the manifest and the patches. A compaction leaves an empty log.
  std::optional<WriteLog> log;
  bool has_logged() const { return log && !log->empty(); }

  // Later bytes replace earlier ones.
  void write(std::uint64_t offset, ByteView bytes);

  bool empty() const { return patches_.empty(); }
  // By offset, without overlaps; none is empty.
  const std::map<std::uint64_t, ByteVector>& all() const { return patches_; }
  // Copies what was patched over the bytes from `offset` on.
  void apply(std::uint64_t offset, MutableBytes bytes) const;
  // True when all of these bytes were patched, by a single patch.
  bool cover(std::uint64_t offset, std::uint64_t length) const;
  // The first patched byte from `offset` on; UINT64_MAX if there is none.
  std::uint64_t next(std::uint64_t offset) const;
  // The end of the patch that contains the offset; the offset if none does.
  std::uint64_t end_at(std::uint64_t offset) const;

 private:
  static constexpr std::size_t kCountSize = 4, kOverhead = 12;  // offset and length

  std::map<std::uint64_t, ByteVector>::const_iterator containing(std::uint64_t offset) const;

  std::map<std::uint64_t, ByteVector> patches_;
  std::size_t size_ = 0;  // of all bytes
};

}  // namespace vnetfs::node
