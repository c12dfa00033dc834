// Sources and sinks of bytes: files, pipes, memory.
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "base/id.h"
#include "base/task.h"

namespace vnetfs::node {

// The result of one read: bytes, or the length of a hole. Both 0 at the end.
struct Piece {
  std::size_t bytes = 0;
  std::uint64_t hole = 0;
};

// The content_hash() of the chunks of a stream, in their order.
class ChunkHashes {
 public:
  virtual ~ChunkHashes() = default;
  // Of the next chunk, which has this size. All its bytes must have been read; of a short one, also the end.
  virtual Task<Result<Id>> next_hash(std::size_t size) = 0;
};

class ByteSource {
 public:
  virtual ~ByteSource() = default;
  // Fills the front of `into`, which must outlive the call.
  virtual Task<Result<Piece>> read(MutableBytes into) = 0;
  // The same, but the source may keep the buffer to read the piece again later. So the caller must not change it.
  virtual Task<Result<Piece>> read_shared(Buffer into) { return read(into.writable()); }
  // Asks a source that hashes its bytes anyway to hash its chunks in the same pass. `read`: all that it has returned so
  // far. Returns null if it does not, and otherwise an object that lives as long as the source. Such a
  // source has no holes.
  virtual Task<ChunkHashes*> hash_chunks(ByteView /*read*/, std::size_t /*chunk_size*/) { co_return nullptr; }
};

// The first bytes of a stream, which may be all of it.
struct StreamPrefix {
  ByteVector bytes;
  std::uint64_t hole = 0;  // behind the bytes
  bool ended = false;
};
// Reads a little more than a small file, or up to the first hole.
Task<Result<StreamPrefix>> read_prefix(ByteSource& source);

class ByteSink {
 public:
  virtual ~ByteSink() = default;
  // Called in the order of offsets; together, the calls cover the range without gaps.
  virtual Task<Status> write(std::uint64_t offset, Buffer bytes) = 0;
  virtual Task<Status> hole(std::uint64_t offset, std::uint64_t length) = 0;
};

class MemorySource final : public ByteSource {
 public:
  explicit MemorySource(ByteView bytes) : rest_(bytes) {}
  std::size_t left() const { return rest_.size(); }
  Task<Result<Piece>> read(MutableBytes into) override;

 private:
  ByteView rest_;
};

class MemorySink final : public ByteSink {
 public:
  Task<Status> write(std::uint64_t offset, Buffer bytes) override;
  Task<Status> hole(std::uint64_t offset, std::uint64_t length) override;
  ByteVector take() { return std::move(bytes_); }

 private:
  ByteVector bytes_;
};

}  // namespace vnetfs::node
