// Checkpoint files: large state, written as a whole and verified block by block when it is read. A checkpoint is
// written to a temporary file, synced and renamed, so that its name always refers to a complete checkpoint.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/cipher.h"
#include "base/env.h"
#include "base/limits.h"

namespace vnetfs::wal {

// Size of a block including its header, and of one write.
inline constexpr std::size_t kCheckpointBlock = 4 * kKiB;
inline constexpr std::size_t kCheckpointWrite = 1 * kMiB;
static_assert(kCheckpointWrite % kCheckpointBlock == 0);

class CheckpointWriter {
 public:
  // `directory` must exist. `label` is stored for the caller, for example a format version.
  static Task<Result<std::unique_ptr<CheckpointWriter>>> create(Env& env, std::string directory, std::string name,
                                                                std::uint64_t label, const Cipher* cipher = nullptr);
  // Without a successful finish() the previous checkpoint stays. abandon() or remove_unfinished_checkpoints() remove
  // the temporary file.
  ~CheckpointWriter() = default;

  // Appends bytes. Writes to disk only when the buffer is full.
  Task<Status> write(ByteView bytes);
  // On success the checkpoint is durable and has replaced the previous one.
  Task<Status> finish();
  // After an error: frees the space of the temporary file. Nothing may follow.
  Task<void> abandon();
  std::uint64_t bytes() const { return bytes_; }

 private:
  CheckpointWriter(Env& env, std::string directory, std::string name, std::uint64_t label, const Cipher* cipher);
  Task<Status> flush();
  void begin_block();
  void end_block(bool last);

  Env& env_;
  const std::string directory_, name_;
  const std::uint64_t label_;
  const Cipher* const cipher_;
  std::uint64_t file_id_ = 0;
  std::unique_ptr<File> file_;
  Buffer buffer_;
  ByteVector parity_ = ByteVector(kCheckpointBlock);  // the XOR of all finished blocks
  std::size_t filled_ = 0;                            // bytes in the buffer, including the unfinished block
  std::size_t block_at_ = 0;
  std::uint64_t written_ = 0;
  std::uint64_t blocks_ = 0;
  std::uint64_t bytes_ = 0;
  Status state_;
};

class CheckpointReader {
 public:
  // Errors: `not_found`, `damaged`, `unsupported_version`, `bad_config` for the wrong cipher.
  static Task<Result<std::unique_ptr<CheckpointReader>>> open(Env& env, std::string path,
                                                              const Cipher* cipher = nullptr);
  std::uint64_t label() const { return label_; }
  // Returns the next bytes, valid until the next call; empty at the end. Returns `damaged`, with file and offset, if
  // the file has the wrong length, or more than one block does not match its checksum.
  Task<Result<ByteView>> next();
  // All that next() would return. `too_large` beyond 2 GiB.
  Task<Result<ByteVector>> read_rest();

 private:
  CheckpointReader(std::string path, std::unique_ptr<File> file, std::uint64_t size, const Cipher* cipher);
  Error damaged(std::uint64_t offset, const char* what) const;
  Task<Status> fill();
  Task<Status> restore_block(std::uint64_t offset, MutableBytes into);
  Result<ByteView> take_block();

  const std::string path_;
  std::unique_ptr<File> file_;
  const std::uint64_t size_;  // without the parity block
  const Cipher* const cipher_;
  Buffer buffer_;
  std::size_t have_ = 0, taken_ = 0;
  std::uint64_t at_ = 0;  // file offset of the buffer
  std::uint64_t file_id_ = 0;
  std::uint64_t label_ = 0;
  std::uint64_t blocks_ = 0;
  bool ended_ = false;
};

// A single block, for readers that continue after a damaged one.
struct CheckpointBlock {
  ByteView payload;
  std::uint64_t label = 0;
  bool last = false;
  Buffer memory;  // holds the payload
};

// Nothing unless `bytes` are the intact block with this number, counted from 0, and the cipher is the right one.
std::optional<CheckpointBlock> decode_checkpoint_block(ByteView bytes, std::uint64_t number,
                                                       const Cipher* cipher = nullptr);

// Removes the temporary files that a crash left behind.
Task<Status> remove_unfinished_checkpoints(Env& env, std::string directory);

}  // namespace vnetfs::wal
