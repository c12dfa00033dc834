#include "node/model/ledger/content_digest.h"

#include <algorithm>
#include <istream>
#include <iterator>
#include <vector>

#include "base/hash.h"
#include "base/limits.h"
#include "chunker/salt.h"
#include "node/model/ledger/text_fields.h"

namespace vnetfs::node {

namespace {

// Clears the bytes that a salt changes.
Id without_salt(const Id& id) { return chunker::salted(id, chunker::salt_of(id, Id())); }

// Passes the next bytes to `take`, in whole blocks except at their end. False if they are missing.
bool read_next(std::istream& stream, std::uint64_t length, auto take) {
  for (std::string bytes; length > 0; length -= bytes.size()) {
    bytes.resize(std::min<std::uint64_t>(length, 8 * kChunkCheckBlock));
    if (!stream.read(bytes.data(), std::ssize(bytes))) return false;
    take(as_bytes(bytes));
  }
  return true;
}

std::optional<Id> sha256_of_next(std::istream& stream, std::uint64_t length) {
  Sha256 hash;
  if (!read_next(stream, length, [&hash](ByteView bytes) { hash.update(bytes); })) return std::nullopt;
  return hash.finish();
}

std::optional<Id> content_hash_of_next(std::istream& stream, std::uint64_t length) {
  std::vector<Id> blocks;
  auto take = [&blocks](ByteView bytes) { std::ranges::copy(sha256_of_blocks(bytes), std::back_inserter(blocks)); };
  if (!read_next(stream, length, take)) return std::nullopt;
  return content_hash_of_blocks(blocks);
}

// A hole has the id zero. Nothing if the stream has other bytes than zeros there.
std::optional<Id> hash_of_hole(std::istream& stream, std::uint64_t length) {
  bool zeros = true;
  auto take = [&zeros](ByteView bytes) { zeros = zeros && std::ranges::count(bytes, 0) == std::ssize(bytes); };
  if (!read_next(stream, length, take) || !zeros) return std::nullopt;
  return Id();
}

std::optional<Id> hash_of_extents(std::istream& stream, std::uint64_t size, std::string_view lengths,
                                  auto hash_of_chunk) {
  Sha256 ids;
  while (!lengths.empty()) {
    const bool hole = take_prefix(lengths, "z");
    const std::optional<std::uint64_t> length = decimal_field(take_field(lengths, ','));
    if (!length || *length > size) return std::nullopt;
    const std::optional<Id> id = hole ? hash_of_hole(stream, *length) : hash_of_chunk(stream, *length);
    if (!id) return std::nullopt;
    ids.update(without_salt(*id).bytes);
    size -= *length;
  }
  return size == 0 ? std::optional(ids.finish()) : std::nullopt;
}

}  // namespace

std::string content_digest(std::uint64_t size, ByteView hash) { return std::to_string(size) + ":" + to_hex(hash); }

std::string content_digest(const Inode& file) {
  if (file.small()) return content_digest(file.size, file.etag);
  if (!file.manifest || file.patched || file.manifest->level > 0) return std::string();
  Sha256 ids;
  std::string lengths;
  for (const chunker::Record& record : file.manifest->records) {
    const Result<chunker::Extent> extent = chunker::decode_extent(record);
    if (!extent.ok() || extent->chunk_offset != 0) return std::string();
    ids.update(without_salt(extent->chunk).bytes);
    lengths.append(lengths.empty() ? ":" : ",")
        .append(extent->is_hole() ? "z" : "")
        .append(std::to_string(extent->length));
  }
  return content_digest(file.size, ids.finish().bytes) + lengths;
}

bool has_content(std::istream& stream, std::uint64_t size, std::string_view digest) {
  if (decimal_field(take_field(digest, ':')) != size) return false;
  const std::string_view expected = take_field(digest, ':');
  auto matches = [&](auto hash_of_next) {
    stream.clear();
    stream.seekg(0);
    const std::optional<Id> found =
        digest.empty() ? hash_of_next(stream, size) : hash_of_extents(stream, size, digest, hash_of_next);
    return found && expected.size() >= 2 * sizeof(chunker::Etag) && found->hex().starts_with(expected);
  };
  // A ledger that was restored from a backup of format 1 has the SHA-256 of each chunk.
  return (!digest.empty() && matches(content_hash_of_next)) || matches(sha256_of_next);
}

}  // namespace vnetfs::node
