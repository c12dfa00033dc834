// Restores the references and chunk records that a file needs. Without them its chunks would be erased as garbage.
#pragma once

#include "net/messages/recovery.h"
#include "node/managers/recovery/shard_finder.h"
#include "node/managers/replication/repair_manager.h"
#include "node/server/references/chunk_records.h"

namespace vnetfs::node {

class ReferenceRestorer {
 public:
  // The arguments must outlive it.
  ReferenceRestorer(Env& env, dht::Membership& membership, dht::Records& records, chunker::NodeSource& nodes,
                    Placement& placement, RepairPort& copies, ShardFinder& shards)
      : env_(env),
        membership_(membership),
        records_(records),
        nodes_(nodes),
        placement_(placement),
        copies_(copies),
        shards_(shards) {}

  // `record` contains the inode. Adds what was restored to `counts`. `stale` if the record has changed.
  Task<Status> restore(const dht::Record& record, const Inode& inode, net::RestoredRecords& counts);

  struct Snapshot {
    UploadKey upload;           // that its references name (node/model/schema/snapshot_reference.h)
    std::vector<bool> lacking;  // by partition: it does not have the epoch
  };
  // Restores the references of a file in a snapshot.
  Task<Status> restore(const Snapshot& snapshot, const Inode& inode, net::RestoredRecords& counts);
  // Removes the references that a Release names, which another copy of its file may need: a later pass restores these.
  // After a failure, the garbage collector does it.
  Task<void> release(dht::Key key);

 private:
  Task<Status> walk(const Inode& inode, ChunkVisitor visit, net::RestoredRecords& counts);
  Task<Status> keep_chunk(const Snapshot* snapshot, ChunkId chunk, net::RestoredRecords* counts);
  // Writes the reference and a record of the chunk in use, unless they exist. `found`: the reference as it is.
  Task<Status> refer(BatchPlan plan, ChunkId chunk, std::optional<dht::Record> found, Reference wanted,
                     net::RestoredRecords* counts);
  Task<Status> restore_chunk(const dht::Record* file, const Inode* inode, ChunkId chunk, net::RestoredRecords* counts);
  // The reference of one of the inode's uploads, preferably a confirmed one.
  Task<Result<std::optional<dht::Record>>> find_reference(const Inode& inode, ChunkId chunk);
  // Adds the first verified copy that a member has. Repair finds the others. Without a copy, adds the shards, or else
  // the object in a tier.
  Task<Status> find_copy(ChunkId chunk, ChunkRecord& record);

  Env& env_;
  dht::Membership& membership_;
  dht::Records& records_;
  chunker::NodeSource& nodes_;
  Placement& placement_;
  RepairPort& copies_;
  ShardFinder& shards_;
};

}  // namespace vnetfs::node
