// Repair creates missing copies on the owners and removes misplaced ones.
#include "node/managers/replication/repair_manager.h"

#include "base/hash.h"
#include "tests/unit/node/file_rig.h"

namespace vnetfs::node {

namespace {

class MemoryPort final : public RepairPort {
 public:
  explicit MemoryPort(FileRig& rig) : rig_(rig) {}

  Task<Result<net::CopyResult>> make(NodeId target, net::CopyChunkRequest request) override {
    const ChunkId chunk = request.chunk;
    order.push_back(chunk);
    if (!request.urgent) CO_RETURN_IF_ERROR(co_await sleep_for(rig_.machine.env(), clients_take));
    if (stuck.contains(chunk)) {
      CO_RETURN_IF_ERROR(co_await sleep_for(rig_.machine.env(), seconds(10)));
      co_return stuck_as;
    }
    if (full.contains(target)) co_return Error(Code::no_space, "full");
    if (unresponsive.contains(target)) co_return Code::timed_out;
    if (failures > 0) {
      --failures;
      co_return Code::unreachable;
    }
    net::CopyResult made;
    auto touched = co_await rig_.holders.touch(target, chunk, seconds(1));
    if (touched.ok()) {
      ++taken_over;
      made.receipt = *touched;
    } else {
      Error last(Code::too_few_nodes);
      for (const NodeId& source : request.sources) {
        auto held = co_await rig_.holders.get(source, chunk, 0, kChunkStoredMax, seconds(1));
        if (!held.ok()) continue;
        made.moved = held->bytes.size();
        made.fingerprint.length = held->length;
        made.source.emplace();
        made.source->node = source;
        made.source->copy = held->number;
        CO_ASSIGN_OR_RETURN(made.receipt,
                            co_await rig_.holders.put(target, chunk, held->form, std::move(held->bytes), seconds(1)));
        break;
      }
      if (made.moved == 0) co_return last;
    }
    std::vector<Receipt> staged(1, made.receipt);
    CO_ASSIGN_OR_RETURN(std::vector<Receipt> durable,
                        co_await rig_.holders.sync(target, std::move(staged), seconds(1)));
    made.receipt = durable[0];
    moved += made.moved;
    co_return made;
  }
  Task<Result<net::EncodedChunk>> encode(NodeId, net::EncodeChunkRequest) override { co_return Code::unsupported; }
  Task<Result<Receipt>> sync(Receipt) override { co_return Code::unsupported; }
  Task<Result<bool>> prove(NodeId node, ChunkId chunk, CopyNumber at_least, net::Fingerprint known) override {
    ++proofs;
    if (known.length != 0) ++proofs_by_fingerprint;
    const auto& copies = rig_.holders.all().at(node).copies;
    auto copy = copies.find(chunk);
    co_return copy != copies.end() && copy->second.number >= at_least;
  }
  Task<Status> erase(NodeId node, ChunkId chunk, CopyNumber up_to) override {
    return rig_.holders.erase(node, chunk, up_to);
  }

  std::uint64_t taken_over = 0, moved = 0, proofs = 0, proofs_by_fingerprint = 0;
  std::size_t failures = 0;  // of the next copies
  Duration clients_take{0};  // the time that a copy waits for clients, unless it is urgent
  std::vector<ChunkId> order;
  std::set<NodeId> full, unresponsive;
  std::set<ChunkId> stuck;
  Code stuck_as = Code::timed_out;

 private:
  FileRig& rig_;
};

struct RepairRig {
  explicit RepairRig(std::size_t nodes = 6)
      : rig(nodes), port(rig), repair(rig.machine.env(), rig.chunk_records, rig.placement, port, options()) {
    repair.start();
  }
  ~RepairRig() {
    auto stop = [](Env&, RepairManager* of) -> Task<Status> {
      co_await of->stop();
      co_return Status();
    };
    EXPECT(rig.world.run(rig.machine, stop, &repair).ok());
  }
  static RepairOptions options() {
    RepairOptions few;
    few.tasks_at_once = 4;
    return few;
  }
  ReplicationCounts look() { return rig.look(Duration(0), true); }
  // Scans and repairs until nothing is left to do or no progress is possible.
  ReplicationCounts heal() {
    ReplicationCounts totals;
    for (int round = 0; round < 10; ++round) {
      totals = look();
      repair.needs(0, rig.needs);
      rig.world.run_for(seconds(2));
    }
    return totals;
  }
  // Every chunk is exactly on its owners, in the record and on the disks.
  void expect_in_place(std::size_t copies) {
    for (const ChunkId& chunk : rig.chunks_of("/f")) {
      std::vector<NodeId> owners = rig.placement.owners(chunk, copies);
      std::vector<NodeId> holders;
      for (const Holder& holder : rig.record(chunk).holders) holders.push_back(holder.node);
      std::sort(owners.begin(), owners.end());
      EXPECT(holders == owners);
      for (const auto& [id, node] : rig.holders.all())
        EXPECT_EQ(node.copies.contains(chunk), std::binary_search(owners.begin(), owners.end(), id));
    }
  }

