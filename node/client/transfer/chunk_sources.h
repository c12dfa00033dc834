// Finds the copies, shards or object of a chunk and reads them, also while they are moved or converted. The sources are
// the ring's owners and what the chunk record names. They are tried in turn, and a slow one is hedged by the next.
#pragma once

#include "node/client/transfer/stripe_reader.h"
#include "node/model/protocol/metadata_client.h"

namespace vnetfs::node {

struct WantedBytes {
  StoredRange range;
  bool large = false;                        // its extent says that the chunk is large enough to be coded
  std::optional<std::uint64_t> file_offset;  // where it is in the file, unless it is a manifest node
  // If set, a member reads a range of the file, which is in this chunk, and `range.chunk` is the id of `layout`.
  std::optional<ChunkId> part_of;
  ByteView layout;
  std::uint32_t stored_size = 0;  // if the range is whole; 0: unknown
};

class ChunkSources {
 public:
  ChunkSources(Env& env, ChunkLocator& files, ChunkHolders& holders, const ReadOptions& options)
      : env_(env),
        files_(files),
        holders_(holders),
        options_(options),
        times_(options_),
        shards_(env, holders, options_) {}

  // `not_found` only if the chunk has no record either. `invalid_argument` if it must be read as a whole.
  Task<Result<StoredBytes>> read(WantedBytes wanted);
  // Reads the records of large chunks in one request, if they are probably coded. A failure only costs time later.
  Task<void> prefetch(std::vector<ChunkId> chunks);

 private:
  struct Race;
  void choose_sources(Race& race);
  Task<Status> run(Race& race);
  Task<void> ask(Race& race, std::optional<NodeId> source);
  Task<Result<HeldBytes>> request(const WantedBytes& wanted, const NodeId& node);
  Task<void> read_copy(Race& race, NodeId node);
  Task<void> follow_record(Race& race);
  Task<void> read_shards(Race& race, Stripe stripe);
  Task<void> read_tier(Race& race);
  void remember(const ChunkId& chunk, const std::optional<ChunkRecord>& record);

  Env& env_;
  ChunkLocator& files_;
  ChunkHolders& holders_;
  const ReadOptions options_;
  HolderTimes times_;
  StripeReader shards_;
  std::optional<NodeId> tier_reader_;  // the member that was last asked for a chunk in a tier from its beginning
};

}  // namespace vnetfs::node
