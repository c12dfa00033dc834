#include "node/model/access/chunk_tokens.h"

#include <algorithm>

#include "base/endian.h"
#include "base/hash.h"
#include "chunker/form.h"
#include "node/model/access/rights.h"

namespace vnetfs::node {

namespace {

// A seal begins with the size (3 bytes) and the scope (1) of its grant. The rest is a MAC.
constexpr unsigned kScopeShift = 24;
static_assert(kChunkSizeMax < 1 << kScopeShift);

net::TokenSeal seal_of(const Id& id, ChunkGrant grant, std::uint8_t level, std::int64_t expires,
                       const std::string& access_key, const Id& key) {
  const std::uint32_t packed = std::uint32_t(grant.scope) << kScopeShift | grant.plain_size;
  ByteVector message;
  Encoder encoder(message);
  encoder(id, packed, level, expires, access_key);
  const Id mac = hmac_sha256(key.bytes, message);
  net::TokenSeal seal{};
  store_le(seal.data(), packed);
  std::copy_n(mac.bytes.begin(), seal.size() - sizeof packed, seal.begin() + sizeof packed);
  return seal;
}

ChunkGrant grant_if_whole(const chunker::Extent& extent) {
  const bool raw = !extent.compressed;
  const bool part = extent.chunk_offset > 0 || (raw && chunker::kHeaderSize + extent.length != extent.stored_size);
  if (part) return ChunkGrant{TokenScope::none, 0};
  return ChunkGrant{TokenScope::whole, raw ? 0 : static_cast<std::uint32_t>(extent.length)};
}

}  // namespace

ChunkGrant ChunkGrant::of(const net::ChunkToken& token) {
  const auto packed = load_le<std::uint32_t>(token.seal.data());
  return ChunkGrant{static_cast<TokenScope>(packed >> kScopeShift), packed % (1u << kScopeShift)};
}

Id ChunkTokenSealer::key_of(ByteView secret) { return hmac_sha256(secret, as_bytes("vortex chunk token 2")); }

std::int64_t ChunkTokenSealer::expiry() const {
  return (clock_.wall_now() + kChunkTokenLife).time_since_epoch().count();
}

net::ChunkTokens ChunkTokenSealer::issue(const chunker::Manifest& manifest, const std::string& access_key) const {
  std::vector<Grant> grants;
  for (const chunker::Record& record : manifest.records) grant(grants, manifest.level, record, TokenScope::all);
  return sign(manifest.level, expiry(), grants, access_key);
}

net::ChunkTokens ChunkTokenSealer::issue(const FileLayout& layout, const std::string& access_key) const {
  const std::uint8_t level = layout.manifest.level;
  std::vector<Grant> grants;
  std::uint64_t offset = 0;
  for (const chunker::Record& record : layout.manifest.records) {
    const std::uint64_t length = chunker::record_length(level, record);
    // Only the index of a write log tells what it has replaced.
    const bool replaced = layout.log || layout.is_patched(offset, length);
    grant(grants, level, record, replaced ? TokenScope::none : TokenScope::whole);
    offset += length;
  }
  grants.push_back(Grant{FileLayout::id_of(encode(layout)), ChunkGrant{TokenScope::layout, 0}});
  return sign(level, expiry(), grants, access_key);
}

net::ChunkTokens ChunkTokenSealer::extend(const net::ChunkToken& node, const std::vector<chunker::Record>& records,
                                          const std::string& access_key) const {
  CHECK(node.level > 0);
  const auto level = static_cast<std::uint8_t>(node.level - 1);
  std::vector<Grant> grants;
  for (const chunker::Record& record : records) grant(grants, level, record, ChunkGrant::of(node).scope);
  return sign(level, node.expires, grants, access_key);
}

void ChunkTokenSealer::grant(std::vector<Grant>& grants, std::uint8_t level, const chunker::Record& record,
                             TokenScope scope) {
  Grant next{Id(), ChunkGrant{scope, 0}};
  if (level > 0) {
    next.id = chunker::decode_reference(record)->node;
  } else {
    const chunker::Extent extent = *chunker::decode_extent(record);
    if (extent.is_hole()) return;
    next.id = extent.chunk;
    if (scope == TokenScope::whole) next.grant = grant_if_whole(extent);
  }
  if (grants.empty() || grants.back().id != next.id) grants.push_back(next);
}

net::ChunkTokens ChunkTokenSealer::sign(std::uint8_t level, std::int64_t expires, const std::vector<Grant>& grants,
                                        const std::string& access_key) const {
  net::ChunkTokens tokens;
  const std::vector<Id> keys = keys_();
  if (keys.empty()) return tokens;
  tokens.level = level;
  tokens.expires = expires;
  for (const auto& [id, grant] : grants)
    tokens.chunks.push_back({id, seal_of(id, grant, level, expires, access_key, keys.front())});
  return tokens;
}

bool ChunkTokenSealer::valid(const ChunkId& chunk, const net::ChunkToken& token, const std::string& access_key) const {
  return ChunkGrant::of(token).scope != TokenScope::layout && is_signed(chunk, token, access_key);
}

// A client can store any layout as a file, and gets a token with the same id for its chunk.
bool ChunkTokenSealer::valid_for_layout(ByteView encoded, const net::ChunkToken& token,
                                        const std::string& access_key) const {
  return ChunkGrant::of(token).scope == TokenScope::layout && is_signed(FileLayout::id_of(encoded), token, access_key);
}

bool ChunkTokenSealer::is_signed(const Id& id, const net::ChunkToken& token, const std::string& access_key) const {
  if (clock_.wall_at_least().time_since_epoch().count() >= token.expires) return false;
  const ChunkGrant grant = ChunkGrant::of(token);
  auto fits = [&](const Id& key) {
    return equal_constant_time(seal_of(id, grant, token.level, token.expires, access_key, key), token.seal);
  };
  return std::ranges::any_of(keys_(), fits);
}

Error only_part_readable() {
  return Error(Code::permission_denied, "permission denied: only a part of the chunk belongs to the file");
}

Status check_plain_size(const ChunkGrant& grant, ValueForm form, ByteView value) {
  auto check = [&grant](const auto& header) -> Status {
    if (!header.ok()) return header.error();
    return header->plain_size == grant.plain_size ? Status() : Status(only_part_readable());
  };
  return is_shard(form) ? check(chunker::decode_shard_header(value)) : check(chunker::decode_header(value));
}

bool needs_tokens(const net::PeerInfo& peer) {
  return peer.role != net::Role::member && !(peer.rights && peer.rights->administrator());
}

bool reads_everything(const net::PeerInfo& peer) {
  if (peer.role == net::Role::member) return true;
  const auto* rights = dynamic_cast<const Rights*>(peer.rights.get());
  return rights && rights->allow_all(Permission::read, "/");
}

}  // namespace vnetfs::node
