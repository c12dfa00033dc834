#include "node/client/transfer/cache_segment.h"

#include <algorithm>
#include <iterator>

#include "base/aead.h"
#include "base/endian.h"
#include "base/limits.h"

namespace vnetfs::node {

namespace {

// A range is encrypted in blocks, so that a page can be read and verified without the rest.
constexpr std::size_t kPlainBlock = 16 * kKiB, kSealedBlock = kPlainBlock + kTagSize;
// Switching to another thread takes longer than decrypting so many bytes.
constexpr std::size_t kDecryptedInlineMax = 64 * kKiB;

std::uint64_t sealed_size(std::uint64_t length) { return length + (length + kPlainBlock - 1) / kPlainBlock * kTagSize; }

SecretKey key_of_range(const ContentKey& key, const CachedRange& range) {
  return key.secret.derive("range", encode(range));
}

Nonce nonce_of_block(std::uint64_t block) {
  Nonce nonce{};
  store_le(nonce.data(), block);
  return nonce;
}

Buffer seal_blocks(const SecretKey& key, ByteView plain) {
  Buffer sealed = Buffer::allocate(sealed_size(plain.size()));
  for (std::size_t block = 0; !plain.empty(); ++block) {
    const std::size_t size = std::min(plain.size(), kPlainBlock);
    const MutableBytes out = sealed.writable().subspan(block * kSealedBlock, size + kTagSize);
    aead_seal(key, nonce_of_block(block), ByteView(), plain.first(size), out.first(size), out.last(kTagSize));
    plain = plain.subspan(size);
  }
  return sealed;
}

// `sealed` has the blocks that contain the bytes of a range from `from` on. They are decrypted in place.
Status open_blocks(const SecretKey& key, MutableBytes sealed, std::uint64_t from, MutableBytes into) {
  while (!into.empty()) {
    const MutableBytes block = sealed.first(std::min(sealed.size(), kSealedBlock));
    const MutableBytes text = block.first(block.size() - kTagSize);
    if (!aead_open(key, nonce_of_block(from / kPlainBlock), ByteView(), text, block.last(kTagSize), text))
      return Code::damaged;
    const std::size_t skipped = from % kPlainBlock, count = std::min(text.size() - skipped, into.size());
    std::ranges::copy(text.subspan(skipped, count), into.begin());
    sealed = sealed.subspan(block.size());
    into = into.subspan(count);
    from += count;
  }
  return Status();
}

Task<Status> read_sealed(Env& env, File& file, const ContentKey& key, CachedRange range, std::uint64_t from,
                         MutableBytes into) {
  const std::uint64_t begin = from / kPlainBlock * kSealedBlock;
  const std::uint64_t end = (from + into.size() + kPlainBlock - 1) / kPlainBlock * kSealedBlock;
  Buffer sealed = Buffer::allocate(std::min(end, sealed_size(range.length)) - begin);
  CO_ASSIGN_OR_RETURN(const std::size_t got, co_await file.read_at(range.position + begin, sealed.writable()));
  if (got < sealed.size()) co_return Code::damaged;
  auto work = [&] { return open_blocks(key_of_range(key, range), sealed.writable(), from, into); };
  if (into.size() <= kDecryptedInlineMax) co_return work();
  co_return co_await env.pool().run(std::move(work));
}

Task<Status> write_piece(File& file, std::uint64_t position, ByteView bytes) {
  const std::span<const ByteView> pieces(&bytes, 1);
  co_return co_await file.write_at(position, pieces);
}

bool is_plausible(const CachedRange& range, std::uint64_t data_bytes) {
  return range.length > 0 && range.length <= kChunkSizeMax && range.end() > range.offset &&
         range.position <= data_bytes && sealed_size(range.length) <= data_bytes - range.position;
}

}  // namespace

ContentKey::ContentKey(const SecretKey& cache_key, const Id& content)
    : secret(cache_key.derive("content", content.bytes)),
      name(load_le<std::uint64_t>(secret.derive("name", ByteView()).bytes().data())) {}

CacheSegment::Size CacheSegment::Size::of_range(std::uint64_t length) { return {sealed_size(length), 1}; }

Task<Status> CacheSegment::open() {
  OpenOptions how;
  how.create = true;
  CO_ASSIGN_OR_RETURN(data_, co_await env_.disk().open(path_ + std::string(kDataSuffix), how));
  CO_ASSIGN_OR_RETURN(index_, co_await env_.disk().open(path_ + std::string(kIndexSuffix), how));
  ByteVector records(size_.records * CachedRange::kEncodedSize);
  if (!records.empty()) CO_RETURN_IF_ERROR(co_await index_->read_at(0, records));
  for (std::size_t at = 0; at < records.size(); at += CachedRange::kEncodedSize) {
    const auto range = decode<CachedRange>(ByteView(records).subspan(at, CachedRange::kEncodedSize));
    if (range.ok() && is_plausible(*range, size_.data_bytes)) insert(*range);
  }
  co_return Status();
}

Task<Status> CacheSegment::remove_files() {
  for (const std::string_view suffix : {kIndexSuffix, kDataSuffix}) {
    const Status removed = co_await env_.disk().remove(path_ + std::string(suffix));
    if (!removed.ok() && !removed.is(Code::not_found)) co_return removed;
  }
  co_return Status();
}

const CachedRange* CacheSegment::find(std::uint64_t name, std::uint64_t offset) const {
  const auto after = ranges_.upper_bound({.name = name, .offset = offset});
  if (after == ranges_.begin()) return nullptr;
  const CachedRange& range = *std::prev(after);
  return range.name == name && range.end() > offset ? &range : nullptr;
}

// The newer range replaces those around it, too: it was appended because they are damaged.
void CacheSegment::insert(const CachedRange& range) {
  while (const CachedRange* around = find(range.name, range.offset)) {
    if (around->end() < range.end()) break;
    ranges_.erase(ranges_.find(*around));
  }
  auto inside = ranges_.lower_bound(range);
  while (inside != ranges_.end() && inside->name == range.name && inside->end() <= range.end())
    inside = ranges_.erase(inside);
  ranges_.insert(inside, range);
}

Task<Status> CacheSegment::read(const ContentKey& key, CachedRange range, std::uint64_t offset, MutableBytes into) {
  CHECK(range.offset <= offset && offset + into.size() <= range.end());
  const Status done = co_await read_sealed(env_, *data_, key, range, offset - range.offset, into);
  if (done.ok()) co_return done;
  ranges_.erase(range);
  co_return done.is(Code::damaged) ? Error(Code::damaged, path_ + " has a damaged range") : done.error();
}

Task<Status> CacheSegment::append(const ContentKey& key, std::uint64_t offset, ByteView bytes) {
  const CachedRange range{.name = key.name,
                          .offset = offset,
                          .length = static_cast<std::uint32_t>(bytes.size()),
                          .salt = static_cast<std::uint32_t>(env_.random().next()),
                          .position = size_.data_bytes};
  auto work = [&] { return seal_blocks(key_of_range(key, range), bytes); };
  const Buffer sealed = co_await env_.pool().run(std::move(work));
  const ByteVector record = encode(range);
  CO_RETURN_IF_ERROR(co_await write_piece(*data_, range.position, sealed));
  CO_RETURN_IF_ERROR(co_await write_piece(*index_, size_.records * CachedRange::kEncodedSize, record));
  size_.data_bytes += sealed.size();
  ++size_.records;
  insert(range);
  co_return Status();
}

}  // namespace vnetfs::node
