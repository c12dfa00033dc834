// Chunk records (which nodes hold a chunk) and references (which files and uploads need it), with the rules by which
// they change. Pure values.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "net/messages/location.h"
#include "node/model/schema/policy.h"
#include "node/model/schema/receipt.h"
#include "node/model/schema/tier_object.h"
#include "node/model/schema/upload.h"

namespace vnetfs::node {

struct Holder {
  NodeId node;
  CopyNumber copy;      // the latest copy known to be durable there
  ValueForm shard = 0;  // the form of a shard; zero for a copy
  bool operator==(const Holder&) const = default;
  VORTEX_FIELDS(node, copy, shard)
};

// The node's copies up to this number are being erased and do not count. Later copies are not affected.
struct Drop {
  NodeId node;
  CopyNumber up_to;
  bool erased = false;  // erased; the drop stays while a receipt for one of these copies may still arrive
  ValueForm shard = 0;  // as in Holder
  bool operator==(const Drop&) const = default;
  VORTEX_FIELDS(node, up_to, erased, shard)
};

inline constexpr std::size_t kHoldersMax = 64;

// The shards of an erasure-coded chunk.
struct Stripe {
  chunker::StripeLayout layout;
  // The holders, sorted by node and shard; never empty. While shards move, an index may be on two nodes, and a node may
  // have two shards.
  std::vector<Holder> shards;

  // The number of different shards.
  int distinct() const;
  bool operator==(const Stripe&) const = default;
  VORTEX_FIELDS(layout, shards, kExtensions)
};

struct ChunkRecord {
  static constexpr std::uint8_t kFormat = 1;
  std::uint32_t stored_size = 0;
  std::uint16_t form = 0;
  chunker::CodePolicy code;         // what the references ask for together
  std::uint8_t replicas = 3;        // the highest number that any reference asks for
  bool checked = false;             // every holder has verified its copy against the chunk id
  Id stored_by;                     // while not `checked`, only files stored with this access key may share the chunk
  FileTime unreferenced_since = 0;  // when the last reference went; 0 while there are references
  std::vector<Holder> holders;      // of copies, by node
  std::optional<Stripe> stripe;
  std::vector<Drop> drops;    // by node and shard
  FileTime stored_at = 0;     // when its bytes were last written to a file
  std::string storage_class;  // what the references ask for together, at its present age
  std::optional<TierObject> object;
  bool given_up = false;  // an administrator has accepted that it cannot be read; ends if it can again
  // The hash of a snapshot that was found to need it. While that exists, the garbage collector does not ask again.
  std::optional<std::uint64_t> held_by;
  TenantTag tenant;  // the first one that has stored it
  // The file whose change in place has removed the last reference. The grace period is shorter then (read_hold.h).
  std::optional<Id> overwritten_in;

  std::int64_t age_s(FileTime now) const { return now > stored_at ? (now - stored_at) / 1'000'000'000 : 0; }
  bool object_is(ObjectState state) const { return object && object->state == state; }
  bool has_object() const { return object && object->state != ObjectState::dropped; }
  bool has_drops() const { return !drops.empty() || object_is(ObjectState::dropped); }
  // The code that the chunk should have. It is not coded() if the chunk should have copies.
  chunker::CodePolicy wanted_code() const {
    return (stripe ? stripe->layout.stored_size : stored_size) >= kCodedBytesMin ? code : chunker::CodePolicy();
  }
  Protection protection() const { return {replicas, code}; }
  void protect(const Protection& wanted) {
    replicas = wanted.replicas;
    code = wanted.code;
  }
  // Whether it names any copy or shard.
  bool on_nodes() const { return !holders.empty() || stripe; }
  bool held() const { return on_nodes() || has_object(); }
  // The holders of copies, then those of shards.
  std::vector<Holder> all_holders() const;
  // Whether it names a copy, enough different shards, or a verified object.
  bool readable() const;
  // What all copies and shards occupy.
  std::uint64_t bytes_stored() const;
  // Whether the code and the stripe are possible. Decoded records are.
  bool consistent() const;
  VORTEX_FIELDS(stored_size, form, code, replicas, checked, stored_by, unreferenced_since, holders, stripe, drops,
                kExtensions, stored_at, storage_class, object, given_up, held_by, tenant, overwritten_in)
};

// Key: (chunk, upload). A chunk is kept as long as it has a reference, confirmed or not.
struct Reference {
  static constexpr std::uint8_t kFormat = 2;
  UploadKey upload;
  bool confirmed = false;  // the upload is committed; otherwise the upload record decides
  Id inode;                // of the file, once confirmed
  std::uint8_t replicas = 3;
  chunker::CodePolicy code;
  // The beginning of the hash of the access key that stored the chunk, or referred to it with the
  // permission to read it; 0 if a member did.
  std::uint64_t stored_by = 0;
  ClassPolicy classes;
  TenantTag tenant;

