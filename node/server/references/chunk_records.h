// Operations on uploads, references and chunk records: what a store, a removal, the garbage collector and the managers
// do. Every step can be repeated, and any node may do it.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "base/env.h"
#include "dht/records.h"
#include "node/model/schema/batch_plan.h"
#include "node/model/schema/chunk_record.h"
#include "node/model/schema/keys.h"
#include "node/model/schema/manifest_walk.h"
#include "node/server/references/tenant_space.h"

namespace vnetfs::node {

// What remains to be done after a step.
enum class DropProgress : std::uint8_t {
  nothing,  // no further step is due now
  more,     // further steps are due
  gone,     // the chunk and its record are gone
};

class ChunkRecords {
 public:
  ChunkRecords(Env& env, dht::Records& records) : env_(env), records_(records) {}

  // What the cluster has, as far as this node knows.
  IsClass has_disks = [](const std::string&) { return false; }, has_tier = has_disks;
  bool has_class(const std::string& name) const { return has_disks(name) || has_tier(name); }
  std::function<Task<Status>(ChunkId, TierObject)> erase_object;
  // The receipt fence in the partition of this key (docs/design/direct-uploads.md); nothing if there are no bins.
  std::function<std::optional<dht::Key>(const Id&)> fence_near = [](const Id&) { return std::nullopt; };
  // For the files in this directory that borrow from a shared upload: gives them references of their own if that is
  // open, and removes them if it is committed.
  std::function<Task<Status>(Id directory, UploadState)> end_loans;
  TenantSpace* tenant_space = &TenantSpace::unlimited();
  FileTime wall_now() const;

  struct Versioned {
    std::optional<ChunkRecord> record;
    dht::Version version = 0;
  };

  // -- stores --
  // Takes the protection, the required copies, the access key and the tenant from `upload_record`.
  Task<Result<UploadKey>> open_upload(Id partition_key, Upload upload_record, Duration timeout);
  // Like open_upload(), with a given key, whose id must be new.
  Task<Status> open_upload_as(UploadKey upload, Upload upload_record, Duration timeout);
  // `expired` when the upload is not open any more.
  Task<Result<Upload>> open_upload_record(UploadKey upload, Duration timeout);
  // Tells the garbage collector that the writer is alive. `expired` when the upload was aborted.
  Task<Status> renew_upload(UploadKey upload, Duration timeout);
  // The same during long work, if the last renewal is old. Fails only with `expired` or `cancelled`.
  Task<Status> renew_if_due(UploadKey upload, Instant& renewed, Duration timeout);
  // Records the copies, and a reference of the upload to the chunk.
  Task<Status> add_copies(StoredCopies stored, UploadKey upload, CopyRequirement rule, Duration timeout);
  // The same as a part of the batch that commits a direct upload, on condition that the record is as `known`. The
  // reference is confirmed, as by `committed`.
  Status plan_copies(BatchPlan& plan, const Versioned& known, const StoredCopies& stored, UploadKey upload,
                     const Upload& committed, const CopyRequirement& rule) const;
  // Gives the copies of a refused direct upload a record without references, unless the chunk has one.
  Task<Status> add_garbage(StoredCopies stored, dht::Version fence, Duration timeout);
  // The version of the receipt fence near this key. `unsupported` if there is none.
  Task<Result<dht::Version>> fence_version(Id near, Duration timeout);
  // From now on, no direct upload that has begun can be committed in the partition of this key.
  Task<Status> raise_fence(Id near, Duration timeout);
  // Adds a reference to a chunk that has one already. `not_found` when the chunk is gone or unreferenced. `stored_by`:
  // the hash of the access key whose client may read the chunk and refer to it in a manifest; zero if a member refers.
  Task<Status> add_reference(ChunkId chunk, UploadKey upload, Protection wanted, Id stored_by, Duration timeout,
                             TenantTag tenant = std::nullopt);
  // Changes what the references ask for that these uploads of an inode have. Returns the record after that; nothing if
  // there is no such reference.
  Task<Result<std::optional<ChunkRecord>>> change_references(ChunkId chunk, std::vector<Id> uploads, Protection wanted,
                                                             TenantTag tenant, Duration timeout);
  // Completes a committed upload: its references name the inode from now on, and the upload record is removed.
  // `overdue`: as for resolve_upload().
  Task<Status> confirm(UploadKey upload, chunker::NodeSource& nodes, Duration timeout, bool overdue = false);
  // Called when the writer gives up. `precondition_failed` when the upload is committed. A shared upload stays open.
  Task<Status> abort_upload(UploadKey upload, Duration timeout);

  Task<Result<std::optional<ChunkRecord>>> get(ChunkId chunk, Duration timeout);
  // Several at once; nothing for a chunk without a record.
  Task<Result<std::vector<std::optional<ChunkRecord>>>> find(std::vector<ChunkId> chunks, Duration timeout);
  // Whether the client has stored the chunk with this upload.
  Task<Result<bool>> refers(ChunkId chunk, Id upload, Duration timeout);
  // Whether a file or upload that was stored with this access key needs the chunk. Only some of the references are read
  // if there are many.
  Task<Result<bool>> used_by(ChunkId chunk, Id stored_by, Duration timeout);

  // -- released content --
  // Removes the references that the release record lists, then the record. Does nothing when there is none.
  Task<Status> process_release(dht::Key release, chunker::NodeSource& nodes, Duration timeout);
  Task<Result<std::vector<dht::Key>>> releases(Id partition_key, std::size_t max, Duration timeout);

