#include "node/gateway/objects/object_cipher.h"

#include <algorithm>

#include "base/check.h"
#include "base/hash.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

namespace {

// The size of the salt of an object, its check value, and an ETag.
constexpr std::size_t kCipherValueSize = 16;
// An attribute is encrypted as a block of a part that no object has.
constexpr EncryptedBlock kAttributeBlock{.part = 0xffff, .last = true};

std::string derived_digits(const SecretKey& key, std::string_view label, std::string_view text) {
  return to_hex(key.derive(label, as_bytes(text)).bytes().first(kCipherValueSize));
}

Nonce nonce_of_block(const EncryptedBlock& block) {
  Nonce nonce{};
  for (std::size_t i = 0; i < 8; ++i) nonce[i] = static_cast<std::uint8_t>(block.index >> (8 * i));
  nonce[8] = static_cast<std::uint8_t>(block.part);
  nonce[9] = static_cast<std::uint8_t>(block.part >> 8);
  nonce[10] = block.last;
  return nonce;
}

}  // namespace

ObjectCipher::ObjectCipher(const SecretKey& customer_key, std::string_view salt)
    : key_(customer_key.derive("vortex sse-c object", as_bytes(salt))),
      layout_(std::string(salt) + derived_digits(key_, "check", salt)) {}

ObjectCipher ObjectCipher::create(const SecretKey& customer_key, Random& random) {
  std::array<std::uint8_t, kCipherValueSize> salt;
  random.fill(salt);
  return ObjectCipher(customer_key, to_hex(salt));
}

std::optional<ObjectCipher> ObjectCipher::open(const SecretKey& customer_key, EncryptedLayout layout) {
  ObjectCipher cipher(customer_key, layout.key_check().substr(0, 2 * kCipherValueSize));
  if (!equal_constant_time(as_bytes(cipher.layout_.key_check()), as_bytes(layout.key_check()))) return std::nullopt;
  cipher.layout_ = std::move(layout);
  return cipher;
}

std::string ObjectCipher::etag(std::uint64_t part, const std::string& md5) const {
  return derived_digits(key_, "etag", std::to_string(part) + " " + md5);
}

void ObjectCipher::conceal_checksums(node::Attributes& attributes, Random& random) const {
  if (!attributes.object) return;
  for (std::string* text : {&attributes.object->checksum, &attributes.object->parts}) {
    if (text->empty()) continue;
    ByteVector stored(text->size() + EncryptedBlock::kOverhead);
    random.fill(MutableBytes(stored).first(EncryptedBlock::kSaltSize));
    seal_block(kAttributeBlock, as_bytes(*text), stored);
    *text = to_base64(stored);
  }
}

void ObjectCipher::reveal_checksums(node::Attributes& attributes) const {
  if (!attributes.object) return;
  for (std::string* text : {&attributes.object->checksum, &attributes.object->parts}) {
    if (text->empty()) continue;
    // An upload that was completed without the key has the sizes of its parts in the clear.
    const auto stored = from_base64(*text);
    if (!stored || stored->size() <= EncryptedBlock::kOverhead) continue;
    ByteVector plain(stored->size() - EncryptedBlock::kOverhead);
    if (open_block(kAttributeBlock, *stored, plain)) *text = as_text(plain);
  }
}

void ObjectCipher::seal_block(const EncryptedBlock& block, ByteView plain, MutableBytes stored) const {
  const ByteView salt = stored.first(EncryptedBlock::kSaltSize);
  aead_seal(key_.derive("part", salt), nonce_of_block(block), salt, plain, stored.subspan(salt.size(), plain.size()),
            stored.last(kTagSize));
}

bool ObjectCipher::open_block(const EncryptedBlock& block, ByteView stored, MutableBytes plain) const {
  const ByteView salt = stored.first(EncryptedBlock::kSaltSize);
  return aead_open(key_.derive("part", salt), nonce_of_block(block), salt, stored.subspan(salt.size(), plain.size()),
                   stored.last(kTagSize), plain);
}

