// The content of a disk and the chunk records are reconciled.
#include "node/managers/inventory/inventory.h"
#include "base/deadline.h"

#include "node/managers/inventory/inventory_client.h"
#include "tests/unit/node/file_rig.h"

namespace vnetfs::node {

namespace {

const NodeId kHolder = MemoryHolders::id(1);

Holder reported_holder(const net::CopyId& copy) { return {kHolder, CopyNumber(copy.epoch, copy.sequence), copy.shard}; }

class MemoryInventoryPort final : public InventoryPort {
 public:
  explicit MemoryInventoryPort(FileRig& rig) : rig_(rig) {}
  std::uint32_t partitions() override { return rig_.partitions.count(); }
  std::optional<NodeId> leader(dht::PartitionNumber) override {
    if (knows_no_leader) return std::nullopt;
    return MemoryHolders::id(2);
  }
  Task<Status> find_leader(dht::PartitionNumber) override {
    knows_no_leader = false;
    co_return Status();
  }
  Task<Result<net::CompareInventoryResponse>> compare(NodeId, net::CompareInventoryRequest piece) override {
    ++pieces;
    return compare_inventory(rig_.machine.env(), rig_.led, partitions(), kHolder, std::move(piece));
  }
  Task<Status> report_copies(NodeId, std::vector<net::CopyId> lost, std::vector<net::CopyId> stray) override {
    for (const net::CopyId& copy : lost) {
      gone.push_back(copy.chunk);
      CO_RETURN_IF_ERROR(co_await rig_.chunk_records.remove_copy(copy.chunk, reported_holder(copy), seconds(1)));
    }
    for (const net::CopyId& copy : stray) {
      strays.push_back(copy.chunk);
      CO_ASSIGN_OR_RETURN(ChunkRecords::Versioned known, co_await rig_.chunk_records.read(copy.chunk, seconds(1)));
      CO_RETURN_IF_ERROR(
          co_await rig_.chunk_records.drop_orphan(copy.chunk, std::move(known), reported_holder(copy), seconds(1)));
    }
    co_return Status();
  }

  bool knows_no_leader = false;
  std::size_t pieces = 0;
  std::vector<ChunkId> gone, strays;

 private:
  FileRig& rig_;
};

// A real store on a simulated disk, and records that name its node as holder.
struct InventoryRig {
  InventoryRig() : port(rig), store(rig.world.run(rig.machine, &open)), inventory(env(), *store, port, options()) {}
  ~InventoryRig() {
    auto stop = [](Env&, ChunkStore* of) -> Task<Status> { co_return co_await of->stop(); };
    EXPECT(rig.world.run(rig.machine, stop, store.get()).ok());
  }
  static Task<std::unique_ptr<ChunkStore>> open(Env& env) {
    auto opened = co_await ChunkStore::open(env, "chunks");
    CHECK(opened.ok());
    co_return std::move(*opened);
  }
  static InventoryOptions options() {
    InventoryOptions few;
    few.piece_chunks = 3;
    few.orphan_grace = seconds(100);
    return few;
  }
  Env& env() { return rig.machine.env(); }
  ChunkId chunk(std::uint64_t number) { return sha256(random_bytes(100, number)); }

  // Stores a chunk durably on the disk, and in the record if `recorded` is set.
  void put(std::uint64_t number, bool recorded) {
    auto body = [](Env&, InventoryRig* of, ChunkId id, std::uint64_t seed, bool record) -> Task<Status> {
      CO_ASSIGN_OR_RETURN(PutResult put, co_await of->store->put(id, Buffer::copy_of(random_bytes(100, seed))));
      CO_RETURN_IF_ERROR(co_await of->store->sync());
      if (!record) co_return Status();
      co_return co_await of->note(id, put.number);
    };
    ChunkId id = chunk(number);
    REQUIRE(rig.world.run(rig.machine, body, this, id, number, recorded).ok());
  }
  Task<Status> note(ChunkId id, CopyNumber copy) {
    StoredCopies stored;
    stored.chunk = id;
    stored.stored_size = 100;
    stored.replicas = 1;
    Receipt receipt;
    receipt.node = kHolder;
    receipt.chunk = id;
    receipt.copy = copy;
    receipt.durable = true;
    stored.receipts.push_back(receipt);
    UploadKey upload;
    upload.id.bytes[0] = 1;
    const CopyRequirement one_copy;
    co_return co_await rig.chunk_records.add_copies(std::move(stored), upload, one_copy, seconds(1));
  }
  void say_held(std::uint64_t number) {
    ChunkId id = chunk(number);
    REQUIRE(rig.run([&](Env&) { return note(id, CopyNumber(1, 1)); }).ok());
  }
  void pass() {
    REQUIRE(rig.run([&](Env&) { return inventory.pass(); }).ok());
  }

