// Reads an erasure-coded chunk from the holders of its shards. A range comes from the data shards that contain it.
// Other shards replace those whose holders are dead, fail or are slow.
#pragma once

#include "base/env.h"
#include "node/client/transfer/holder_reads.h"

namespace vnetfs::node {

class StripeReader {
 public:
  // The arguments must outlive it.
  StripeReader(Env& env, ChunkHolders& holders, const ReadOptions& options)
      : env_(env), holders_(holders), options_(options), times_(options) {}

  // `unreachable` if too few shards can be read, for the reasons that are added to `errors`. `invalid_argument` if the
  // chunk must be read as a whole. `damaged` if the shards do not match the id. Several calls may be at work at once.
  Task<Result<StoredBytes>> read(Stripe stripe, StoredRange range, HolderErrors& errors);

 private:
  class Requests;
  Task<Result<Buffers>> read_range(Requests& requests);
  Task<Result<Buffers>> read_whole(Requests& requests, bool verify);

  // A chunk that overwrites have divided into many extents is verified once.
  static constexpr std::size_t kVerifiedCached = 256;

  Env& env_;
  ChunkHolders& holders_;
  const ReadOptions& options_;
  HolderTimes times_;
  LruCache<ChunkId, bool> verified_{kVerifiedCached};
};

}  // namespace vnetfs::node