EncryptingSource::EncryptingSource(const ObjectCipher& cipher, std::uint64_t part, node::ByteSource& plain,
                                   Random& random)
    : cipher_(cipher),
      source_(plain),
      next_{.part = part},
      plain_(EncryptedBlock::kSizeMax + 1),
      stored_(EncryptedBlock::kSaltSize) {
  random.fill(stored_);
}

Task<Status> EncryptingSource::seal_next() {
  while (filled_ < plain_.size() && !next_.last) {
    CO_ASSIGN_OR_RETURN(const node::Piece piece, co_await source_.read(MutableBytes(plain_).subspan(filled_)));
    CHECK(piece.hole == 0);
    filled_ += piece.bytes;
    next_.last = piece.bytes == 0;
  }
  const std::size_t size = std::min(filled_, EncryptedBlock::kSizeMax);
  stored_.resize(size + EncryptedBlock::kOverhead);
  cipher_.seal_block(next_, ByteView(plain_).first(size), stored_);
  unread_ = stored_;
  plain_.front() = plain_.back();
  filled_ -= size;
  next_.offset += size;
  ++next_.index;
  co_return Status();
}

Task<Result<node::Piece>> EncryptingSource::read(MutableBytes into) {
  if (unread_.empty() && !next_.last) CO_RETURN_IF_ERROR(co_await seal_next());
  const node::Piece piece{.bytes = std::min(into.size(), unread_.size())};
  std::copy_n(unread_.begin(), piece.bytes, into.begin());
  unread_ = unread_.subspan(piece.bytes);
  co_return piece;
}

EncryptedLayout EncryptingSource::layout() const {
  EncryptedLayout layout(cipher_.layout().key_check());
  CHECK(layout.add(next_.part, next_.offset));
  return layout;
}

RangeDecryptor::RangeDecryptor(const ObjectCipher& cipher, ByteRange range)
    : cipher_(cipher), next_(range.first), end_(range.first + range.length) {
  if (range.length == 0) return;
  const EncryptedBlock last = cipher.layout().block_at(end_ - 1);
  stored_range_.first = cipher.layout().block_at(next_).stored_offset;
  stored_range_.length = last.stored_offset + last.size + EncryptedBlock::kOverhead - stored_range_.first;
}

Status RangeDecryptor::decrypt(const EncryptedBlock& block) {
  const ByteView salt = ByteView(block_).first(EncryptedBlock::kSaltSize);
  // With another salt, the block is from another upload of the same part.
  if (block.index == 0 || salt_.empty()) salt_ = to_vector(salt);
  plain_.resize(plain_.size() + block.size);
  const MutableBytes plain = MutableBytes(plain_).last(block.size);
  if (!std::ranges::equal(salt, salt_) || !cipher_.open_block(block, block_, plain))
    return Error(Code::damaged, "the encrypted object was altered near byte " + std::to_string(block.offset));
  const std::uint64_t wanted = std::min(end_, block.offset + block.size) - next_;
  std::shift_left(plain.begin(), plain.end(), static_cast<std::ptrdiff_t>(next_ - block.offset));
  plain_.resize(plain_.size() - block.size + wanted);
  next_ += wanted;
  block_.clear();
  return Status();
}

Result<ByteView> RangeDecryptor::add(ByteView stored) {
  plain_.clear();
  while (!stored.empty() && next_ < end_) {
    const EncryptedBlock block = cipher_.layout().block_at(next_);
    const std::size_t missing = block.size + EncryptedBlock::kOverhead - block_.size();
    const ByteView taken = stored.first(std::min(missing, stored.size()));
    block_.insert(block_.end(), taken.begin(), taken.end());
    stored = stored.subspan(taken.size());
    if (taken.size() == missing) RETURN_IF_ERROR(decrypt(block));
  }
  return ByteView(plain_);
}

}  // namespace vnetfs::gateway
