// In which zones the copies of a chunk are when nodes refuse them.
#include "node/client/transfer/chunk_sender.h"

#include "tests/unit/node/file_rig.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

// Seven nodes, in the order of the ring. The zone "near" takes every copy.
class TwoZones : public ChunkHolders {
 public:
  explicit TwoZones(Env& env) : env_(env) {}

  std::vector<NodeId> owners(const ChunkId&, std::size_t count) override {
    std::vector<NodeId> nodes;
    for (std::size_t i = 1; i <= count; ++i) nodes.push_back(MemoryHolders::id(i));
    return nodes;
  }
  static std::string zone(const NodeId& node) { return node.bytes[0] % 2 == 1 ? "near" : "far"; }
  net::FailureDomains domains(const NodeId& node) override { return net::domains_of(node, {zone(node), machine}); }
  bool has_zones() override { return machine.empty(); }
  Task<Result<Receipt>> put(NodeId node, ChunkId chunk, std::uint16_t, Buffer, Duration) override {
    const bool far = zone(node) == "far";
    Duration takes = far ? delay : Duration(milliseconds(5));
    if (node.bytes[0] > responding) takes = seconds(60);
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, takes));
    if (far && refusals-- > 0) co_return refusal;
    co_return Receipt{.node = node, .chunk = chunk};
  }
  Task<Result<std::vector<Receipt>>> sync(NodeId node, std::vector<Receipt> staged, Duration) override {
    if (zone(node) == "far" && restarts-- > 0) co_return Code::forgotten;
    for (Receipt& receipt : staged) receipt.durable = true;
    co_return staged;
  }

  Task<Result<Receipt>> touch(NodeId, ChunkId, Duration) override { co_return Code::unsupported; }
  Task<Result<HeldBytes>> get(NodeId, ChunkId, std::uint64_t, std::uint64_t, Duration) override {
    co_return Code::unsupported;
  }
  Task<Result<HeldBytes>> get_to_copy(NodeId, ChunkId, Duration) override { co_return Code::unsupported; }

  std::string machine;  // if set, each zone is one machine
  int responding = 7;
  // The delay of the zone "far".
  Duration delay = milliseconds(1);
  Code refusal = Code::busy;
  int refusals = 0, restarts = 0;

 private:
  Env& env_;
};

// Each node of "far" is a zone of its own. The client avoids them, although the cluster knows them to be up.
class AvoidedZones final : public TwoZones {
 public:
  using TwoZones::TwoZones;
  net::FailureDomains domains(const NodeId& node) override {
    return dead(node) ? net::domains_of(node, {std::to_string(node.bytes[0]), machine}) : TwoZones::domains(node);
  }
  bool dead(const NodeId& node) override { return zone(node) == "far"; }
  bool declared_dead(const NodeId&) override { return false; }
};

// The client avoids all nodes but the first. Only the last one is in the zone "far".
class OneSoundNode final : public TwoZones {
 public:
  using TwoZones::TwoZones;
  std::vector<NodeId> owners(const ChunkId&, std::size_t) override {
    return {MemoryHolders::id(1), MemoryHolders::id(3), MemoryHolders::id(6)};
  }
  bool dead(const NodeId& node) override { return node != MemoryHolders::id(1); }
  bool declared_dead(const NodeId&) override { return false; }
};

// The first byte of a chunk's id is its first owner.
class DistantNodes final : public TwoZones {
 public:
  explicit DistantNodes(Env& env) : TwoZones(env), link_(env) { link_.add_round_trip(milliseconds(100)); }
  const net::LinkMeter* link() override { return &link_; }
  bool distant() override { return true; }
  std::vector<NodeId> owners(const ChunkId& chunk, std::size_t count) override {
    std::vector<NodeId> nodes;
    for (std::size_t i = 0; i < count; ++i) nodes.push_back(MemoryHolders::id(chunk.bytes[0] + i));
    return nodes;
  }
  Task<Result<Receipt>> touch(NodeId, ChunkId, Duration) override { co_return Code::not_found; }
  Task<Result<std::vector<Receipt>>> put_and_relay(NodeId node, net::PutChunkRequest request, Buffer,
                                                   Duration) override {
    entries += std::to_string(node.bytes[0]) + (request.relay_only ? " only, " : ", ");
    if (std::exchange(fails_once, false)) co_return Code::closed;
    if (!request.relay_only) request.relay_to.push_back(node);
    std::vector<Receipt> receipts;
    for (const NodeId& owner : request.relay_to) receipts.push_back({.node = owner, .chunk = request.id});
    co_return receipts;
  }

