// In which zones the copies of a chunk are when nodes refuse them.
#include "node/client/transfer/chunk_sender.h"

#include "tests/unit/node/file_rig.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

// Seven nodes, in the order of the ring. The zone "near" takes every copy.
class TwoZones final : public ChunkHolders {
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