  // -- garbage collection --
  // Confirms or removes a pending reference, depending on its upload. The reference of an open upload stays.
  Task<Status> resolve_reference(ChunkId chunk, Id upload, Duration timeout);
  // Aborts an open upload whose record still has this version, removes an aborted one, completes a committed one.
  // `overdue`: remove a committed upload even if not all of its references can be found.
  Task<Status> resolve_upload(UploadKey upload, dht::Version version, bool overdue, chunker::NodeSource& nodes,
                              Duration timeout);
  // Marks a chunk without references for deletion. Those of the epochs up to `unneeded_until` do not count.
  Task<Status> mark_unreferenced(ChunkId chunk, Duration timeout, dht::SnapshotEpoch unneeded_until = 0,
                                 std::optional<Id> overwritten_in = std::nullopt);
  // Sets ChunkRecord::held_by.
  Task<Status> note_held_by(ChunkId chunk, std::uint64_t snapshot, Duration timeout);
  // Takes the next step in deleting a chunk that has been unreferenced since `unreferenced_since` (0: only finish its
  // drops): turns holders into drops, or erases copies, or removes the record. Of a chunk that is still referenced it
  // only erases dropped copies. `keep_record`: does not remove the record, so that it rejects late receipts. Fails when
  // no holder has erased its copies. `erase` gets the id of the value.
  using Erase = std::function<Task<Status>(NodeId, ChunkId, CopyNumber)>;
  Task<Result<DropProgress>> drop_step(ChunkId chunk, FileTime unreferenced_since, Erase erase, Duration timeout,
                                       bool keep_record = false, dht::SnapshotEpoch unneeded_until = 0);
  // Lowers the record's number of replicas to the highest that any reference asks for, unless a snapshot has references
  // that were removed since. Sets its code, class and tenant to what the present references ask for, whatever snapshots
  // there are. Only with `read_all` does it find every reference that has come to ask for a faster class.
  Task<Status> lower_replicas(ChunkId chunk, Duration timeout, bool read_all = false);
  // Marks the chunk as verified. Holders of copies that are not in `proven` are removed from the record.
  Task<Status> mark_checked(ChunkId chunk, std::vector<NodeId> proven, Duration timeout);

  // -- replication and rebalancing of referenced chunks --
  // Adds durable, verified copies or shards of one chunk, all or none. `not_found` when the chunk is gone or
  // unreferenced, `stale` when the copy is being erased or the stripe has another layout. Enough shards replace a
  // stripe that cannot be read.
  Task<Status> add_holders(std::vector<Receipt> receipts, Duration timeout);
  // Removes the node as a holder of copies up to this number.
  Task<Status> remove_copy(ChunkId chunk, Holder up_to, Duration timeout);
  // Turns these holders into drops, without erasing anything yet. False when the record has changed since `version`.
  Task<Result<bool>> begin_drops(ChunkId chunk, dht::Version version, std::vector<Holder> holders, Duration timeout);
  // Removes nodes that have left the cluster.
  Task<Status> forget_nodes(ChunkId chunk, std::vector<NodeId> nodes, Duration timeout);
  // Notes that the loss of the chunk is accepted, unless it can be read. Erases nothing.
  Task<Status> give_up(ChunkId chunk, Duration timeout);
  // Records orphaned copies as to be erased, in a new chunk record if there is none. Does nothing when the node is a
  // recorded holder, or when the record has changed since `known` was read.
  Task<Status> drop_orphan(ChunkId chunk, Versioned known, Holder up_to, Duration timeout);

  // Gives an existing record this object. `stale` when the record has changed since `known` was read.
  Task<Status> put_object(ChunkId chunk, Versioned known, TierObject object, Duration timeout);
  // `stale` when the record does not name the object, or has dropped it.
  Task<Status> set_object_state(ChunkId chunk, TierObject object, ObjectState state, Duration timeout);

  Task<Result<Versioned>> read(ChunkId chunk, Duration timeout);
  // Reads the record, applies `change` and writes it on condition that it has not changed; repeats on conflict.
  // `change` returns false to write nothing.
  using Change = std::function<Result<bool>(std::optional<ChunkRecord>&)>;
  Task<Status> change(ChunkId chunk, Change change, Duration timeout);

 private:
  static constexpr unsigned kTriesMax = 100;

  Task<Result<bool>> commit(BatchPlan plan, Duration timeout);
  // Writes or erases a record. False if it does not have this version any more.
  Task<Result<bool>> replace(dht::Key key, dht::Version version, std::optional<ByteVector> value, Duration timeout);
  Task<Status> confirm_reference(ChunkId chunk, UploadKey upload, const Upload& committed, Duration timeout);
  Status plan_record(BatchPlan& plan, const Versioned& known, const StoredCopies& stored,
                     const CopyRequirement& rule) const;
  // Raises the receipt fence, unless it was raised after this version of the chunk's record.
  Task<Status> plan_fence_above(BatchPlan& plan, ChunkId chunk, dht::Version record, Duration timeout);
  Task<Status> drop_references(ChunkId chunk, std::vector<Id> uploads, std::optional<Id> overwritten_in,
                               Duration timeout);
  // Makes the record ask for at least as much as a new or changed reference.
  void raise_to(ChunkRecord& record, const Protection& wanted) const;

  Env& env_;
  dht::Records& records_;
};

// A storage class that the cluster does not have is ignored.
void mark_confirmed(Reference& reference, const Upload& committed, const ChunkRecords& chunks);

}  // namespace vnetfs::node
