// A node that hosts only Raft groups, and a model of what these promise, which lives outside the world. For scenarios
// and unit tests.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "dht/groups/group_manager.h"
#include "dht/groups/host.h"
#include "dht/members/member_directory.h"
#include "tests/scenarios/raft_member.h"
#include "tests/sim/machine.h"
#include "tests/sim/program.h"
#include "tests/sim/world.h"

namespace vnetfs::sim {

// Everything that was decided and acknowledged on any node. A contradiction is a violation.
class GroupModel {
 public:
  GroupModel(World& world, dht::groups::GroupId group) : world_(world), group_(group) {}

  std::uint64_t new_command() { return ++commands_; }
  // A machine applied a command at an index; `history` is the hash of all commands applied before.
  void applied(std::uint64_t index, std::uint64_t command, std::uint64_t history);
  void acknowledged(std::uint64_t index, std::uint64_t command, std::uint64_t begun_after);
  // A read that began when `seen` was acknowledged returned a state up to `index`.
  void read(std::uint64_t index, std::uint64_t seen);
  // The final state must contain all of these.
  const std::map<std::uint64_t, std::uint64_t>& acknowledged() const { return acknowledged_; }
  std::uint64_t last_acknowledged() const { return acknowledged_.empty() ? 0 : acknowledged_.rbegin()->first; }
  std::uint64_t reads() const { return reads_; }

 private:
  World& world_;
  const dht::groups::GroupId group_;
  std::uint64_t commands_ = 0, reads_ = 0;
  struct Decided {
    std::uint64_t command = 0, history = 0;
  };
  std::map<std::uint64_t, Decided> decided_;             // by index
  std::map<std::uint64_t, std::uint64_t> acknowledged_;  // index to command
};

// Settings and state shared by all nodes of a scenario.
struct GroupSetup : RaftCluster {
  std::map<dht::groups::GroupId, std::unique_ptr<GroupModel>> models;
  std::size_t padding = 200;  // maximum size of the commands
  bool clients = false;       // every leader proposes and reads
  bool quiet = false;         // clients pause

  GroupModel& model(dht::groups::GroupId group);
};

// A state machine that remembers all commands in their order.
class HistoryMachine final : public dht::groups::StateMachine {
 public:
  HistoryMachine(Env& env, GroupModel& model) : env_(env), model_(model) {}
  std::uint32_t format() const override { return 1; }
  Result<ByteVector> apply(dht::groups::Index index, ByteView command) override;
  std::unique_ptr<dht::groups::FrozenState> freeze() override;
  std::unique_ptr<dht::groups::SnapshotSource> snapshot() override;
  Task<Status> prepare(dht::groups::Index index, std::vector<dht::raft::Content> commands) override;
  void checkpointed() override {}
  Task<Status> load(wal::CheckpointReader& from) override;
  Task<Status> add_piece(std::uint32_t format, ByteVector piece) override;
  Task<Status> pieces_end() override;
  std::size_t memory_bytes() const override { return commands_.size() * 16; }
  Task<void> stop() override { co_return; }

  std::uint64_t last_index() const { return commands_.empty() ? 0 : commands_.back().first; }
  std::uint64_t history() const { return history_; }
  // The command at this index; 0 if there is none.
  std::uint64_t at(std::uint64_t index) const;

 private:
  friend class FrozenHistory;
  void add(std::uint64_t index, std::uint64_t command);
  Env& env_;
  GroupModel& model_;
  std::vector<std::pair<std::uint64_t, std::uint64_t>> commands_;  // index, command
  std::uint64_t history_ = 0;
  dht::groups::Index prepared_ = 0;
  std::size_t prefetched_ = 0;  // commands
  ByteVector loading_;
};

class GroupNode final : private dht::groups::StateMachineFactory, public RaftMember {
 public:
  GroupNode(Env& env, GroupSetup& shared, std::size_t number, std::uint64_t boot_epoch);
  HistoryMachine* tally(dht::groups::GroupId group);

 private:
  std::unique_ptr<dht::groups::StateMachine> make(dht::groups::GroupId group, std::string directory) override;
  Task<Status> open() override;
  Task<void> create_groups();
  Task<void> client(dht::groups::GroupId group);
  Task<Status> propose_one(GroupModel& model, dht::groups::GroupId group);
  Task<Status> read_one(GroupModel& model, dht::groups::GroupId group);

  GroupSetup& shared_;
};

// Makes this the machine's program, also after restarts. `shared` outlives the world.
void start_group_node(Machine& machine, GroupSetup& shared, std::size_t number);

}  // namespace vnetfs::sim
