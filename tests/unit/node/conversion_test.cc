// A conversion drops nothing that is needed, wherever it is interrupted and whichever shard is wrong.
#include "node/managers/replication/chunk_repair.h"

#include "tests/unit/node/file_rig.h"

namespace vnetfs::node {

namespace {

// One chunk on six nodes. Its values have no bytes, and are only right or wrong.
class ConversionRig final : public RepairPort {
 public:
  ConversionRig() {
    ChunkRecord first{.stored_size = kCodedBytesMin, .code = {4, 2}};
    for (const NodeId& node : rig.placement.owners(chunk, 3)) add_copy(first, store(node, 0, std::nullopt));
    write(first);
  }
  Task<Result<net::CopyResult>> make(NodeId target, net::CopyChunkRequest request) override {
    if (--calls_left == 0) co_return Code::timed_out;
    net::CopyResult made;
    made.receipt = store(target, request.shard, request.shard ? std::optional(request.stripe->layout) : std::nullopt);
    if (request.shard != 0) made.shards.assign(6, {.length = 1});
    co_return made;
  }
  Task<Result<net::EncodedChunk>> encode(NodeId, net::EncodeChunkRequest request) override {
    const chunker::StripeLayout layout{.code = request.code, .stored_size = kCodedBytesMin};
    net::EncodedChunk made;
    for (int index = 0; const NodeId& node : request.targets) {
      made.receipts.push_back(store(node, shard_form(layout, index++), layout));
      made.fingerprints.push_back({.length = 1});
    }
    if (std::exchange(spoils, false)) right[{request.targets[1], value_id(chunk, shard_form(layout, 1))}] = false;
    co_return made;
  }
  Task<Result<Receipt>> sync(Receipt staged) override {
    if (--calls_left == 0) co_return Code::timed_out;
    co_return staged;
  }
  Task<Result<bool>> prove(NodeId node, Id value, CopyNumber, net::Fingerprint known) override {
    if (--calls_left == 0) co_return Code::timed_out;
    const auto held = right.find({node, value});
    co_return held != right.end() && (held->second || known.length == 0);
  }
  Task<Status> erase(NodeId node, Id value, CopyNumber) override {
    right.erase({node, value});
    const bool safe = std::ranges::count_if(right, [&](auto& one) { return one.first.second == chunk; }) == 3 ||
                      std::ranges::all_of(right, [](auto& one) { return one.second; });
    EXPECT(safe);
    co_return Status();
  }

  Receipt store(const NodeId& node, ValueForm form, std::optional<chunker::StripeLayout> layout) {
    right[{node, value_id(chunk, form)}] = true;
    return {
        .node = node, .chunk = chunk, .copy = CopyNumber(1, ++stored), .form = form, .layout = layout, .durable = true};
  }
  void write(const ChunkRecord& record) {
    BatchPlan plan;
    plan.write(chunk_key(chunk), encode_record(record));
    EXPECT(rig.run([&](Env&) { return rig.records.commit(plan.take(), seconds(1)); }).ok());
  }
  // The first attempt may fail.
  void expect_to_reach(std::size_t copies, std::size_t shards) {
    RepairContext context{rig.machine.env(), rig.chunk_records, rig.placement, *this, seconds(5)};
    for (int attempt = 0; attempt < 2; ++attempt) {
      ChunkRepair repair(context, chunk);
      EXPECT((rig.run([&](Env&) { return repair.run(); }).ok() || attempt == 0));
    }
    EXPECT_EQ(rig.record(chunk).holders.size(), copies);
    EXPECT_EQ(rig.record(chunk).all_holders().size(), copies + shards);
    EXPECT_EQ(right.size(), copies + shards);
  }

  FileRig rig{6};
  const ChunkId chunk = MemoryHolders::id(77);
  std::map<std::pair<NodeId, Id>, bool> right;
  std::uint64_t stored = 0;
  int calls_left = 0;   // until one fails
  bool spoils = false;  // a shard of the next encoding
};

}  // namespace

TEST_CASE("copies become shards, other shards and copies again, whichever request fails") {
  for (int failing = 1; failing <= 24; ++failing) {
    ConversionRig all;
    all.calls_left = failing;
    for (const chunker::CodePolicy code : {chunker::CodePolicy{4, 2}, {2, 1}, {}}) {
      ChunkRecord record = all.rig.record(all.chunk);
      record.code = code;
      all.write(record);
      all.expect_to_reach(code.coded() ? 0 : 3, code.data + code.parity);
    }
  }
}

TEST_CASE("a wrong shard is made again before a copy is dropped, also if it is recorded already") {
  ConversionRig all;
  all.spoils = true;
  all.expect_to_reach(0, 6);
  for (std::size_t wrong = 0; wrong < 6; ++wrong) {
    ChunkRecord record = all.rig.record(all.chunk);
    add_copy(record, all.store(MemoryHolders::id(1), 0, std::nullopt));
    all.write(record);
    const Holder& shard = record.stripe->shards[wrong];
    all.right[{shard.node, value_id(all.chunk, shard.shard)}] = false;
    all.expect_to_reach(0, 6);
  }
}

}  // namespace vnetfs::node
