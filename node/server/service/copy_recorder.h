// Records the copies that clients have stored for an upload, after verifying the receipts of their holders.
#pragma once

#include <map>
#include <set>
#include "node/server/references/chunk_records.h"
#include "node/server/service/file_service_options.h"

namespace vnetfs::node {

class CopyRecorder {
 public:
  // The arguments must outlive it.
  CopyRecorder(Env& env, ChunkRecords& chunks, const ReceiptSealer& sealer, const FileServiceOptions& options)
      : env_(env), chunks_(chunks), sealer_(sealer), options_(options) {}

  // add_copies() does not succeed after this time: if this node was paused, a holder may have been evicted meanwhile.
  static constexpr Duration kAddingMax = seconds(60);
  // Fails with `invalid_argument` when the signature of a receipt is invalid.
  Task<Status> add_copies(UploadKey upload, std::vector<StoredCopies> copies, Duration timeout);
  // The two steps of the same for a direct upload, which has no record. The first one verifies the signatures.
  Task<Status> check_seals(const std::vector<StoredCopies>& copies);
  struct Direct {
    UploadKey upload;
    Upload committed;        // the record that it would have
    dht::Version fence = 0;  // as the client knew it
    bool seems_new = false;  // the conditions are likely to hold, so nothing is read
  };
  // Returns by how much the footprint of a tenant grows. `forgotten` if the copies do not count.
  Task<Result<std::uint64_t>> plan_copies(BatchPlan& plan, StoredCopies stored, const Direct& direct, Duration timeout);
  // The commit was refused. Otherwise its copies would stay as orphans, and take the space of a tenant for minutes.
  Task<Status> abandon(StoredCopies stored, Direct direct, Duration timeout);
  // Adds references to existing chunks, which the client may read.
  Task<Status> refer(UploadKey upload, std::vector<ChunkId> chunks, Duration timeout);
  // The node may be evicted until `decided_by`: until this is known everywhere, no copy on it is recorded. Returns when
  // the records of all calls of add_copies() that began before are written or were given up; `busy` when that takes too
  // long.
  Task<Status> refuse_copies_on(NodeId node, Instant decided_by, Duration timeout);

 private:
  Task<Status> record_copies(UploadKey upload, std::vector<StoredCopies> copies, Duration timeout);
  bool counts(const NodeId& holder) const;
  // Drops the receipts that do not count, and takes all else from the others and from the upload.
  Status complete(StoredCopies& stored, const Upload& upload) const;
  CopyRequirement rule_of(const Upload& upload) const;

  Env& env_;
  ChunkRecords& chunks_;
  const ReceiptSealer& sealer_;
  const FileServiceOptions& options_;
  std::map<NodeId, Instant> leaving_;  // until when copies on these nodes are refused
  std::set<std::uint64_t> adding_;     // calls of add_copies() that are at work, by their number
  std::uint64_t last_adding_ = 0;
};

}  // namespace vnetfs::node
