// The replicas of one node without other nodes, to test the parts of a host by themselves.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "dht/groups/base_writer.h"
#include "dht/groups/checkpointer.h"
#include "dht/groups/log_space.h"
#include "dht/groups/replica_loader.h"
#include "net/dispatcher.h"
#include "net/network_context.h"
#include "tests/scenarios/open_handshaker.h"

namespace vnetfs::dht::groups {

// What a host gets from outside. State machines count their commands.
class RigSurroundings : public StateMachineFactory, public raft::NodeLiveness, public GroupListener {
 public:
  std::unique_ptr<StateMachine> make(GroupId group, std::string directory) override;
  Instant heard(const NodeId&) const override { return Instant(); }
  std::uint64_t boot_epoch(const NodeId&) const override { return 0; }
  Instant acknowledged(const NodeId&) const override { return Instant(); }
  Instant promised_until(const NodeId&) const override { return Instant(); }
  void leadership(GroupId, bool, raft::Term) override {}
  void changed(GroupId) override {}
  void left(GroupId group) override { removed_groups.push_back(group); }

  std::vector<GroupId> removed_groups;
  std::optional<std::size_t> unknown_size;  // new state machines cannot decode commands of this size
  bool nearly_full = false;                 // the disk
};

// There are no other nodes, so all calls to them fail: at once, unless they are given an address.
class ReplicaRig final : public RigSurroundings, public GroupContext {
 public:
  explicit ReplicaRig(Env& env);

  // Reads the disk; the groups do not work before start().
  Task<Status> open();
  void start();
  Task<void> stop();
  // Creates a group with this node as the only voter, and waits until it leads.
  Task<Status> create(GroupId id);
  Task<Status> propose(GroupId id, std::size_t bytes);
  // The number of commands that the group's state contains.
  std::uint64_t commands(GroupId id) const;
  // Waits until the condition holds, for at most 20 seconds.
  template <class Condition>
  Task<bool> wait_until(Condition condition) {
    for (int i = 0; i < 2000 && !condition(); ++i) {
      Status slept = co_await sleep_for(env, milliseconds(10));
      if (!slept.ok()) co_return false;
    }
    co_return condition();
  }

  std::shared_ptr<Group> find(GroupId id) const override { return replicas.find(id); }
  void replica_missing(const NodeId&, GroupId, std::uint64_t) override {}
  void schedule(Group& group) override { scheduler.schedule(group); }
  void want_prepare(Group&) override {}
  void want_checkpoint(Group& group) override { checkpointer.request(group); }
  void want_snapshot(Group&, const raft::Replica&) override {}
  raft::Index sending(const Group&, const raft::Replica&) const override { return 0; }
  bool backlogged(const NodeId&) const override { return false; }
  void post(raft::Message message) override { posted.push_back(std::move(message)); }
  void dismiss(Group&, const raft::Replica& replica) override { dismissed.push_back(replica); }

  std::optional<Address> address_of_others;
  std::vector<raft::Message> posted;
  std::vector<raft::Replica> dismissed;

  net::Dispatcher dispatcher;
  sim::OpenHandshaker handshaker;
  net::NetworkContext network;
  net::Peers peers;
  RaftTransport transport;
  GroupScheduler scheduler;
  Instances instances;
  SnapshotSender snapshots;
  DamagedReplicas damaged;
  Replicas replicas;
  BaseWriter bases;
  Checkpointer checkpointer;
  LogSpace log_space;

 private:
  Task<void> run();
  TaskGroup tasks_;
};

// A replica of another node.
raft::Replica other_replica(std::uint8_t node, std::uint64_t generation = 1);
ByteVector voters(std::vector<raft::Replica> replicas);

}  // namespace vnetfs::dht::groups
