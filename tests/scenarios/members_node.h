// Nodes that only take part in the membership of a cluster, and functions that compare their views.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "dht/cluster/membership.h"
#include "net/dispatcher.h"
#include "node/server/access/access_registry_adapter.h"
#include "tests/sim/scenario.h"
#include "tests/support/local_records.h"

namespace vnetfs::sim {

inline constexpr std::uint16_t kMembersPort = 7400;

// What the nodes of one cluster have in common. Lives in the scenario.
struct MembersPlan {
  net::Transport transport = net::Transport::plain;
  dht::Topology topology = dht::Topology::all_to_all;
  Duration heartbeat = milliseconds(300);
  std::uint32_t token_uses = 1000;
  std::vector<Address> seeds;
  // Nodes that announce another address than their own, by number.
  std::map<std::size_t, Address> advertised;
  std::string directory = "data";
  Duration rereplicate_after = std::chrono::minutes(10);
  Duration join_within = std::chrono::minutes(5);
  // Created by the first node; each admits the given number of nodes.
  std::vector<net::JoinToken> tokens;
  std::size_t joiners_a_token = 1000;
  std::size_t joiners = 0;  // number of nodes expected to join
  // Holds decisions, tokens and keys.
  dht::LocalPartitions records{1};
  // The machine that follows the decisions, as the leader of their partition would.
  std::size_t follower = 0;
};

class MemberNode final : public Program {
 public:
  MemberNode(Env& env, MembersPlan& plan, std::size_t number, std::uint16_t port, std::string zone);
  Task<void> run() override;
  Task<void> stop() override;

  // Null before it has started.
  dht::Membership* membership() { return membership_.get(); }
  // Whether it is a member and considers itself one.
  bool in() const { return in_; }
  const std::string& failure() const { return failure_; }

 private:
  Task<Status> live();
  Task<Status> come_in();

  Env& env_;
  MembersPlan& plan_;
  const std::size_t number_;  // the first one creates the cluster
  const std::uint16_t port_;
  const std::string zone_;
  net::Dispatcher dispatcher_;
  dht::LocalRecords records_;
  node::AccessRegistryAdapter book_;
  dht::DecisionStore decisions_;
  std::unique_ptr<dht::Membership> membership_;
  bool in_ = false;
  std::string failure_;
  WaitPoint ending_;
};

class MembersCluster {
 public:
  MembersCluster(Run& run, World& world) : run_(run), world_(world) {}

  MembersPlan plan;

  // Adds the initial machines and starts them within `over`; the first one creates the cluster.
  void start(std::size_t count, Duration over);
  // Adds a machine that joins.
  Machine& add(std::string zone = std::string(), std::uint16_t port = kMembersPort);
  // Starts a stopped machine with another port.
  void restart_at(std::size_t index, std::uint16_t port);
  std::size_t size() const { return machines_.size(); }
  Machine& machine(std::size_t index) { return *machines_[index]; }

  // Null if nothing runs there or it has not joined yet.
  dht::Membership* member(std::size_t index);
  NodeId id(std::size_t index) { return ids_.at(index); }
  // Records the ids of the members, so that they are known when the nodes are dead.
  void note_ids();

  // Whether all running nodes are members and consider exactly the running ones alive.
  bool converged();
  bool await_convergence(Duration limit);
  // The number of other running nodes that see `about` in this health.
  std::size_t count_seeing(const NodeId& about, dht::Health health);
  std::size_t running();
  // Whether all directories are equal.
  bool agreed();
  std::uint64_t counted(std::string_view counter);

 private:
  Run& run_;
  World& world_;
  std::vector<Machine*> machines_;
  std::vector<NodeId> ids_;
};

}  // namespace vnetfs::sim
