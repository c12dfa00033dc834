// The chunks that this node has taken from one tenant, until a chunk record accounts for them or they are erased.
#pragma once

#include <functional>
#include <map>

#include "node/server/disks/chunk_store.h"
#include "node/server/references/chunk_records.h"

namespace vnetfs::node {

class UnrecordedChunks {
 public:
  struct Node {
    Env& env;
    NodeId id;
    ChunkStore& store;
    ChunkRecords& records;
    Duration orphans_kept;
    std::function<void(const ChunkId&)> report_orphan;  // has the copy erased, unless a file needs it
    std::function<void()> report_earlier_orphans;       // the same for those from before the start of the node
  };
  enum class Kind { copy, stripe };

  // `node` must outlive it.
  explicit UnrecordedChunks(const Node& node) : node_(node) {}

  // What a chunk of this size counts.
  static std::uint64_t charge_for(std::uint64_t bytes);
  void add(Kind kind, const ChunkId& chunk, std::uint64_t bytes);
  bool has_copy(const ChunkId& chunk) const { return chunks_.contains({Kind::copy, chunk}) && node_.store.has(chunk); }
  std::uint64_t bytes(Kind kind) const { return bytes_[static_cast<int>(kind)]; }
  std::size_t size() const { return chunks_.size(); }

  // Reads the records of the chunks, less often as they age. With `reclaim`, old copies are reported as orphans.
  // Does nothing while another call runs.
  Task<void> review(bool reclaim);

 private:
  using Key = std::pair<Kind, ChunkId>;
  struct Taken {
    std::uint64_t bytes = 0, charged = 0;
    Instant at, review_at;
  };
  Task<Status> review_one(Key key, bool reclaim);
  void charge(const Key& key, std::uint64_t bytes);

  const Node& node_;
  std::map<Key, Taken> chunks_;
  std::uint64_t bytes_[2] = {};  // the sums of `charged`, by kind
  bool reviewing_ = false;
};

}  // namespace vnetfs::node
