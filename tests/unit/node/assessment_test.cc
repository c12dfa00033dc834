// Following the assessment leads every record to a stable and safe state, on any cluster.
#include "node/server/scan/assess_replication.h"

#include <bit>
#include <set>

#include "tests/sim/dice.h"
#include "tests/unit/test.h"

namespace vnetfs::node {

namespace {

// The real ring over machines with these numbers of disks, and one chunk.
class AssessedCluster final : public Placement {
 public:
  AssessedCluster(sim::Dice& dice, const std::vector<std::size_t>& disks, chunker::CodePolicy code,
                  std::size_t zones = 1)
      : chunk(dice.id()) {
    for (std::size_t machine = 0; machine < disks.size(); ++machine)
      for (std::size_t disk = 0; disk < disks[machine]; ++disk)
        nodes.push_back({dice.id(), 1 + dice.below(4), {std::to_string(machine % zones), std::to_string(machine)}});
    record.stored_size = kCodedBytesMin;
    record.code = code;
    record.replicas = static_cast<std::uint8_t>(std::max(3, code.parity + 1));
    update_ring();
    hold(nodes[0].id, 0);
  }
  std::vector<NodeId> owners(const ChunkId& id, std::size_t count) override { return ring_.owners(id, count); }
  HolderState health(const NodeId& node) const override {
    return states.contains(node) ? states.at(node) : HolderState::available;
  }
  net::FailureDomains domains(const NodeId& node) const override { return domains_.at(node); }
  bool full(const NodeId& node) const override { return full_nodes.contains(node); }
  bool short_of_space(const NodeId&) const override { return is_short; }
  void note_full(const NodeId& node) override { full_nodes.insert(node); }
  std::vector<NodeId> all_full() const override { return {}; }
  std::size_t size() override { return ring_.disks(); }
  std::size_t machines() override { return ring_.machines(); }
  std::size_t members() const override { return nodes.size(); }
  std::size_t silent() const override { return 0; }
  std::uint64_t changes() const override { return 0; }

  void update_ring() {
    for (const dht::RingNode& node : nodes) domains_[node.id] = net::domains_of(node.id, node.location);
    std::vector<dht::RingNode> owning = nodes;
    std::erase_if(owning,
                  [&](auto& node) { return health(node.id) >= HolderState::lost || draining.contains(node.id); });
    ring_ = dht::Ring(owning);
  }
  void hold(const NodeId& node, ValueForm form) {
    Receipt receipt{.node = node, .copy = CopyNumber(1, 1), .form = form};
    if (form != 0) receipt.layout = layout_;
    EXPECT(add_copy(record, receipt));
  }
  void hold_shard(const NodeId& node, chunker::CodePolicy code, std::size_t index) {
    layout_.code = code;
    hold(node, shard_form(layout_, static_cast<int>(index)));
  }
  void scatter(sim::Dice& dice, chunker::CodePolicy code, std::size_t shards) {
    record.holders.clear();
    for (auto copies = dice.below(3); copies > 0; --copies) hold(nodes[dice.below(nodes.size())].id, 0);
    for (std::size_t i = 0; i < shards; ++i)
      hold_shard(nodes[dice.below(nodes.size())].id, code, i % (code.data + code.parity));
  }

  // Takes one step at a time until nothing is left to do.
  ReplicationAssessment converge() {
    update_ring();
    for (steps = 0;; ++steps) {
      REQUIRE(steps < 64);
      const ReplicationAssessment need = assess_replication(chunk, record, *this);
      if (need.idle()) return need;
      for (const NodeId& node : need.forget) forget_node(record, node);
      if (!need.add.empty()) hold(accepting(need.add[0]), 0);
      if (!need.add_shards.empty()) hold(accepting(need.add_shards.back().node), need.add_shards.back().shard);
      for (std::size_t i = 0; i < need.encode.size(); ++i) hold_shard(accepting(need.encode[i]), record.code, i);
      if (!need.drop.empty()) drop(need);
    }
  }

  const ChunkId chunk;
  ChunkRecord record;
  bool is_short = false;
  std::vector<dht::RingNode> nodes;
  std::map<NodeId, HolderState> states;
  std::set<NodeId> draining, full_nodes;
  int steps = 0;

 private:
  NodeId accepting(const NodeId& node) const {
    EXPECT((health(node) == HolderState::available && !full(node) && !draining.contains(node)));
    return node;
  }
  void drop(const ReplicationAssessment& need) {
    for (const Holder& holder : need.drop) remove_copy(record, holder);
    const Spare after = spare(record, *this);
    int promised = static_cast<int>(need.wanted) - 1;
    if (record.stripe) {
      chunker::ShardSet indexes = 0;
      for (const Holder& holder : need.good_shards) indexes |= index_bit(holder);
      promised = std::popcount(indexes) - layout_.code.data;
      if (std::ranges::count(need.drop, 0, &Holder::shard) > 0)
        EXPECT_EQ(std::ssize(need.keep), layout_.code.data + layout_.code.parity);
    }
    EXPECT(after.disks >= std::min(need.spare.disks, promised));
    if (machines() > 1) EXPECT(after.machines >= std::min(need.spare.machines, 1));
  }

