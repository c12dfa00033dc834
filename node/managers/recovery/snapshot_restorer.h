// Keeps the chunks of a snapshot whose epoch some partitions have lost. The other partitions still show its files,
// but those that have lost it would let their chunks be erased.
#pragma once

#include <set>
#include <vector>

#include "dht/records_client/epoch_records.h"
#include "node/managers/recovery/reference_restorer.h"
#include "node/server/metadata/metadata.h"

namespace vnetfs::node {

class SnapshotRestorer {
 public:
  // The references must outlive it.
  SnapshotRestorer(Env& env, Metadata& metadata, ReferenceRestorer& references, std::uint32_t partitions,
                   const Id& directory, dht::SnapshotEpoch epoch);

  // Goes through all files that can still be read, unless all partitions have the epoch.
  Task<Status> run(net::RestoredRecords& counts);

 private:
  struct PartToRead {
    Id directory;
    Part part;
  };
  Task<Status> find_lacking();
  Task<Status> read_part(PartToRead next, net::RestoredRecords& counts);
  Task<Status> read_entry(Entry entry, net::RestoredRecords& counts);

  Metadata& metadata_;
  ReferenceRestorer& references_;
  dht::EpochRecords then_;
  ReferenceRestorer::Snapshot snapshot_;
  std::vector<PartToRead> parts_;
};

}  // namespace vnetfs::node