  FileRig rig;
  MemoryInventoryPort port;
  std::unique_ptr<ChunkStore> store;
  JobScheduler jobs{rig.machine.env(), rig.machine.env().metrics()};
  Inventory inventory;
};

// Other nodes: one of them does not confirm its copy of a certain chunk, and all are busy at first.
class BusyNodes final : public RepairPort {
 public:
  Task<Result<net::CopyResult>> make(NodeId, net::CopyChunkRequest) override { co_return Code::unreachable; }
  Task<Result<net::EncodedChunk>> encode(NodeId, net::EncodeChunkRequest) override { co_return Code::unsupported; }
  Task<Result<Receipt>> sync(Receipt) override { co_return Code::unsupported; }
  Task<Result<bool>> prove(NodeId, ChunkId chunk, CopyNumber, net::Fingerprint) override {
    if (chunk == silent) co_return Code::unreachable;
    if (busy == 0) co_return true;
    --busy;
    co_return Code::busy;
  }
  Task<Status> erase(NodeId, ChunkId, CopyNumber) override { co_return Status(); }

  int busy = 2;
  ChunkId silent;
};

}  // namespace

TEST_CASE("an inventory finds nothing if disk and records agree") {
  InventoryRig all;
  for (std::uint64_t number = 0; number < 20; ++number) all.put(number, true);
  all.pass();
  EXPECT(all.port.gone.empty());
  all.rig.world.run_for(seconds(200));
  all.pass();
  EXPECT(all.port.strays.empty());
  EXPECT_GT(all.port.pieces, 10);
}

TEST_CASE("a recorded chunk that is not on the disk is reported as missing, whatever its id") {
  InventoryRig all;
  for (std::uint64_t number = 0; number < 20; ++number) all.put(number, true);
  for (std::uint64_t number = 100; number < 110; ++number) all.say_held(number);
  all.port.knows_no_leader = true;
  all.pass();
  EXPECT_EQ(all.port.gone.size(), 10);
  for (std::uint64_t number = 100; number < 110; ++number)
    EXPECT(holder_of(all.rig.record(all.chunk(number)), kHolder) == nullptr);
  all.pass();
  EXPECT_EQ(all.port.gone.size(), 10);
}

TEST_CASE("copies are confirmed on request, but only after those that are missing were reported") {
  InventoryRig all;
  all.put(1, true);
  all.say_held(2);
  auto confirm = [](Env& env, InventoryRig* of) -> Task<Status> {
    of->inventory.start(of->jobs);
    Status confirmed = co_await with_timeout<void>(env, seconds(5), of->inventory.confirm_copies());
    co_await of->jobs.stop();
    co_await of->inventory.stop();
    co_return confirmed;
  };
  EXPECT(all.rig.world.run(all.rig.machine, confirm, &all).ok());
  EXPECT(holder_of(all.rig.record(all.chunk(2)), kHolder) == nullptr);
  EXPECT_EQ(all.inventory.stats().passes, 2);
}

TEST_CASE("a copy of a chunk that counts as lost is reported without a grace period") {
  InventoryRig all;
  all.put(1, false);
  all.put(2, false);
  all.say_held(1);
  auto forget = [&](Env&) {
    return all.rig.chunk_records.remove_copy(all.chunk(1), {kHolder, CopyNumber(1, 1)}, seconds(1));
  };
  REQUIRE(all.rig.run(forget).ok());
  all.pass();
  EXPECT(all.port.strays == std::vector{all.chunk(1)});
}

TEST_CASE("an unrecorded copy is erased after some time, but not if its chunk is stored again") {
  InventoryRig all;
  all.put(1, true);
  all.put(2, false);
  all.put(3, false);
  all.pass();
  all.rig.world.run_for(seconds(60));
  ChunkId again = all.chunk(3);
  REQUIRE(all.rig.run([&](Env&) { return all.store->touch(again); }).ok());
  all.pass();
  all.rig.world.run_for(seconds(60));
  all.pass();
  REQUIRE_EQ(all.port.strays.size(), 1);
  EXPECT(all.port.strays[0] == all.chunk(2));
  // The erasure is recorded; a new store of the same bytes gets a copy that it does not affect.
  ChunkRecord record = all.rig.record(all.chunk(2));
  EXPECT(record.holders.empty());
  REQUIRE_EQ(record.drops.size(), 1);
  all.put(2, true);
  EXPECT(holder_of(all.rig.record(all.chunk(2)), kHolder) != nullptr);
  EXPECT_EQ(all.rig.record(all.chunk(2)).unreferenced_since, 0);
}

TEST_CASE("an orphaned copy that cannot be resolved does not delay others, and a busy node is asked again") {
  FileRig rig(5);
  REQUIRE(rig.store("/f", random_bytes(40'960, 1)).ok());
  const NodeId elsewhere = MemoryHolders::id(5);
  net::ReconcileCopiesRequest told;
  for (const ChunkId& chunk : rig.chunks_of("/f")) {
    if (holder_of(rig.record(chunk), elsewhere)) continue;
    net::CopyId& stray = told.strays.emplace_back();
    stray.chunk = chunk;
    stray.epoch = stray.sequence = 1;
  }
  REQUIRE(told.strays.size() >= 3);
  BusyNodes others;
  others.silent = told.strays[0].chunk;
  MemoryInventoryPort leaders(rig);
  InventoryServer port(rig.machine.env(), rig.led, rig.chunk_records, rig.placement, others, leaders);
  EXPECT(rig.run([&](Env&) { return port.process(elsewhere, told); }).is(Code::failed));
  for (const net::CopyId& stray : told.strays)
    EXPECT_EQ(rig.record(stray.chunk).drops.size(), stray.chunk == others.silent ? 0 : 1);
}

TEST_CASE("a shard with an unreadable header is not dropped while its chunk may need it") {
  FileRig rig(5);
  REQUIRE(rig.store("/f", random_bytes(40'960, 1)).ok());
  BusyNodes others;
  others.silent = *rig.chunks_of("/f").begin();
  net::ReconcileCopiesRequest told;
  told.strays.push_back({value_id(others.silent, shard_form({.code = {2, 1}}, 1)), 1, 1});
  MemoryInventoryPort leaders(rig);
  InventoryServer port(rig.machine.env(), rig.led, rig.chunk_records, rig.placement, others, leaders);
  EXPECT(rig.run([&](Env&) { return port.process(MemoryHolders::id(5), told); }).is(Code::failed));
  const ChunkId chunk = std::exchange(others.silent, ChunkId());
  EXPECT(rig.run([&](Env&) { return port.process(MemoryHolders::id(5), told); }).ok());
  EXPECT_EQ(rig.record(chunk).drops.size(), 1);
}

TEST_CASE("a damaged copy is reported immediately") {
  InventoryRig all;
  all.put(1, true);
  all.say_held(100);
  auto report_copies = [](Env& env, InventoryRig* of) -> Task<Status> {
    of->inventory.start(of->jobs);
    of->inventory.changed(of->chunk(1));
    of->inventory.changed(of->chunk(100));
    co_return co_await sleep_for(env, seconds(2));
  };
  REQUIRE(all.rig.world.run(all.rig.machine, report_copies, &all).ok());
  // A copy that exists after all is not given up.
  REQUIRE_EQ(all.port.gone.size(), 1);
  EXPECT(all.port.gone[0] == all.chunk(100));
  auto stop = [](Env&, InventoryRig* of) -> Task<Status> {
    co_await of->jobs.stop();
    co_await of->inventory.stop();
    co_return Status();
  };
  REQUIRE(all.rig.world.run(all.rig.machine, stop, &all).ok());
}

TEST_CASE("a node that does not know the number of partitions yet compares nothing") {
  FileRig rig;
  net::CompareInventoryRequest piece;
  piece.held.push_back(ChunkId());
  auto compared = rig.run([&](Env& env) { return compare_inventory(env, rig.led, 0, kHolder, piece); });
  REQUIRE(compared.ok());
  EXPECT(compared->compared.empty());
}

TEST_CASE("an inventory finds missing and orphaned shards, wherever its pieces end") {
  InventoryRig all;
  const ChunkId chunk = all.chunk(1);
  const chunker::StripeLayout layout{.code = {8, 2}, .stored_size = kCodedBytesMin};
  all.put(1, true);
  for (int index = 0; index < 10; ++index) {
    const ValueForm form = shard_form(layout, index);
    const Buffer bytes = Buffer::copy_of(random_bytes(100, 1));
    const Receipt receipt{
        .node = kHolder, .chunk = chunk, .copy = CopyNumber(1, 1), .form = form, .layout = layout, .durable = true};
    if (index != 3) REQUIRE(all.rig.run([&](Env&) { return all.store->put(value_id(chunk, form), bytes, form); }).ok());
    if (index != 7)
      REQUIRE(all.rig.run([&](Env&) { return all.rig.chunk_records.add_holders({receipt}, seconds(1)); }).ok());
  }
  REQUIRE(all.rig.run([&](Env&) { return all.store->sync(); }).ok());
  all.pass();
  all.rig.world.run_for(seconds(101));
  all.pass();
  const ChunkRecord record = all.rig.record(chunk);
  EXPECT_EQ(all.port.gone.size(), 1);
  EXPECT_EQ(record.all_holders().size(), 9);
  EXPECT(!holder_of(record, kHolder, shard_form(layout, 3)));
  REQUIRE_EQ(record.drops.size(), 1);
  EXPECT_EQ(record.drops[0].shard, shard_form(layout, 7));
}

}  // namespace vnetfs::node
