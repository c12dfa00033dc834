// Clients read the chunks of a file with tokens, which a member issues after it has checked the path. Any holder can
// verify them. The id of a chunk opens nothing, since it is the hash of the content.
//
// A token for a manifest node extends to what the node names: the holder that returns the node issues these tokens. So
// reading a large file needs no further requests.
//
// A key that may not read everything reads only those chunks that belong to the file as a whole. A member reads the
// other bytes for it, with a token for the layout of the file.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "chunker/manifest.h"
#include "net/handshaker.h"
#include "node/model/access/file_layout.h"
#include "node/model/protocol/chunk_read_messages.h"

namespace vnetfs::node {

// Clients then open the file again, through the holder that considers the token expired: its clock may be ahead of that
// of the issuer by any time. A chunk never changes, so a client gains nothing that it could not have read before.
inline constexpr Duration kChunkTokenLife = std::chrono::hours(24);

enum class TokenScope : std::uint8_t {
  all = 0,     // the chunk, or everything below the manifest node
  whole = 1,   // the same, but only chunks that belong to the file as a whole
  none = 2,    // no bytes of the file: only manifest nodes, and where chunks are
  layout = 3,  // no chunk: ranges of a file with this layout
};

// What a token permits. This is the beginning of its seal, which clients can read but not change.
struct ChunkGrant {
  TokenScope scope = TokenScope::all;
  // If not 0, the chunk belongs to the file as a whole only if its content has this size. The extent of a compressed
  // chunk does not tell that, so the header of a copy must be compared.
  std::uint32_t plain_size = 0;

  static ChunkGrant of(const net::ChunkToken& token);
  // A manifest node is readable with any of its tokens.
  static bool withhold_data(const net::ChunkToken& token) {
    return token.level == 0 && of(token).scope == TokenScope::none;
  }
};

// Signs tokens for an access key, and verifies them, with keys that only members know.
class ChunkTokenSealer {
 public:
  // The current keys, newest first: the first signs, all of them verify. None while the node belongs to no cluster.
  using Keys = std::function<std::vector<Id>()>;
  ChunkTokenSealer(const Clock& clock, Keys keys) : clock_(clock), keys_(std::move(keys)) {}
  // Derives a key from the cluster secret.
  static Id key_of(ByteView secret);

  // Tokens for all chunks that a valid manifest names. The caller has checked that the client may read everything.
  net::ChunkTokens issue(const chunker::Manifest& manifest, const std::string& access_key) const;
  // Tokens for the chunks and the layout of a file that the client may read.
  net::ChunkTokens issue(const FileLayout& layout, const std::string& access_key) const;
  // Tokens for what a manifest node names, which are valid as long as that of the node.
  net::ChunkTokens extend(const net::ChunkToken& node, const std::vector<chunker::Record>& records,
                          const std::string& access_key) const;
  // The grant of the token must be checked, too.
  bool valid(const ChunkId& chunk, const net::ChunkToken& token, const std::string& access_key) const;
  bool valid_for_layout(ByteView encoded, const net::ChunkToken& token, const std::string& access_key) const;

 private:
  struct Grant {
    Id id;
    ChunkGrant grant;
  };
  static void grant(std::vector<Grant>& grants, std::uint8_t level, const chunker::Record& record, TokenScope scope);
  net::ChunkTokens sign(std::uint8_t level, std::int64_t expires, const std::vector<Grant>& grants,
                        const std::string& access_key) const;
  std::int64_t expiry() const;
  bool is_signed(const Id& id, const net::ChunkToken& token, const std::string& access_key) const;

  const Clock& clock_;
  const Keys keys_;
};

// The error for a chunk that its token does not open.
Error only_part_readable();
// Compares the size in the grant with the header at the beginning of a copy or shard.
Status check_plain_size(const ChunkGrant& grant, ValueForm form, ByteView value);

// Members and administrators read chunks and their records without tokens: they have access to all metadata.
bool needs_tokens(const net::PeerInfo& peer);
// False for clients that must not learn which content exists outside their paths.
bool reads_everything(const net::PeerInfo& peer);

}  // namespace vnetfs::node