  FileRig rig;
  MemoryPort port;
  RepairManager repair;
};

}  // namespace

TEST_CASE("the chunks of a lost node are copied to others, and are counted until then") {
  RepairRig all;
  REQUIRE(all.rig.store("/f", random_bytes(60'000, 1)).ok());
  NodeId lost = MemoryHolders::id(1);
  all.rig.holders.node(1).dead = true;
  ReplicationCounts away = all.look();
  EXPECT_GT(away.under, 0);
  // The node may return soon, and two copies of each chunk are left.
  EXPECT(all.rig.needs.empty());
  all.rig.placement.other_health[lost] = HolderState::lost;
  ReplicationCounts healed = all.heal();
  EXPECT_EQ(healed.under, 0);
  EXPECT_EQ(healed.misplaced, 0);
  EXPECT_GT(all.port.moved, 0);
  EXPECT(*all.rig.fetch("/f") == random_bytes(60'000, 1));

  // It returns with all its chunks: only chunks that it missed are copied, and surplus copies are removed.
  const std::uint64_t moved = all.port.moved;
  all.rig.holders.node(1).dead = false;
  all.rig.placement.other_health.clear();
  healed = all.heal();
  EXPECT_EQ(all.port.moved, moved);
  EXPECT_EQ(healed.misplaced, 0);
  all.expect_in_place(3);
}

TEST_CASE("the records drop a node that is gone for good") {
  RepairRig all;
  REQUIRE(all.rig.store("/f", random_bytes(60'000, 1)).ok());
  all.rig.holders.node(2).dead = true;
  all.rig.holders.node(2).copies.clear();
  all.rig.placement.other_health[MemoryHolders::id(2)] = HolderState::gone;
  ReplicationCounts healed = all.heal();
  EXPECT_EQ(healed.under, 0);
  all.expect_in_place(3);
}

TEST_CASE("a node that left may return with the last copies, and is forgotten when others have enough") {
  RepairRig all;
  REQUIRE(all.rig.store("/f", random_bytes(4000, 1)).ok());
  const ChunkId chunk = *all.rig.chunks_of("/f").begin();
  const ChunkRecord record = all.rig.record(chunk);
  REQUIRE_EQ(record.holders.size(), 3);
  const NodeId left = record.holders[0].node;
  all.rig.placement.other_health[left] = HolderState::left;
  EXPECT(assess_replication(chunk, record, all.rig.placement).forget.empty());
  ChunkRecord only = record;
  only.holders.resize(1);
  EXPECT(!assess_replication(chunk, only, all.rig.placement).lost);
  EXPECT(assess_replication(chunk, only, all.rig.placement).forget.empty());
  EXPECT_EQ(all.heal().under, 0);
  EXPECT(!holder_of(all.rig.record(chunk), left));
}

TEST_CASE("copies on a draining node are removed only after others have them, so that no chunk is under-replicated") {
  RepairRig all;
  REQUIRE(all.rig.store("/f", random_bytes(60'000, 1)).ok());
  all.rig.placement.takes_none.insert(MemoryHolders::id(3));
  for (int round = 0; round < 20; ++round) {
    ReplicationCounts totals = all.look();
    EXPECT_EQ(totals.under, 0);
    all.repair.needs(0, all.rig.needs);
    all.rig.world.run_for(milliseconds(200));
  }
  EXPECT_EQ(all.heal().misplaced, 0);
  EXPECT(all.rig.holders.node(3).copies.empty());
  EXPECT_GT(all.port.proofs, 0);
  all.expect_in_place(3);
}

TEST_CASE("a new node receives its share of the chunks, and the others release as much") {
  RepairRig all(5);
  REQUIRE(all.rig.store("/f", random_bytes(200'000, 1)).ok());
  all.rig.holders.add(9);
  EXPECT_EQ(all.look().under, 0);
  EXPECT_EQ(all.heal().misplaced, 0);
  all.expect_in_place(3);
  EXPECT_GT(all.rig.holders.node(9).copies.size(), 0);
  // Chunks were copied only to the new node.
  EXPECT_EQ(all.port.order.size(), all.rig.holders.node(9).copies.size());
  // Of the three remaining copies one was just created, for which another one was read.
  EXPECT_EQ(all.port.proofs, all.port.order.size());
  // The third one is identified by its checksum.
  EXPECT_EQ(all.port.proofs_by_fingerprint, all.port.proofs);
}

TEST_CASE("a failed copy is retried without another scan, and the end of the work is reported") {
  RepairRig all;
  REQUIRE(all.rig.store("/f", random_bytes(60'000, 1)).ok());
  all.rig.holders.node(1).dead = true;
  all.rig.placement.other_health[MemoryHolders::id(1)] = HolderState::lost;
  std::size_t repairs = 0;
  all.repair.on_repaired = [&repairs](dht::PartitionNumber) { ++repairs; };
  EXPECT_GT(all.look().under, 0);
  all.port.failures = 5;
  all.repair.needs(0, all.rig.needs);
  all.rig.world.run_for(seconds(4));
  EXPECT_EQ(all.port.failures, 0);
  EXPECT_EQ(repairs, 1);
  EXPECT_EQ(all.look().under, 0);
}

TEST_CASE("a copy is not removed if one of the remaining copies is damaged") {
  RepairRig all;
  REQUIRE(all.rig.store("/f", random_bytes(4000, 1)).ok());
  ChunkId chunk = *all.rig.chunks_of("/f").begin();
  std::vector<NodeId> owners = all.rig.placement.owners(chunk, 3);
  // The first owner drains, and another one has lost its copy without noticing.
  all.rig.placement.takes_none.insert(owners[0]);
  for (std::size_t number = 1; number <= 6; ++number)
    if (MemoryHolders::id(number) == owners[1]) all.rig.holders.node(number).copies.clear();
  all.look();
  all.repair.needs(0, all.rig.needs);
  all.rig.world.run_for(milliseconds(300));
  const Holder* drained = holder_of(all.rig.record(chunk), owners[0]);
  REQUIRE(drained != nullptr);
  EXPECT(holder_of(all.rig.record(chunk), owners[1]) == nullptr);
  // Then it is copied again, and the chunk is repaired.
  EXPECT_EQ(all.heal().misplaced, 0);
  all.expect_in_place(3);
}

TEST_CASE("a chunk with one copy left is copied immediately, before all others") {
  RepairRig all;
  REQUIRE(all.rig.store("/f", random_bytes(60'000, 1)).ok());
  ChunkId chunk = *all.rig.chunks_of("/f").begin();
  std::vector<NodeId> owners = all.rig.placement.owners(chunk, 3);
  all.rig.placement.other_health[owners[0]] = HolderState::unavailable;
  all.rig.placement.other_health[owners[1]] = HolderState::unavailable;
  ReplicationCounts totals = all.look();
  EXPECT_GT(totals.endangered, 0);
  REQUIRE(!all.rig.needs.empty());
  EXPECT(all.rig.needs[0].urgency == Urgency::endangered);
  EXPECT_EQ(all.heal().endangered, 0);
  EXPECT(all.repair.blocked_reason().empty());
}

TEST_CASE("a chunk with one copy left is copied to another node if its owners cannot take it") {
  RepairRig all;
  REQUIRE(all.rig.store("/f", random_bytes(1500, 1)).ok());
  const ChunkId chunk = *all.rig.chunks_of("/f").begin();
  const std::vector<NodeId> owners = all.rig.placement.owners(chunk, 5);
  all.rig.placement.other_health[owners[0]] = HolderState::unavailable;
  all.rig.placement.other_health[owners[1]] = HolderState::unavailable;
  all.port.unresponsive.insert(owners[3]);
  EXPECT_EQ(all.look().endangered, 1);
  all.repair.needs(0, all.rig.needs);
  all.rig.world.run_for(seconds(1));
  EXPECT_EQ(all.look().endangered, 0);
  EXPECT(holder_of(all.rig.record(chunk), owners[4]) != nullptr);
}

TEST_CASE("a chunk that becomes endangered while its copy is waiting or paused is copied immediately") {
  for (const bool rests : {false, true}) {
    RepairRig all;
    REQUIRE(all.rig.store("/f", random_bytes(1500, 1)).ok());
    const ChunkId chunk = *all.rig.chunks_of("/f").begin();
    const std::vector<NodeId> owners = all.rig.placement.owners(chunk, 3);
    if (rests) all.port.stuck.insert(chunk);
    if (!rests) all.port.clients_take = seconds(100);
    all.rig.placement.other_health[owners[0]] = HolderState::lost;
    all.look();
    all.repair.needs(0, all.rig.needs);
    all.rig.world.run_for(seconds(12));
    all.port.stuck.clear();
    EXPECT_EQ(all.port.order.size(), 1);
    EXPECT_EQ(all.repair.repair().left, 1);
    all.rig.placement.other_health[owners[1]] = HolderState::unavailable;
    EXPECT_EQ(all.look().endangered, 1);
    all.repair.needs(0, all.rig.needs);
    all.rig.world.run_for(seconds(1));
    EXPECT_EQ(all.look().endangered, 0);
  }
}

TEST_CASE("a copy that was verified long ago is verified again before another one is removed") {
  for (const bool slow : {false, true}) {
    RepairRig all;
    REQUIRE(all.rig.store("/f", random_bytes(1500, 1)).ok());
    const ChunkId chunk = *all.rig.chunks_of("/f").begin();
    const std::vector<NodeId> owners = all.rig.placement.owners(chunk, 3);
    all.port.clients_take = slow ? seconds(20) : seconds(0);
    all.rig.placement.takes_none.insert(owners[0]);
    all.rig.placement.takes_none.insert(owners[1]);
    all.look();
    all.repair.needs(0, all.rig.needs);
    all.rig.world.run_for(seconds(50));
    EXPECT_EQ(all.port.order.size(), 2);
    EXPECT_EQ(all.port.proofs, slow ? 1 : 0);
    all.expect_in_place(3);
  }
}

TEST_CASE("while more than a third of the members seem dead nothing is copied, and the reason is reported") {
  RepairRig all;
  REQUIRE(all.rig.store("/f", random_bytes(60'000, 1)).ok());
  for (std::size_t number = 1; number <= 3; ++number) {
    all.rig.holders.node(number).dead = true;
    all.rig.placement.other_health[MemoryHolders::id(number)] = HolderState::lost;
  }
  all.heal();
  EXPECT_EQ(all.port.order.size(), 0);
  EXPECT(all.repair.blocked_reason().contains("3 of 6"));
  EXPECT_GT(all.repair.repair().left, 0);
  RepairSettings anyway;
  anyway.anyway = true;
  all.repair.apply(anyway);
  EXPECT_EQ(all.heal().under, 0);
}

TEST_CASE("an owner without space is replaced by the next one, and asked again after some time") {
  RepairRig all;
  REQUIRE(all.rig.store("/f", random_bytes(60'000, 1)).ok());
  std::vector<std::string> told;
  all.repair.on_event = [&told](std::string kind, std::string) { told.push_back(std::move(kind)); };
  const NodeId full = MemoryHolders::id(4);
  std::map<ChunkId, std::size_t> held;
  for (const ChunkId& chunk : all.rig.chunks_of("/f")) held[chunk] = holder_of(all.rig.record(chunk), full) ? 1 : 0;
  all.port.full.insert(full);
  all.rig.placement.takes_none.insert(MemoryHolders::id(1));
  ReplicationCounts healed = all.heal();
  EXPECT_EQ(healed.under, 0);
  EXPECT_EQ(healed.misplaced, 0);
  EXPECT(all.rig.placement.all_full() == std::vector<NodeId>(1, full));
  EXPECT_EQ(std::ranges::count(told, "full"), 1);
  // It keeps its copies and received none.
  for (const auto& [chunk, had] : held) EXPECT_EQ(all.rig.holders.node(4).copies.contains(chunk) ? 1 : 0, had);
  EXPECT(*all.rig.fetch("/f") == random_bytes(60'000, 1));
  const std::size_t asked = all.port.order.size();
  all.heal();
  EXPECT_EQ(all.port.order.size(), asked);
  // Space is freed on the node.
  all.port.full.clear();
  all.rig.world.run_for(FullNodes::kConsideredFullFor);
  EXPECT_EQ(all.heal().misplaced, 0);
  EXPECT(all.rig.placement.all_full().empty());
  all.expect_in_place(3);
}

TEST_CASE("chunks that cannot be repaired delay neither other repairs nor the rebalancing") {
  RepairRig all;
  REQUIRE(all.rig.store("/f", random_bytes(100'000, 1)).ok());
  all.rig.holders.node(1).dead = true;
  all.rig.placement.other_health[MemoryHolders::id(1)] = HolderState::lost;
  all.rig.placement.takes_none.insert(MemoryHolders::id(2));
  all.look();
  // The first chunks, as many as are processed concurrently.
  for (std::size_t i = 0; i < RepairRig::options().tasks_at_once && i < all.rig.needs.size(); ++i)
    all.port.stuck.insert(all.rig.needs[i].chunk);
  ReplicationCounts totals;
  for (int round = 0; round < 30; ++round) {
    totals = all.look();
    all.repair.needs(0, all.rig.needs);
    all.rig.world.run_for(seconds(5));
  }
  EXPECT_LE(totals.under, all.port.stuck.size());
  for (const RepairTask& need : all.rig.needs) EXPECT(all.port.stuck.contains(need.chunk));
  all.port.stuck.clear();
  all.rig.world.run_for(seconds(60));
  EXPECT_EQ(all.heal().under, 0);
}

TEST_CASE("a chunk whose nodes are unreachable is retried less often than the attempts take") {
  RepairRig all;
  REQUIRE(all.rig.store("/f", random_bytes(20'000, 1)).ok());
  all.rig.holders.node(1).dead = true;
  all.rig.placement.other_health[MemoryHolders::id(1)] = HolderState::lost;
  all.look();
  REQUIRE(!all.rig.needs.empty());
  const ChunkId chunk = all.rig.needs[0].chunk;
  all.port.stuck.insert(chunk);
  all.port.stuck_as = Code::unreachable;
  all.repair.needs(0, all.rig.needs);
  all.rig.world.run_for(seconds(200));
  const auto tried = std::ranges::count(all.port.order, chunk);
  EXPECT_GE(tried, 4);
  // Each attempt takes 10 s, followed by a pause of three times as long.
  EXPECT_LE(tried, 200 / 40);
}

TEST_CASE("if all nodes are full, missing copies are reported and nodes are not asked all the time") {
  RepairRig all(4);
  REQUIRE(all.rig.store("/f", random_bytes(20'000, 1)).ok());
  for (std::size_t number = 1; number <= 4; ++number) all.port.full.insert(MemoryHolders::id(number));
  all.rig.holders.node(1).dead = true;
  all.rig.placement.other_health[MemoryHolders::id(1)] = HolderState::lost;
  EXPECT_GT(all.heal().under, 0);
  EXPECT_LE(all.port.order.size(), 3 * RepairRig::options().tasks_at_once);
  all.port.full.clear();
  all.rig.world.run_for(FullNodes::kConsideredFullFor);
  EXPECT_EQ(all.heal().under, 0);
}

TEST_CASE("completed work is summarized and logged once after a period without work") {
  RepairRig all;
  std::vector<std::string> told;
  all.repair.on_event = [&told](std::string, std::string text) { told.push_back(std::move(text)); };
  std::uint64_t before = 0;
  for (std::size_t number = 1; number <= 3; ++number) {
    REQUIRE(all.rig.store("/" + std::to_string(number), random_bytes(30'000, number)).ok());
    all.rig.placement.takes_none.insert(MemoryHolders::id(number));
    all.heal();
    all.rig.world.run_for(seconds(2));
    const net::WorkReport work = all.repair.rebalance();
    EXPECT(!work.active);
    EXPECT_GT(work.done, before);
    REQUIRE_EQ(told.size(), number);
    EXPECT(told.back().starts_with(std::to_string(work.done - before) + " chunks"));
    before = work.done;
    if (number == 2) {
      all.rig.world.run_for(std::chrono::minutes(2));
      before = 0;
    }
  }
}

TEST_CASE("paused work waits and continues when permitted") {
  RepairRig all;
  REQUIRE(all.rig.store("/f", random_bytes(60'000, 1)).ok());
  RepairSettings paused;
  paused.rebalance_paused = true;
  all.repair.apply(paused);
  all.rig.placement.takes_none.insert(MemoryHolders::id(3));
  all.heal();
  EXPECT_EQ(all.port.order.size(), 0);
  EXPECT_GT(all.repair.rebalance().left, 0);
  all.repair.apply(RepairSettings());
  EXPECT_EQ(all.heal().misplaced, 0);
  EXPECT_EQ(all.repair.rebalance().left, 0);
}

}  // namespace vnetfs::node
