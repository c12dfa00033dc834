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
  // Adds references to existing chunks, which the client may read.
  Task<Status> refer(UploadKey upload, std::vector<ChunkId> chunks, Duration timeout);
  // The node may be evicted until `decided_by`: until this is known everywhere, no copy on it is recorded. Returns when
  // the records of all calls of add_copies() that began before are written or were given up; `busy` when that takes too
  // long.
  Task<Status> refuse_copies_on(NodeId node, Instant decided_by, Duration timeout);

 private:
  Task<Status> record_copies(UploadKey upload, std::vector<StoredCopies> copies, Duration timeout);
  bool counts(const NodeId& holder) const;

  Env& env_;
  ChunkRecords& chunks_;
  const ReceiptSealer& sealer_;
  const FileServiceOptions& options_;
  std::map<NodeId, Instant> leaving_;  // until when copies on these nodes are refused
  std::set<std::uint64_t> adding_;     // calls of add_copies() that are at work, by their number
  std::uint64_t last_adding_ = 0;
};

}  // namespace vnetfs::node
