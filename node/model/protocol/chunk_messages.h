// Requests that store, copy, verify and erase chunks.
#pragma once

#include "net/messages/file_system.h"
#include "node/model/schema/chunk_record.h"
#include "node/model/schema/receipt.h"

namespace vnetfs::net {

// The tenant whose limits a relayed copy counts for, as in KeyIdentity.
struct RelayedTenant {
  std::string name;
  std::int64_t created_ns = 0;
  std::uint64_t bytes_per_s = 0;
  VORTEX_FIELDS(name, created_ns, bytes_per_s)
};

// What the node that relays a chunk knows of its bytes. Unless that is nothing, the others need not hash them.
enum class RelayedBytes : std::uint8_t {
  unknown,
  trusted,   // they come from a key that may read everything
  verified,  // they match the id
};
constexpr RelayedBytes max_enum_value(RelayedBytes) { return RelayedBytes::verified; }

// Stores a chunk; the payload is its stored form. The response is a sealed receipt for a
// copy that becomes durable with SyncChunks. Members also store shards, with the id of the chunk; `exists` if the
// node has one of this form with other bytes.
struct PutChunkRequest {
  ChunkId id;
  std::uint16_t form = 0;
  // The node may pass the chunk on to these with PutRelayedChunk.
  std::vector<NodeId> relay_to;
  std::optional<RelayedTenant> tenant;  // set by the node that relays; ignored in PutChunk
  bool relay_only = false;              // the node is no owner: it keeps no copy, and its own receipt is empty
  std::optional<Id> voucher;            // a gateway has computed the id (node/model/access/chunk_voucher.h)
  bool sync = false;                    // the receipt is for a durable copy; ignored in PutRelayedChunk
  // Like `tenant`.
  RelayedBytes bytes = RelayedBytes::unknown;
  VORTEX_FIELDS(id, form, kExtensions, relay_to, tenant, relay_only, voucher, sync, bytes)
};

struct PutChunkResponse {
  node::Receipt receipt;
  bool existed = false;                // the chunk was stored already; the new copy has a new number anyway
  std::vector<node::Receipt> relayed;  // of those that have taken it
  VORTEX_FIELDS(receipt, existed, kExtensions, relayed)
};

// Returns a receipt with a new copy number for a chunk that is stored already, without sending it. `not_found` if it is
// not. Only members find shards: by their value id, or by the chunk id and `code`.
struct TouchChunkRequest {
  ChunkId id;
  chunker::CodePolicy code;
  VORTEX_FIELDS(id, code)
};

struct TouchChunkResponse {
  node::Receipt receipt;
  VORTEX_FIELDS(receipt)
};

// Makes copies durable and returns their receipts, marked as durable. `forgotten` if the node has restarted since it
// issued one of them: then that copy may be lost.
struct SyncChunksRequest {
  std::vector<node::Receipt> receipts;
  VORTEX_FIELDS(receipts)
};

struct SyncChunksResponse {
  std::vector<node::Receipt> receipts;
  VORTEX_FIELDS(receipts)
};

// Durably erases the copies up to this number. Later copies stay; this is not an error.
struct EraseChunkRequest {
  ChunkId id;
  node::CopyNumber up_to;
  VORTEX_FIELDS(id, up_to)
};

// Identifies further copies of a chunk after one was verified against its id: the GMAC of its stored form, with a key
// made for this purpose. Without content it is not set.
struct Fingerprint {
  std::array<std::uint8_t, 16> key{}, mac{};
  std::uint32_t length = 0;  // length of the content
  std::uint16_t form = 0;
  VORTEX_FIELDS(key, mac, length, form)
};

// Makes the receiver verify a chunk, encode it, and put shard i on `targets[i]`. The payload is the stored form. A
// member may leave it out: then the receiver encodes its own copy, and returns fingerprints. Fails unless all shards
// are stored. Clients need a key that may read everything, except for `existing` chunks of their own.
struct EncodeChunkRequest {
  ChunkId chunk;
  chunker::CodePolicy code;
  std::vector<NodeId> targets;
  bool urgent = false;  // the receiver's own copy is encoded without waiting for clients
  // Encodes nothing, but touches the shards that the targets have, in any order. The receiver is one of them. If shards
  // are missing, the result is `exists` if the receiver has a copy, and else `not_found`.
  bool existing = false;
  bool sync = false;  // new shards are made durable
  VORTEX_FIELDS(chunk, code, targets, urgent, existing, kExtensions, sync)
};
struct EncodedChunk {
  std::vector<node::Receipt> receipts;    // by index; staged, or durable already
  std::vector<Fingerprint> fingerprints;  // of the shards as the encoder made them
  VORTEX_FIELDS(receipts, fingerprints)
};

// Makes the receiver store the chunk: it uses its own copy or fetches one from `sources`, verifies it against the id,
// and makes it durable. `busy` if it has enough copies in progress. For a shard, the sources are nodes with the same
// shard. If no source helps, it restores the chunk from `stripe`; `damaged` if these shards do not yield it.
struct CopyChunkRequest {
  ChunkId chunk;
  std::uint32_t size = 0;  // bytes to be fetched, according to the chunk record
  std::vector<NodeId> sources;
  bool urgent = false;                     // one more failure may lose the chunk, so it has priority over clients
  node::ValueForm shard = 0;               // the shard of `stripe` to be stored; zero for a copy
  std::optional<node::Stripe> stripe;      // the available shards, in the order in which to try them
  std::optional<node::TierObject> object;  // for a copy, if no node provides the chunk
  // The sources have compared their copies with the id, so their checksums suffice. The result then has no fingerprint.
  bool checked = false;
  VORTEX_FIELDS(chunk, size, sources, urgent, shard, stripe, object, checked)
};

struct CopyResult {
  node::Receipt receipt;  // durable
  std::uint64_t moved = 0;
  std::vector<NodeId> lacks;           // sources without an intact copy
  std::optional<node::Holder> source;  // the node that provided the bytes; its copy is intact
  Fingerprint fingerprint;             // of the new copy
  std::vector<Fingerprint> shards;     // of all shards, if the chunk was restored and encoded again
  VORTEX_FIELDS(receipt, moved, lacks, source, fingerprint, shards)
};

// Reads and verifies this copy, or a newer one, completely. A shard is named by its value id, and must match the
// fingerprint if that is set.
struct VerifyChunkRequest {
  ChunkId chunk;
  node::CopyNumber at_least;
  Fingerprint fingerprint;
  VORTEX_FIELDS(chunk, at_least, fingerprint)
};
struct VerifyChunkResponse {
  bool intact = false;
  VORTEX_FIELDS(intact)
};

// Makes the receiver verify the shards that it has of a chunk, whatever their layout.
struct FindShardsRequest {
  ChunkId chunk;
  VORTEX_FIELDS(chunk)
};
struct FoundShards {
  std::vector<node::Receipt> receipts;  // durable
  VORTEX_FIELDS(receipts)
};

VORTEX_CHUNK_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
