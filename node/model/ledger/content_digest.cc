#include "node/model/ledger/content_digest.h"

#include <istream>

#include "base/hash.h"
#include "chunker/salt.h"
#include "node/model/ledger/text_fields.h"

namespace vnetfs::node {

namespace {

// Clears the bytes that a salt changes.
Id without_salt(const Id& id) { return chunker::salted(id, chunker::salt_of(id, Id())); }

// Hashes the next bytes. A hole has the id zero. Nothing if they are missing, or a hole has other bytes than zeros.
std::optional<Id> hash_of_next(std::istream& stream, std::uint64_t length, bool hole) {
  Sha256 hash;
  for (std::string bytes; length > 0; length -= bytes.size()) {
    bytes.resize(std::min<std::uint64_t>(length, 256 * kKiB));
    if (!stream.read(bytes.data(), std::ssize(bytes))) return std::nullopt;
    if (hole && bytes.find_first_not_of('\0') != std::string::npos) return std::nullopt;
    if (!hole) hash.update(as_bytes(bytes));
  }
  return hole ? Id() : hash.finish();
}

std::optional<Id> hash_of_extents(std::istream& stream, std::uint64_t size, std::string_view lengths) {
  Sha256 ids;
  while (!lengths.empty()) {
    const bool hole = take_prefix(lengths, "z");
    const std::optional<std::uint64_t> length = decimal_field(take_field(lengths, ','));
    const std::optional<Id> id = length && *length <= size ? hash_of_next(stream, *length, hole) : std::nullopt;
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
  stream.clear();
  stream.seekg(0);
  const std::optional<Id> found =
      digest.empty() ? hash_of_next(stream, size, false) : hash_of_extents(stream, size, digest);
  return found && expected.size() >= 2 * sizeof(chunker::Etag) && found->hex().starts_with(expected);
}

}  // namespace vnetfs::node
