// Turns buffered writes into changes that the cluster can store.
#pragma once

#include <vector>

#include "node/client/mount/write_buffer.h"
#include "node/client/transfer/storer.h"

namespace vnetfs::node {

// Usually a single change. Several, in this order, if there are more pieces than one change may have.
std::vector<FileEdit> edits_of(const WriteBuffer& changes);
// The changes as one piece that is appended. They must be consecutive writes.
FileEdit append_of(const WriteBuffer& changes);

// True if the changes are nothing but consecutive bytes.
bool is_one_range(const WriteBuffer& changes);
// Reads the bytes of such changes, which saves the copy that an edit has. The changes must outlive it, and not change.
class WrittenRange final : public ByteSource {
 public:
  explicit WrittenRange(const WriteBuffer& changes) : changes_(changes), next_(offset()) {}
  std::uint64_t offset() const { return changes_.pieces().begin()->first; }
  Task<Result<Piece>> read(MutableBytes into) override;

 private:
  const WriteBuffer& changes_;
  std::uint64_t next_;
};

}  // namespace vnetfs::node
