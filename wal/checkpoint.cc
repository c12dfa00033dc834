#include "wal/checkpoint.h"

#include <algorithm>

#include "base/endian.h"
#include "base/hash.h"
#include "base/limits.h"
#include "wal/files.h"
#include "wal/limits.h"

namespace vnetfs::wal {

namespace {
constexpr std::uint32_t kCheckpointMagic = 0x504B4356;  // "VCKP"
constexpr std::uint16_t kCheckpointVersion = 1;
constexpr std::size_t kBlockHeader = 48;
constexpr std::size_t kPayloadMaxOfBlock = kCheckpointBlock - kBlockHeader;
constexpr std::uint64_t kWholeCheckpointMax = 2 * kGiB;
constexpr std::uint16_t kFlagLast = 1, kFlagEncrypted = 2;
constexpr std::string_view kUnfinished = ".ck.new";

// Each block identifies its file and its position in it.
struct BlockHeader {
  std::uint16_t flags = 0;
  std::uint64_t file_id = 0;
  std::uint64_t number = 0;
  std::uint64_t label = 0;
  std::uint32_t length = 0;
};

void encode(const BlockHeader& header, MutableBytes block, const Cipher* cipher) {
  std::uint8_t* to = block.data();
  store_fields(to, kCheckpointMagic, kCheckpointVersion, header.flags, header.file_id, header.number, header.label,
               header.length, std::uint32_t(0));
  seal_block(block.first(40), block.subspan(kBlockHeader, header.length), cipher);
  std::memset(to + kBlockHeader + header.length, 0, block.size() - kBlockHeader - header.length);
  std::uint64_t payload = xxh3(block.subspan(kBlockHeader));
  store_le(to + 40, xxh3(block.first(40)) ^ payload);
}

// Returns false if magic number or checksum are wrong.
bool decode(ByteView block, BlockHeader& header) {
  const std::uint8_t* from = block.data();
  if (load_le<std::uint32_t>(from) != kCheckpointMagic) return false;
  if (load_le<std::uint64_t>(from + 40) != (xxh3(block.first(40)) ^ xxh3(block.subspan(kBlockHeader)))) return false;
  load_fields(from + 6, header.flags, header.file_id, header.number, header.label, header.length);
  return header.length <= kPayloadMaxOfBlock && (header.flags & ~(kFlagLast | kFlagEncrypted)) == 0 &&
         load_le<std::uint32_t>(from + 36) == 0;
}

// Decrypts a block that decode() has accepted.
Result<ByteView> content_of(const BlockHeader& header, MutableBytes block, const Cipher* cipher,
                            std::string_view path) {
  const bool encrypted = (header.flags & kFlagEncrypted) != 0;
  return open_block(block.first(40), block.subspan(kBlockHeader, header.length), encrypted, cipher, path);
}

void add_to_parity(MutableBytes parity, ByteView block) {
  for (std::size_t i = 0; i < parity.size(); ++i) parity[i] ^= block[i];
}

std::string unfinished_path(const std::string& directory, const std::string& name) {
  return directory + "/" + name + std::string(kUnfinished);
}
}  // namespace

std::optional<CheckpointBlock> decode_checkpoint_block(ByteView bytes, std::uint64_t number, const Cipher* cipher) {
  BlockHeader header;
  if (bytes.size() != kCheckpointBlock || !decode(bytes, header) || header.number != number) return std::nullopt;
  if (load_le<std::uint16_t>(bytes.data() + 4) > kCheckpointVersion) return std::nullopt;
  Buffer memory = Buffer::copy_of(bytes);
  const auto content = content_of(header, memory.writable(), cipher, "the checkpoint");
  if (!content.ok()) return std::nullopt;
  return CheckpointBlock{*content, header.label, (header.flags & kFlagLast) != 0, std::move(memory)};
}

CheckpointWriter::CheckpointWriter(Env& env, std::string directory, std::string name, std::uint64_t label,
                                   const Cipher* cipher)
    : env_(env),
      directory_(std::move(directory)),
      name_(std::move(name)),
      label_(label),
      cipher_(cipher),
      file_id_(env.random().next()),
      buffer_(Buffer::allocate(kCheckpointWrite)) {}

Task<Result<std::unique_ptr<CheckpointWriter>>> CheckpointWriter::create(Env& env, std::string directory,
                                                                         std::string name, std::uint64_t label,
                                                                         const Cipher* cipher) {
  std::unique_ptr<CheckpointWriter> writer(new CheckpointWriter(env, directory, name, label, cipher));
  OpenOptions how;
  how.create = true;
  how.truncate = true;
  std::string path = unfinished_path(directory, name);
  CO_ASSIGN_OR_RETURN(writer->file_, co_await env.disk().open(path, how));
  writer->begin_block();
  co_return writer;
}

void CheckpointWriter::begin_block() {
  block_at_ = filled_;
  filled_ += kBlockHeader + block_seal_bytes(cipher_);
}

void CheckpointWriter::end_block(bool last) {
  BlockHeader header{.flags = last ? kFlagLast : std::uint16_t(0),
                     .file_id = file_id_,
                     .number = blocks_++,
                     .label = label_,
                     .length = static_cast<std::uint32_t>(filled_ - block_at_ - kBlockHeader)};
  if (cipher_) header.flags |= kFlagEncrypted;
  encode(header, buffer_.writable().subspan(block_at_, kCheckpointBlock), cipher_);
  add_to_parity(parity_, buffer_.view().subspan(block_at_));
  filled_ = block_at_ + kCheckpointBlock;
}

Task<Status> CheckpointWriter::flush() {
  ByteView bytes = buffer_.view().first(filled_);
  state_ = co_await file_->write_at(written_, std::span(&bytes, 1));
  written_ += filled_;
  filled_ = 0;
  co_return state_;
}

Task<void> CheckpointWriter::abandon() {
  file_.reset();
  // If that fails, remove_unfinished_checkpoints() removes it later.
  (void)(co_await env_.disk().remove(unfinished_path(directory_, name_))).ok();
}

Task<Status> CheckpointWriter::write(ByteView bytes) {
  while (state_.ok() && !bytes.empty()) {
    std::size_t left = block_at_ + kCheckpointBlock - filled_;
    if (left == 0) {
      end_block(false);
      if (filled_ == buffer_.size()) CO_RETURN_IF_ERROR(co_await flush());
      begin_block();
      continue;
    }
    std::size_t piece = std::min(left, bytes.size());
    std::memcpy(buffer_.writable().data() + filled_, bytes.data(), piece);
    filled_ += piece;
    bytes_ += piece;
    bytes = bytes.subspan(piece);
  }
  co_return state_;
}

Task<Status> CheckpointWriter::finish() {
  CO_RETURN_IF_ERROR(state_);
  end_block(true);
  if (filled_ == buffer_.size()) CO_RETURN_IF_ERROR(co_await flush());
  std::ranges::copy(parity_, buffer_.writable().data() + filled_);
  filled_ += kCheckpointBlock;
  CO_RETURN_IF_ERROR(co_await flush());
  state_ = Error(Code::closed, "the checkpoint is already finished");
  std::string from = unfinished_path(directory_, name_), to = directory_ + "/" + name_;
  Status done = co_await file_->sync();
  CO_RETURN_IF_ERROR(check_first_sync(env_, done, from));
  CO_RETURN_IF_ERROR(co_await env_.disk().rename(from, to));
  done = co_await env_.disk().sync_directory(directory_);
  co_return check_sync(env_, done, directory_);
}

CheckpointReader::CheckpointReader(std::string path, std::unique_ptr<File> file, std::uint64_t size,
                                   const Cipher* cipher)
    : path_(std::move(path)),
      file_(std::move(file)),
      size_(size - std::min<std::uint64_t>(size, kCheckpointBlock)),
      cipher_(cipher),
      buffer_(Buffer::allocate(kCheckpointWrite)) {}

Error CheckpointReader::damaged(std::uint64_t offset, const char* what) const {
  return Error(Code::damaged, path_ + " at " + std::to_string(offset) + ": " + what);
}

Task<Result<std::unique_ptr<CheckpointReader>>> CheckpointReader::open(Env& env, std::string path,
                                                                       const Cipher* cipher) {
  CO_ASSIGN_OR_RETURN(auto file, co_await open_read_only(env.disk(), path));
  CO_ASSIGN_OR_RETURN(std::uint64_t size, co_await file->size());
  std::unique_ptr<CheckpointReader> reader(new CheckpointReader(path, std::move(file), size, cipher));
  CO_RETURN_IF_ERROR(co_await reader->fill());
  if (reader->have_ < kCheckpointBlock) co_return reader->damaged(0, "the file is too short");
  ByteView block = reader->buffer_.view().first(kCheckpointBlock);
  // Magic number and version have the same offsets in all versions.
  auto version = load_le<std::uint16_t>(block.data() + 4);
  if (load_le<std::uint32_t>(block.data()) == kCheckpointMagic && version > kCheckpointVersion)
    co_return Error(Code::unsupported_version, path + " was written by a newer version of this program");
  BlockHeader header;
  if (!decode(block, header) || header.number != 0) co_return reader->damaged(0, "not the first block of a checkpoint");
  const bool encrypted = (header.flags & kFlagEncrypted) != 0;
  CO_RETURN_IF_ERROR(check_key_id(encrypted ? load_le<std::uint64_t>(block.data() + kBlockHeader) : 0, cipher, path));
  reader->file_id_ = header.file_id;
  reader->label_ = header.label;
  co_return reader;
}

Task<Status> CheckpointReader::fill() {
  at_ += have_;
  have_ = taken_ = 0;
  auto wanted = static_cast<std::size_t>(std::min<std::uint64_t>(buffer_.size(), size_ - at_));
  if (wanted == 0) co_return Status();
  MutableBytes into = buffer_.writable().first(wanted);
  const Result<std::size_t> got = co_await file_->read_at(at_, into);
  if (!got.is(Code::io_error)) CO_RETURN_IF_ERROR(got);
  have_ = got.ok() ? *got : wanted;
  BlockHeader header;
  for (std::size_t from = 0; from + kCheckpointBlock <= have_; from += kCheckpointBlock) {
    const MutableBytes block = into.subspan(from, kCheckpointBlock);
    if (got.ok() && decode(block, header)) continue;
    CO_RETURN_IF_ERROR(co_await restore_block(at_ + from, block));
    if (!decode(block, header)) break;
  }
  co_return Status();
}

// Reads a block again, or computes it from all others and the parity block. It stays invalid if both fail.
Task<Status> CheckpointReader::restore_block(std::uint64_t offset, MutableBytes into) {
  BlockHeader header;
  const Result<std::size_t> again = co_await file_->read_at(offset, into);
  if (again.ok() && decode(into, header)) co_return Status();
  ByteVector restored(kCheckpointBlock), other(kCheckpointBlock);
  for (std::uint64_t at = 0; at <= size_; at += kCheckpointBlock) {
    if (at == offset) continue;
    CO_RETURN_IF_ERROR(co_await file_->read_at(at, other));
    add_to_parity(restored, other);
  }
  if (!decode(restored, header)) co_return again.ok() ? Status() : Status(again.error());
  std::ranges::copy(restored, into.begin());
  co_return Status();
}

Result<ByteView> CheckpointReader::take_block() {
  std::uint64_t offset = at_ + taken_;
  MutableBytes block = buffer_.writable().subspan(taken_, kCheckpointBlock);
  BlockHeader header;
  if (!decode(block, header)) return damaged(offset, "a block is damaged");
  if (header.file_id != file_id_ || header.number != blocks_ || header.label != label_)
    return damaged(offset, "a block belongs to another file or position");
  if ((header.flags & kFlagLast) == 0 && header.length != kPayloadMaxOfBlock)
    return damaged(offset, "a block before the last one is not full");
  taken_ += kCheckpointBlock;
  ++blocks_;
  ended_ = (header.flags & kFlagLast) != 0;
  if (ended_ && at_ + taken_ != size_) return damaged(offset, "there is data after the last block");
  return content_of(header, block, cipher_, path_);
}

Task<Result<ByteView>> CheckpointReader::next() {
  if (ended_) co_return ByteView();
  if (taken_ == have_) CO_RETURN_IF_ERROR(co_await fill());
  if (have_ - taken_ < kCheckpointBlock) co_return damaged(at_ + taken_, "the file is truncated");
  co_return take_block();
}

Task<Result<ByteVector>> CheckpointReader::read_rest() {
  if (size_ > kWholeCheckpointMax) co_return Error(Code::too_large, path_ + " is too large");
  ByteVector bytes;
  while (true) {
    CO_ASSIGN_OR_RETURN(const ByteView more, co_await next());
    if (more.empty()) co_return bytes;
    bytes.insert(bytes.end(), more.begin(), more.end());
  }
}

Task<Status> remove_unfinished_checkpoints(Env& env, std::string directory) {
  CO_ASSIGN_OR_RETURN(auto entries, co_await env.disk().list(directory));
  for (const DirectoryEntry& entry : entries) {
    if (entry.directory || !entry.name.ends_with(kUnfinished)) continue;
    std::string path = directory + "/" + entry.name;
    CO_RETURN_IF_ERROR(co_await env.disk().remove(path));
  }
  co_return Status();
}

}  // namespace vnetfs::wal
