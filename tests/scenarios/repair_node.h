// A node with all its managers, over records that are never lost and a membership controlled by the scenario. This
// makes it possible to compare repair and garbage collection with the content of every disk, for many seeds.
#pragma once

#include <map>
#include <memory>
#include <optional>

#include "node/managers/inventory/inventory_client.h"
#include "node/managers/maintenance/maintenance_scan.h"
#include "node/managers/replication/copier.h"
#include "node/managers/replication/repair_client.h"
#include "tests/scenarios/storage_node.h"

namespace vnetfs::sim {

// The members of the cluster and their health, as all nodes see them. Lives outside the world.
class Roster {
 public:
  explicit Roster(ClusterFacts facts) : facts_(std::move(facts)) {}

  void join(std::size_t number);
  void drain(std::size_t number);
  void leave(std::size_t number);
  // Updates the health: nodes with a running process are well; others are dead after a while, and later lost.
  void look(World& world);

  bool belongs(std::size_t number) const;
  std::vector<std::size_t> members() const;
  node::HolderState health(const NodeId& node) const;
  const dht::Ring& ring() const { return ring_; }
  std::uint64_t changes() const { return changes_; }
  std::size_t silent() const;
  // Two nodes may consider themselves the leader of a partition: the current one and the previous one.
  std::optional<std::size_t> leader(dht::PartitionNumber partition) const;
  bool leads(std::size_t number, dht::PartitionNumber partition) const;
  const ClusterFacts& facts() const { return facts_; }
  NodeId id(std::size_t number) const { return ids_.at(number); }
  net::Target target(const NodeId& node) const;

  static constexpr Duration kDeadAfter = seconds(1), kLostAfter = seconds(12);

 private:
  struct MemberEntry {
    bool draining = false;
    bool gone = false;
    node::HolderState health = node::HolderState::available;
    std::optional<Duration> down_since;
  };
  void changed();
  const MemberEntry* entry(const NodeId& node) const;

  ClusterFacts facts_;
  std::map<std::size_t, MemberEntry> entries_;
  std::map<NodeId, std::size_t> numbers_;
  std::map<std::size_t, NodeId> ids_;
  dht::Ring ring_;
  std::uint64_t changes_ = 1;
  std::map<dht::PartitionNumber, std::size_t> leaders_, leaders_before_;
};

class RosterView : public node::ClusterView {
 public:
  explicit RosterView(const Roster& roster) : roster_(roster) {}
  const dht::Ring& ring() override { return roster_.ring(); }
  net::Target target(const NodeId& node) override { return roster_.target(node); }
  bool dead(const NodeId& node) override { return roster_.health(node) != node::HolderState::available; }

 private:
  const Roster& roster_;
};

class RosterPlaces final : public node::Placement {
 public:
  RosterPlaces(Env& env, const Roster& roster) : roster_(roster), full_(env.clock()) {}
  std::vector<NodeId> owners(const ChunkId& chunk, std::size_t count) override {
    return roster_.ring().owners(chunk, count);
  }
  node::HolderState health(const NodeId& node) const override { return roster_.health(node); }
  bool full(const NodeId& node) const override { return full_.full(node); }
  void note_full(const NodeId& node) override { full_.note(node); }
  std::vector<NodeId> all_full() const override { return full_.all(); }
  std::size_t size() override { return roster_.ring().size(); }
  std::size_t members() const override { return roster_.members().size(); }
  std::size_t silent() const override { return roster_.silent(); }
  std::uint64_t changes() const override { return roster_.changes() + full_.changes(); }

 private:
  const Roster& roster_;
  node::FullNodes full_;
};

class RosterRecords final : public node::LedRecords, public node::PartitionLeaders {
 public:
  RosterRecords(const Roster& roster, std::size_t self) : roster_(roster), self_(self) {}
  std::vector<dht::PartitionNumber> led() const override;
  const dht::Partition* state(dht::PartitionNumber partition) const override;
  std::vector<Newest> held() const override;
  std::uint32_t partitions() override { return roster_.facts().partitions->count(); }
  std::optional<NodeId> leader(dht::PartitionNumber partition) override;
  Task<Status> find_leader(dht::PartitionNumber) override { co_return Status(); }

 private:
  const Roster& roster_;
  const std::size_t self_;
};

class RepairNode final : private RosterView, public StorageNode {
 public:
  RepairNode(Env& env, Roster& roster, std::size_t number);
  // Null while the store is not open.
  node::ChunkStore* store() { return managers_ ? store_.get() : nullptr; }
  node::RepairManager& repair() { return managers_->repair; }
  node::MaintenanceScanner& maintenance() { return managers_->maintenance; }

 private:
  struct Managers {
    Managers(Env& env, RepairNode& node);
    void start();
    Task<void> stop();
    node::JobScheduler jobs;
    node::MemberHolders& holders;
    node::Copier copier;
    node::RepairClient calls;
    node::RepairManager repair;
    node::GarbageCollector garbage_collector;
    node::MaintenanceScanner maintenance;
    node::InventoryServer desk;
    node::InventoryClient inventory_calls;
    node::Inventory inventory;
  };
  Task<Status> open() override;
  Task<void> close(bool orderly) override;
  void add_services() override;
  void damaged(const wal::values::Damage& damage) override {
    if (managers_ && damage.id) managers_->inventory.changed(*damage.id);
  }
  NodeId self() const { return roster_.id(number_); }

  Roster& roster_;
  RosterRecords led_;
  RosterPlaces places_;
  std::unique_ptr<Managers> managers_;
};

}  // namespace vnetfs::sim