  Protection protection() const { return {replicas, code, classes}; }
  VORTEX_FIELDS(upload, confirmed, inode, replicas, code, stored_by, kExtensions, classes, tenant)
};

// The code and the class that the references of a chunk ask for together. Those of snapshots accept any.
class DemandOfReferences {
 public:
  void add(const Reference& reference, std::int64_t age_s, const IsClass& has_disks);
  // Nothing while no reference has asked: then the chunk stays as it is.
  const std::optional<chunker::CodePolicy>& code() const { return code_; }
  const std::optional<std::string>& storage_class() const { return class_; }

 private:
  std::optional<chunker::CodePolicy> code_;
  std::optional<std::string> class_;
};

// The copies, or all shards, that a store has made of one chunk.
struct StoredCopies {
  ChunkId chunk;
  std::uint32_t stored_size = 0;
  std::uint16_t form = 0;
  chunker::CodePolicy code;
  std::uint8_t replicas = 3;
  Id stored_by;
  std::vector<Receipt> receipts;  // durable copies; the seals have been verified
  // Stored by a member for a change of a file, from content that the client may not know. Not part of messages.
  bool by_member = false;
  ClassPolicy classes;  // of the upload; not part of messages either
  TenantTag tenant;     // the same
  VORTEX_FIELDS(chunk, stored_size, form, code, replicas, stored_by, receipts)
};

// What the copies of a store must amount to.
struct CopyRequirement {
  Redundancy required;
  std::function<net::FailureDomains(const NodeId&)> domains = [](const NodeId& node) {
    return net::domains_of(node, {});
  };
};

// Adds these copies to the record; an unreferenced chunk becomes referenced again. Errors: `too_few_nodes` when fewer
// than the required receipts count (a copy that a drop may erase does not count); `permission_denied` when the chunk
// cannot be shared with this access key until every copy has been verified. Shards count only if they are a whole
// stripe with the code of the store, on different disks, that survives as many failures as the required copies.
Result<ChunkRecord> with_copies(std::optional<ChunkRecord> before, const StoredCopies& stored,
                                const CopyRequirement& rule);
// Adds a durable copy or shard. False when a drop under way may erase it, or the stripe has another layout.
bool add_copy(ChunkRecord& record, const Receipt& receipt);
// Removes the node as a holder of copies up to this number. False when it is not recorded as a holder, or with a newer
// copy.
bool remove_copy(ChunkRecord& record, const Holder& up_to);
// Removes a node that has left the cluster. False when the record does not name it.
bool forget_node(ChunkRecord& record, const NodeId& node);
// Starts a drop of orphaned copies, on a node that is not recorded as a holder. False when nothing changes.
bool begin_orphan_drop(ChunkRecord& record, const Holder& up_to);
// Turns a holder into a drop of its recorded copy.
bool begin_drop(ChunkRecord& record, const NodeId& node, ValueForm shard = 0);
// Removes the drop, after the copies were erased.
bool end_drop(ChunkRecord& record, const Drop& done);
// Marks the drop as erased but keeps it: used while the chunk has no holders. False when nothing changes.
bool note_erased(ChunkRecord& record, const Drop& drop);
// True when a drop has copies that are not erased yet, or the object is dropped.
bool to_erase(const ChunkRecord& record);
const Holder* holder_of(const ChunkRecord& record, const NodeId& node, ValueForm shard = 0);

}  // namespace vnetfs::node