  dht::Ring ring_;
  std::map<NodeId, net::FailureDomains> domains_;
  chunker::StripeLayout layout_{.stored_size = kCodedBytesMin};
};

}  // namespace

TEST_CASE("random records on random clusters converge, and never lose their spare on the way") {
  const chunker::CodePolicy codes[] = {{2, 1}, {4, 2}, {3, 3}, {8, 3}, {}};
  for (std::uint64_t seed = 1; seed <= 2000; ++seed) {
    sim::Dice dice(seed);
    std::vector<std::size_t> disks(1 + dice.below(7));
    for (std::size_t& count : disks) count = 1 + dice.below(4);
    const chunker::CodePolicy old = codes[dice.below(4)];
    AssessedCluster all(dice, disks, dice.chance(0.6) ? old : codes[dice.below(5)], 1 + dice.below(3));
    all.scatter(dice, old, dice.below(old.data + old.parity + 5u));
    for (dht::RingNode& node : all.nodes) {
      node.location.shared_disk = dice.chance(0.2);
      if (dice.chance(0.15)) all.states[node.id] = static_cast<HolderState>(dice.below(5));
      if (dice.chance(0.1)) all.draining.insert(node.id);
      if (dice.chance(0.1)) all.note_full(node.id);
    }
    const bool readable = all.converge().spare.readable();
    all.full_nodes.clear();
    std::erase_if(all.states, [](const auto& state) { return state.second == HolderState::unavailable; });
    const ReplicationAssessment need = all.converge();
    if (!readable || all.size() == 0) continue;
    EXPECT((need.spare.readable() && !need.endangered && !need.misplaced && !need.converting));
    EXPECT(need.good.empty() == all.record.stripe.has_value());
    EXPECT((all.record.stripe ? all.record.stripe->layout.code == all.record.code
                              : need.uncodable == all.record.code.coded()));
    for (const Holder& holder : all.record.all_holders())
      EXPECT((!all.draining.contains(holder.node) || all.states.contains(holder.node)));
  }
}

TEST_CASE("the spare of a chunk is what trying all failures shows") {
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    sim::Dice dice(seed);
    AssessedCluster all(dice, {2, 2, 2, 2, 2, 2}, {4, 2});
    for (dht::RingNode& node : all.nodes) node.location.shared_disk = 1;
    all.update_ring();
    all.scatter(dice, {4, 2}, dice.below(12));
    int fatal = 6;
    for (unsigned failed = 0; failed < 64; ++failed) {
      ChunkRecord rest = all.record;
      for (std::size_t i = 0; i < all.nodes.size(); ++i)
        if (failed >> (i / 2) & 1) forget_node(rest, all.nodes[i].id);
      if (!rest.readable()) fatal = std::min(fatal, std::popcount(failed));
    }
    EXPECT_EQ(spare(all.record, all).disks, fatal - 1);
  }
}

TEST_CASE("shards spread evenly, and chunks keep their copies if shards would not survive a machine") {
  sim::Dice dice(1);
  auto gives = [&dice](std::vector<std::size_t> disks, std::size_t zones, bool coded, Spare expected) {
    AssessedCluster all(dice, disks, {4, 2}, zones);
    return all.converge().spare == expected && all.record.holders.empty() == coded;
  };
  for (int round = 0; round < 50; ++round) {
    EXPECT(gives({2, 2, 2}, 1, true, {2, 1, 0}));
    EXPECT(gives({4, 4, 4}, 3, true, {2, 1, 1}));
    EXPECT(gives({8, 2, 1, 1}, 1, true, {2, 1, 0}));
    EXPECT(gives({2, 2, 2, 2}, 3, true, {2, 1, 1}));
    EXPECT(gives({1, 1, 1, 1, 1, 1, 1, 1}, 3, true, {2, 2, 1}));
    EXPECT(gives({6}, 1, true, {2, 0, 0}));
    EXPECT(gives({4, 2, 1}, 1, false, {2, 2, 0}));
  }
}

TEST_CASE("shards do not become copies while space is short") {
  for (const bool loses_node : {false, true}) {
    sim::Dice dice(1);
    AssessedCluster all(dice, {2, 2, 2}, {4, 2});
    all.is_short = true;
    all.converge();
    if (loses_node) all.states[all.nodes[0].id] = HolderState::lost;
    if (!loses_node) all.record.code = {};
    const ReplicationAssessment need = all.converge();
    EXPECT((all.record.holders.empty() && (loses_node ? need.endangered : need.uncodable)));
    all.is_short = false;
    all.converge();
    EXPECT_EQ(all.record.holders.size(), 3);
  }
}

TEST_CASE("without a free node, shards become copies when a node is lost, but not during an outage") {
  sim::Dice dice(1);
  AssessedCluster all(dice, {1, 1, 1}, {2, 1});
  all.converge();
  all.states[all.nodes[0].id] = HolderState::unavailable;
  EXPECT(all.converge().endangered);
  EXPECT_EQ(all.steps, 0);
  all.states[all.nodes[0].id] = HolderState::lost;
  EXPECT(all.converge().uncodable);
  EXPECT_EQ(all.record.holders.size(), 2);
  all.states.clear();
  EXPECT(all.converge().whole_stripe);
}

TEST_CASE("a drain moves one shard of a chunk") {
  sim::Dice dice(1);
  AssessedCluster all(dice, {4, 4, 4}, {4, 2});
  all.converge();
  all.draining.insert(all.record.stripe->shards[0].node);
  EXPECT(all.converge().whole_stripe);
  EXPECT_EQ(all.steps, 2);
}

}  // namespace vnetfs::node
