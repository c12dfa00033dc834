// Asks all members, dead or not, what they have of some partitions, and answers the same question.
#pragma once

#include <vector>

#include "node/managers/recovery/forecast.h"
#include "node/server/metadata/metadata.h"

namespace vnetfs::node {

// Counts what a partition would contain if it were rebuilt from a replica. `unapplied`: the commands in the replica's
// log that `state` does not include yet.
Task<Result<net::ReplicaContent>> count_partition(Env& env, dht::Partition state,
                                                  std::vector<dht::raft::Entry> unapplied);

class Surveyor {
 public:
  // The arguments must outlive it.
  Surveyor(Env& env, dht::Membership& membership, dht::groups::Host& host)
      : env_(env), membership_(membership), host_(host) {}

  // Includes this node's own response.
  Task<Result<Survey>> survey(std::vector<std::uint32_t> partitions);
  Task<Result<net::SurveyReplicasResponse>> answer(net::SurveyReplicasRequest request);

  // This node is carrying out a recovery.
  bool recovering = false;

 private:
  Task<void> ask(dht::Member member, net::SurveyReplicasRequest request, Survey& survey);
  // Looks for signs that a member which did not respond is still running.
  Task<void> examine(net::AbsentNode& absent, const Survey& survey);
  std::vector<NodeId> running_members() const;

  Env& env_;
  dht::Membership& membership_;
  dht::groups::Host& host_;
};

}  // namespace vnetfs::node
