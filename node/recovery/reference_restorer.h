// Restores the references and chunk records that a file needs. Without them its chunks would be erased as garbage.
#pragma once

#include "net/messages/recovery.h"
#include "node/references/chunk_records.h"
#include "node/repair/repair_manager.h"

namespace vnetfs::node {

class ReferenceRestorer {
 public:
  // The arguments must outlive it.
  ReferenceRestorer(Env& env, dht::Membership& membership, dht::Records& records, chunker::NodeSource& nodes,
                    Placement& placement, RepairPort& copies)
      : env_(env), membership_(membership), records_(records), nodes_(nodes), placement_(placement), copies_(copies) {}

  // `record` contains the inode. Adds what was restored to `counts`. `stale` if the record has changed.
  Task<Status> restore(const dht::Record& record, const Inode& inode, net::RestoredRecords& counts);

 private:
  Task<Status> restore_chunk(const dht::Record* file, const Inode* inode, ChunkId chunk, net::RestoredRecords* counts);
  // The reference of one of the inode's uploads, preferably a confirmed one.
  Task<Result<std::optional<dht::Record>>> find_reference(const Inode& inode, ChunkId chunk);
  // Adds the first verified copy that a member has. Repair finds the others.
  Task<Status> find_copy(ChunkId chunk, ChunkRecord& record);

  Env& env_;
  dht::Membership& membership_;
  dht::Records& records_;
  chunker::NodeSource& nodes_;
  Placement& placement_;
  RepairPort& copies_;
};

}  // namespace vnetfs::node
