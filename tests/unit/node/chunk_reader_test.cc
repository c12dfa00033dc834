// How a client finds out that it needs tokens for chunks, and which member it asks for those in a tier.
#include "node/client/transfer/chunk_reader.h"

#include "tests/unit/node/file_rig.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

// Two holders: one does not respond, and the other one requires a token.
class RefusingHolders : public ChunkHolders {
 public:
  RefusingHolders(Env& env, const NodeId& silent) : env_(env), silent_(silent) {}

  std::vector<NodeId> owners(const ChunkId&, std::size_t) override {
    return {MemoryHolders::id(1), MemoryHolders::id(2)};
  }
  Task<Result<HeldBytes>> get(NodeId node, ChunkId, std::uint64_t, std::uint64_t, Duration timeout) override {
    if (node != silent_) co_return Code::permission_denied;
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, timeout));
    co_return Code::timed_out;
  }
  TokenCache* tokens() override { return &tokens_; }

  Task<Result<Receipt>> put(NodeId, ChunkId, std::uint16_t, Buffer, Duration) override { co_return Code::unsupported; }
  Task<Result<Receipt>> touch(NodeId, ChunkId, Duration) override { co_return Code::unsupported; }
  Task<Result<std::vector<Receipt>>> sync(NodeId, std::vector<Receipt>, Duration) override {
    co_return Code::unsupported;
  }
  Task<Result<HeldBytes>> get_to_copy(NodeId, ChunkId, Duration) override { co_return Code::unsupported; }

 private:
  Env& env_;
  const NodeId silent_;
  TokenCache tokens_;
};

class RefusedRecords final : public ChunkLocator {
 public:
  Task<Result<OpenedFile>> open(std::string, Duration) override { co_return Code::not_found; }
  Task<Result<std::vector<std::optional<ChunkRecord>>>> find_chunks(std::vector<ChunkId>, Duration) override {
    co_return Code::permission_denied;
  }
};

// All chunks are in a tier. The first byte of an id is its first owner, 1 or 2.
class TierMembers final : public RefusingHolders, public ChunkLocator {
 public:
  explicit TierMembers(Env& env) : RefusingHolders(env, NodeId()) {}

  std::vector<NodeId> owners(const ChunkId& chunk, std::size_t) override {
    return {MemoryHolders::id(chunk.bytes[0]), MemoryHolders::id(3U - chunk.bytes[0])};
  }
  Task<Result<HeldBytes>> get(NodeId, ChunkId, std::uint64_t, std::uint64_t, Duration) override {
    co_return Code::not_found;
  }
  Task<Result<HeldBytes>> get_tiered(NodeId node, ChunkId, std::uint64_t, std::uint64_t, Duration) override {
    asked += node == MemoryHolders::id(1) ? '1' : '2';
    if (node == failing) co_return Code::io_error;
    co_return HeldBytes();
  }
  Task<Result<OpenedFile>> open(std::string, Duration) override { co_return Code::not_found; }
  Task<Result<std::vector<std::optional<ChunkRecord>>>> find_chunks(std::vector<ChunkId>, Duration) override {
    ChunkRecord record;
    record.object.emplace().state = ObjectState::verified;
    co_return std::vector<std::optional<ChunkRecord>>(1, record);
  }

  std::string asked;
  std::optional<NodeId> failing;
};

}  // namespace

TEST_CASE("one refusal tells a client that it needs tokens, even if another holder does not respond") {
  FileRig rig;
  Env& env = rig.machine.env();
  for (const std::size_t silent : {1, 2}) {
    RefusingHolders holders(env, MemoryHolders::id(silent));
    RefusedRecords records;
    ChunkReader reader(env, records, holders);
    const Instant begun = env.now();
    auto read = rig.run([&](Env&) { return reader.load(ChunkId()); });
    EXPECT(!read.ok());
    EXPECT(holders.tokens()->needed());
    EXPECT_LT(env.now() - begun, ReadOptions().get_timeout);
  }
}

TEST_CASE("whole chunks in a tier are read through one member until it fails, and parts through their owner") {
  FileRig rig;
  TierMembers members(rig.machine.env());
  ChunkSources sources(rig.machine.env(), members, members, ReadOptions());
  auto asked_for = [&](std::uint8_t owner, bool whole) {
    WantedBytes wanted{.range = {.offset = chunker::kHeaderSize + (whole ? 0 : 1), .whole = false}};
    wanted.range.chunk.bytes[0] = owner;
    EXPECT(rig.run([&](Env&) { return sources.read(wanted); }).ok());
    return std::exchange(members.asked, "");
  };
  EXPECT_EQ(asked_for(1, true), "1");
  EXPECT_EQ(asked_for(2, false), "2");
  EXPECT_EQ(asked_for(2, true), "1");
  members.failing = MemoryHolders::id(1);
  EXPECT_EQ(asked_for(1, true), "12");
  EXPECT_EQ(asked_for(1, true), "2");
}
