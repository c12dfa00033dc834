// Carries out `vortex recover` on the node that receives the request: fences the old replicas on all members that
// respond, then has the best one rebuilt. No state is kept between requests: after an interruption, the next one finds
// partitions that are fenced and have no group, and begins anew.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "node/managers/recovery/surveyor.h"
#include "node/server/access/access_registry_adapter.h"

namespace vnetfs::node {

// Adds an event for administrators.
using NoteRecovery = std::function<void(std::string)>;

class RecoveryCoordinator {
 public:
  using Accepted = std::vector<net::AcceptedForecast>;

  // The references must outlive it.
  RecoveryCoordinator(Env& env, dht::Membership& membership, dht::groups::GroupRecovery& groups, Surveyor& surveyor,
                      AccessRegistryAdapter& keys, NoteRecovery note)
      : env_(env),
        membership_(membership),
        groups_(groups),
        surveyor_(surveyor),
        keys_(keys),
        note_(std::move(note)),
        tasks_(env.loop()) {}
  Task<void> stop() { return tasks_.stop(); }

  Task<Result<net::ReportRecoveryResponse>> report(std::uint32_t first);
  // `key`: the id of the administrator's access key. Continues if the caller is cancelled.
  Task<Result<net::RecoverPartitionsResponse>> recover(Accepted partitions, std::string key);
  // This node's part in RecordRecoveries.
  Task<Status> record(std::vector<net::Recovery> recoveries);

 private:
  using Recoveries = std::vector<net::Recovery>;

  Task<Result<net::RecoverPartitionsResponse>> run(Accepted accepted, std::string key);
  // The recoveries that are needed and permitted.
  Result<Recoveries> plan(const Survey& survey, const Accepted& accepted, const std::string& key);
  Task<Result<Recoveries>> carry_out(const Survey& before, Recoveries planned);
  Task<Status> record_on(NodeId node, Recoveries recoveries);
  Task<Status> record_everywhere(const Survey& survey, Recoveries recoveries);
  Task<Status> rebuild(net::PartitionForecast forecast, net::Recovery recovery);
  // The commands that make all nodes read the access records again. If the partition is `empty`, they also store
  // those that this node knows.
  std::vector<ByteVector> restore_keys(std::uint32_t epoch, bool empty);
  void note(const Recoveries& rebuilt);
  std::uint32_t partitions() const { return membership_.settings().partitions; }

  Env& env_;
  dht::Membership& membership_;
  dht::groups::GroupRecovery& groups_;
  Surveyor& surveyor_;
  AccessRegistryAdapter& keys_;
  const NoteRecovery note_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
