// Decides whether a node without a cluster joins that of its peers, creates one, or waits. docs/design/bootstrap.md
// explains why no second cluster can arise.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "dht/cluster/membership.h"

namespace vnetfs::dht {

// One entry of the list of peers, and what was found there.
struct PeerAnswer {
  Address address;
  Result<net::AskPeerResponse> response = Code::timed_out;
};

struct BootstrapStep {
  enum class Action : std::uint8_t { wait, join, create };
  Action action = Action::wait;
  std::string reason;            // for waiting
  ClusterId cluster;             // to join
  std::vector<Address> members;  // to join through
};

// What one round of answers, in the order of the sorted list, allows the node that would itself answer `own`.
BootstrapStep choose_step(const net::AskPeerResponse& own, const std::vector<PeerAnswer>& answers);

struct BootstrapOptions {
  std::vector<Address> peers;  // sorted
  net::Secret secret;
  // The machine has, or may have, other disks that belong to a cluster.
  bool may_have_cluster = false;
  std::function<void(const std::string&)> on_waiting;  // gets each new reason; may be empty
};

class Bootstrap {
 public:
  // Answers AskPeer. It must exist until the membership has stopped.
  Bootstrap(Env& env, net::Dispatcher& dispatcher, Membership& membership, BootstrapOptions options);

  // Waits without a time limit. Afterwards the node has either joined a cluster, or must create it. `has_partitions`:
  // it has begun to create one before, so it cannot join another.
  Task<Status> find_cluster(bool has_partitions);
  // Call it when the cluster has its first records.
  void admit_peers() { admits_ = true; }

 private:
  net::AskPeerResponse own_answer() const;
  void renew_vacancy();
  Task<void> ask(PeerAnswer& peer);
  Task<std::vector<PeerAnswer>> ask_all();
  Task<Status> join(BootstrapStep step);
  void report(const std::string& reason);

  Env& env_;
  Membership& membership_;
  const BootstrapOptions options_;
  std::uint64_t vacancy_ = 0;  // see AskPeerResponse
  bool admits_ = false;
  std::string reported_;
  Instant report_again_at_;
};

}  // namespace vnetfs::dht
