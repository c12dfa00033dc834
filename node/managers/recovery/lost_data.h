// Compares the files with the chunks, after one of them has lost the other. See docs/design/recovery.md.
#pragma once

#include <set>

#include "dht/groups/group_recovery.h"
#include "node/managers/recovery/losses.h"
#include "node/managers/recovery/record_reader.h"
#include "node/managers/recovery/reference_restorer.h"
#include "node/server/namespace/snapshots.h"

namespace vnetfs::node {

// Serves one request. A reference belongs to the file that lists its upload. Uploads are told apart by the first eight
// bytes of their ids, which a series has in common.
class LostData {
 public:
  // The references must outlive it. `client`: for the ledger.
  LostData(Env& env, dht::Membership& membership, Metadata& metadata, Snapshots& snapshots, Losses& losses,
           ReferenceRestorer& references, std::shared_ptr<const Rights> client)
      : env_(env),
        membership_(membership),
        metadata_(metadata),
        snapshots_(snapshots),
        losses_(losses),
        references_(references),
        client_(std::move(client)) {}

  Task<Result<net::ReviewLostChunksResponse>> answer(net::ReviewLostChunksRequest request);
  Task<Result<net::ReleaseLostFilesResponse>> answer(net::ReleaseLostFilesRequest request);

 private:
  struct UploadsInUse {
    std::uint64_t first = 0, last = UINT64_MAX;
    std::vector<std::uint64_t> sorted;  // all in that range
  };

  ClusterRecordReader read_files(dht::SnapshotEpoch epoch) const;
  ClusterRecordReader read_chunks(dht::SnapshotEpoch epoch) const;
  Task<Status> give_up(ChunkId chunk);
  Task<Status> name_files(std::set<std::uint64_t> uploads, net::ReviewLostChunksResponse& response);
  Task<Status> restore_references();
  Task<Status> restore_references_of(dht::Key key, net::RestoredRecords& counts);
  // The range ends early if there are too many.
  Task<Result<UploadsInUse>> find_uploads(dht::SnapshotEpoch epoch, std::uint64_t first);
  // Counts the references without a file. They are removed only at an epoch, where no file can be missed.
  Task<Result<std::uint64_t>> release_references(dht::SnapshotEpoch epoch);

  Env& env_;
  dht::Membership& membership_;
  Metadata& metadata_;
  Snapshots& snapshots_;
  Losses& losses_;
  ReferenceRestorer& references_;
  const std::shared_ptr<const Rights> client_;
  const std::uint64_t recoveries_ = metadata_.host().recovery().known().digest();
  bool in_ledger_ = false;
};

}  // namespace vnetfs::node