  std::string entries;
  bool fails_once = false;

 private:
  net::LinkMeter link_;
};

std::size_t zones_after_store(FileRig& rig, TwoZones& holders) {
  Env& env = rig.machine.env();
  const Instant begun = env.now();
  SendOptions options;
  options.required = {2, 2};
  ChunkSender sender(env, holders, options);
  std::vector<std::unique_ptr<PendingChunk>> chunks;
  PendingChunk& chunk = *chunks.emplace_back(std::make_unique<PendingChunk>());
  REQUIRE(rig.run([&](Env&) { return sender.stage(chunk); }).ok());
  REQUIRE(rig.run([&](Env&) { return sender.make_durable(chunks); }).ok());
  EXPECT(env.now() < begun + seconds(5));
  std::set<std::string> zones;
  for (const Receipt& receipt : chunk.durable) zones.insert(holders.zone(receipt.node));
  return zones.size();
}

}  // namespace

TEST_CASE("a chunk is stored in a second zone if a node there can take it") {
  FileRig rig;
  TwoZones holders(rig.machine.env());
  SUBCASE("only the last substitute has space") {
    holders.refusal = Code::no_space;
    holders.refusals = 2;
  }
  SUBCASE("all are busy at first") { holders.refusals = 10; }
  SUBCASE("the owner is busy at first, and no substitute responds") {
    holders.refusals = 5;
    holders.responding = 2;
  }
  SUBCASE("all are slow") { holders.delay = seconds(3); }
  SUBCASE("the owner restarts before it syncs") { holders.restarts = 1; }
  EXPECT_EQ(zones_after_store(rig, holders), 2);
}

TEST_CASE("a chunk does not stay in one zone because the client avoids several others") {
  FileRig rig;
  AvoidedZones holders(rig.machine.env());
  EXPECT_EQ(zones_after_store(rig, holders), 2);
}

TEST_CASE("of the nodes that a client avoids, one in another zone is its first resort") {
  FileRig rig;
  OneSoundNode holders(rig.machine.env());
  EXPECT_EQ(zones_after_store(rig, holders), 2);
}

TEST_CASE("a store succeeds in one zone if the other one takes no copy") {
  FileRig rig;
  TwoZones holders(rig.machine.env());
  SUBCASE("it stays busy") { holders.refusals = 1000; }
  SUBCASE("it does not respond") { holders.delay = seconds(60); }
  SUBCASE("it never syncs") { holders.restarts = 1000; }
  EXPECT_EQ(zones_after_store(rig, holders), 1);
}

TEST_CASE("a store does not succeed with copies on one machine") {
  FileRig rig;
  TwoZones holders(rig.machine.env());
  holders.machine = "alpha";
  holders.refusals = 10;
  holders.restarts = 8;
  EXPECT_EQ(zones_after_store(rig, holders), 2);

  holders.refusals = 100'000;
  SendOptions options;
  options.required = {2, 2};
  ChunkSender sender(rig.machine.env(), holders, options);
  PendingChunk chunk;
  EXPECT(rig.run([&](Env&) { return sender.stage(chunk); }).is(Code::too_few_nodes));

  // Nor does a member record them.
  StoredCopies stored{.receipts = chunk.staged};
  for (Receipt& receipt : stored.receipts) receipt.durable = true;
  EXPECT(with_copies(std::nullopt, stored, {options.required}).ok());
  EXPECT(with_copies(std::nullopt, stored, {options.required, std::bind_front(&TwoZones::domains, &holders)})
             .is(Code::too_few_nodes));
}

TEST_CASE("far from the cluster, all chunks are sent once, through the same node until that fails") {
  FileRig rig;
  DistantNodes holders(rig.machine.env());
  ChunkSender sender(rig.machine.env(), holders, SendOptions());
  for (const int owner : {2, 1, 4, 3, 5}) {
    PendingChunk chunk{.stored = Buffer::copy_of(ByteVector(64 * kKiB))};
    chunk.chunk.bytes[0] = static_cast<std::uint8_t>(owner);
    holders.fails_once = owner == 3;
    REQUIRE(rig.run([&](Env&) { return sender.stage(chunk); }).ok());
    EXPECT_EQ(chunk.staged.size(), 3);
  }
  EXPECT_EQ(holders.entries, "2, 2, 2 only, 2 only, 5, ");
  EXPECT_EQ(sender.stats().bytes_sent, (4 + 3) * 64 * kKiB);
}
