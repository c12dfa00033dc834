// How a client finds out that it needs tokens for chunks.
#include "node/client/transfer/chunk_reader.h"

#include "tests/unit/node/file_rig.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

// Two holders: one does not respond, and the other one requires a token.
class RefusingHolders final : public ChunkHolders {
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
