// Asks the replicas of a group on other nodes for what the one on this node cannot read.
#pragma once

#include <set>
#include <vector>

#include "dht/groups/raft_transport.h"
#include "dht/groups/state_machine.h"

namespace vnetfs::dht::groups {

// For one repair: a node that has failed to respond is not asked again.
class RemoteReplicas final : public OtherReplicas {
 public:
  RemoteReplicas(RaftTransport& transport, GroupId group, std::uint32_t group_epoch, std::vector<NodeId> nodes)
      : transport_(transport), request_{.group = group, .group_epoch = group_epoch}, nodes_(std::move(nodes)) {}

  std::size_t count() const override { return nodes_.size(); }
  Task<Result<ByteVector>> ask(std::size_t which, ByteVector question) override {
    return call(which, 0, std::move(question));
  }
  // Adds the entries that the others have in the gaps of the log, and behind its end.
  Task<Status> complete_log(ReplicaRemains& remains);

 private:
  Task<Result<ByteVector>> call(std::size_t which, Index entry, ByteVector question);
  // `not_found` unless one of them has it with a term in this range.
  Task<Result<raft::Entry>> find_entry(Index index, raft::Term term_min, raft::Term term_max);

  RaftTransport& transport_;
  const net::ReadReplicaRequest request_;
  const std::vector<NodeId> nodes_;
  std::set<std::size_t> failed_;
};

}  // namespace vnetfs::dht::groups
