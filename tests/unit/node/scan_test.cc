// Scans take no record as absent because it is large or cannot be read, and count what may fail.
#include "node/server/scan/partition_scan.h"

#include "base/hash.h"
#include "dht/tables/merge.h"
#include "node/client/health/tolerance.h"
#include "node/managers/inventory/inventory.h"
#include "node/managers/recovery/surveyor.h"
#include "node/managers/removal/removal_check.h"
#include "node/model/schema/readable.h"
#include "tests/unit/node/file_rig.h"

namespace vnetfs::node {

namespace {

// Ten nodes in the order of their numbers, in the zones 1, 2, 0, 1, 2, 0, ….
class ZonedPlacement final : public Placement {
 public:
  std::vector<NodeId> owners(const ChunkId& chunk, std::size_t count) override {
    if (asked.empty() || asked.back() != chunk) asked.push_back(chunk);
    std::vector<NodeId> nodes;
    for (std::size_t number = 1; number <= count; ++number) nodes.push_back(MemoryHolders::id(number));
    return nodes;
  }
  HolderState health(const NodeId& node) const override {
    return dead.contains(node.bytes[0]) ? HolderState::unavailable : HolderState::available;
  }
  net::FailureDomains domains(const NodeId& node) const override {
    return {node.bytes[0] % 3u, node.bytes[0] % machine_count, node.bytes[0]};
  }
  std::size_t machines() override { return machine_count; }
  bool full(const NodeId& node) const override { return node == full_node; }
  void note_full(const NodeId& node) override { full_node = node; }
  std::vector<NodeId> all_full() const override { return {full_node}; }
  std::size_t size() override { return members(); }
  std::size_t members() const override { return 10; }
  std::size_t silent() const override { return 0; }
  std::uint64_t changes() const override { return 0; }

  std::vector<ChunkId> asked;
  NodeId full_node;
  std::size_t machine_count = 9;
  std::set<int> dead;
};

ChunkRecord record_held_by(const std::vector<std::size_t>& numbers) {
  ChunkRecord record;
  for (std::size_t number : numbers) record.holders.emplace_back().node = MemoryHolders::id(number);
  return record;
}

ByteVector large_record() {
  ChunkRecord record = record_held_by({1});
  record.drops.resize(dht::kTableValueMax / Id::kSize);
  return encode_record(record);
}

// One partition with one chunk, which has a reference.
class OneChunk final : public LedRecords {
 public:
  OneChunk(ByteView record, bool in_file, ByteView reference = encode_record(Reference())) {
    partition_.records().put(dht::PackedRecord::make(chunk_key(chunk), 1, record, false), nullptr);
    partition_.records().put(dht::PackedRecord::make(reference_key(chunk, chunk), 1, reference, false), nullptr);
    if (in_file) REQUIRE(rig_.run([this](Env& env) { return write_table(env); }).ok());
  }
  void damage_value() { REQUIRE(rig_.machine.drive().flip_bit("replica/values-2", 0, 0).ok()); }
  net::ReplicaContent count() {
    return *rig_.run([&](Env& env) { return count_partition(env, partition_.copy(), {}); });
  }
  std::vector<dht::PartitionNumber> led() const override { return {0}; }
  const dht::Partition* state(dht::PartitionNumber) const override { return &partition_; }
  std::vector<Newest> held() const override { return {}; }

  ScanResult scan() {
    ScanCursor cursor;
    return *rig_.run([&](Env& env) { return scan_partition(env, *this, 0, placement_, {}, cursor); });
  }
  net::CompareInventoryResponse compare(std::size_t holder, std::vector<ChunkId> on_disk) {
    net::CompareInventoryRequest piece;
    piece.partitions = {0};
    piece.from = piece.to = chunk;
    piece.held = std::move(on_disk);
    return *rig_.run([&](Env& env) { return compare_inventory(env, *this, 1, MemoryHolders::id(holder), piece); });
  }
  net::CheckRemovalResponse check_removal(std::size_t holder) {
    net::CheckRemovalResponse found;
    net::CheckRemovalRequest request;
    request.nodes.emplace_back().id = MemoryHolders::id(holder);
    VisitRecord visit = [&](const dht::PackedRecord& record) {
      count_copies(record, request, placement_, found);
      return true;
    };
    REQUIRE(
        rig_.run([&](Env& env) { return walk_records(env, *this, 0, section_with(RecordKind::chunk), visit); }).ok());
    return found;
  }

  const ChunkId chunk = sha256(as_bytes("chunk"));

 private:
  Task<Status> write_table(Env& env) {
    CO_RETURN_IF_ERROR(co_await env.disk().make_directories("replica"));
    dht::RecordTree& tree = partition_.records();
    dht::MergePlan plan;
    plan.input = tree.view();
    CO_ASSIGN_OR_RETURN(const dht::Merged merged, co_await dht::merge(files_, std::move(plan)));
    tree.replace(tree.seal(), {}, merged.table, 0);
    co_return Status();
  }

  FileRig rig_;
  dht::TableStore store_{rig_.machine.env(), nullptr, 0, 4};
  dht::ReplicaFiles files_{store_, "replica"};
  ZonedPlacement placement_;
  dht::Partition partition_{0};
};

// One partition whose chunks have a reference each.
class ManyChunks final : public LedRecords {
 public:
  // Without holders, the chunk is removed.
  void set(std::uint32_t number, const std::vector<std::size_t>& holders) { set(sha256(encode(number)), holders); }
  void set(const ChunkId& chunk, const std::vector<std::size_t>& holders) {
    dht::Batch batch;
    batch.writes = {{chunk_key(chunk)}, {reference_key(chunk, chunk)}};
    Reference reference;
    reference.confirmed = true;
    if (!holders.empty()) batch.writes[0].value = encode_record(record_held_by(holders));
    if (!holders.empty()) batch.writes[1].value = encode_record(reference);
    CHECK(partitions_.commit(std::move(batch)).done);
  }
  ScanResult scan(ScanCursor& cursor) {
    return *rig_.run([&](Env& env) { return scan_partition(env, *this, 0, placement_, {}, cursor); });
  }
  // Chunks, since the last call.
  std::size_t assessed() { return std::exchange(placement_.asked, {}).size(); }

  std::vector<dht::PartitionNumber> led() const override { return {0}; }
  const dht::Partition* state(dht::PartitionNumber) const override { return &partitions_.partition(0); }
  std::vector<Newest> held() const override { return {}; }

 private:
  FileRig rig_;
  ZonedPlacement placement_;
  mutable dht::LocalPartitions partitions_{1};
};

}  // namespace

TEST_CASE("an object in a tier does not permit the eviction of a last copy") {
  ChunkRecord record = record_held_by({1});
  record.object = TierObject{.tier = "cold", .state = ObjectState::verified};
  EXPECT_EQ(OneChunk(encode_record(record), false).check_removal(1).last_copies, 1);
}

TEST_CASE("a chunk record that is too large for a table counts for repair, inventories, evictions, recovery") {
  OneChunk records(large_record(), true);
  const ScanResult found = records.scan();
  EXPECT_EQ(found.counts.endangered, 1);
  EXPECT_EQ(found.needs.size(), 1);
  EXPECT_EQ(records.check_removal(1).last_copies, 1);
  EXPECT(records.compare(1, {records.chunk}).unexpected.empty());
  EXPECT_EQ(records.compare(1, {}).missing.size(), 1);
  EXPECT_EQ(records.count().chunks, 1);
}

TEST_CASE("a chunk record that cannot be read or decoded is reported, and its copies are not orphans") {
  for (const bool in_file : {false, true}) {
    OneChunk records(in_file ? large_record() : to_vector(as_bytes("\x01 truncated")), in_file);
    if (in_file) records.damage_value();
    EXPECT_EQ(records.scan().counts.unreadable, 1);
    EXPECT_EQ(records.check_removal(1).unreadable, 1);
    EXPECT(records.compare(1, {records.chunk}).unexpected.empty());
  }
}

TEST_CASE("a scan reads what has changed or has work pending, and its counts are those of a full scan") {
  ManyChunks chunks;
  for (std::uint32_t number = 0; number < 20'000; ++number) chunks.set(number, {1, 2, 3});
  ScanCursor cursor;
  EXPECT_EQ(chunks.scan(cursor).counts.chunks, 20'000);
  EXPECT_EQ(chunks.assessed(), 20'000);
  for (int idle = 0; idle < 100; ++idle) EXPECT_EQ(chunks.scan(cursor).counts.chunks, 20'000);
  EXPECT_LT(chunks.assessed(), 100 * 20);

  chunks.set(7, {1});
  chunks.set(8, {});
  chunks.set(20'000, {1, 2});
  for (int again = 0; again < 3; ++again) {
    const ScanResult found = chunks.scan(cursor);
    EXPECT_EQ(found.counts.chunks, 20'000);
    EXPECT_EQ(found.counts.endangered, 1);
    EXPECT_EQ(found.needs.size(), 2);
    EXPECT_LT(chunks.assessed(), 500);
  }
  chunks.set(7, {1, 2, 3});
  EXPECT_EQ(chunks.scan(cursor).counts.endangered, 0);

  // Repairs of all chunks take a number of reads that grows with their number, not with its square.
  for (std::uint32_t number = 0; number < 100'000; ++number) chunks.set(number, {1, 2});
  (void)chunks.assessed();
  std::size_t scans = 0;
  for (ScanResult found; (found = chunks.scan(cursor)).counts.under > 0 && scans < 100; ++scans)
    for (const RepairTask& task : found.needs) chunks.set(task.chunk, {1, 2, 3});
  EXPECT_LT(scans, 40);
  EXPECT_LT(chunks.assessed(), 8 * 100'000);
  ScanCursor fresh;
  EXPECT_EQ(chunks.scan(fresh).counts.under, 0);
}

TEST_CASE("entries and headers are readable with unknown extensions, but not with an unknown format") {
  dht::Record entry{entry_key(kRootDirectory, "a"), 1, encode_record(entry_with(Inode()))};
  dht::Record header{key_of(kRootDirectory, RecordKind::header), 1, encode_record(DirectoryHeader{kRootDirectory})};
  for (dht::Record record : {entry, header}) {
    record.value.push_back(1);
    EXPECT(check_readable(record).is(Code::damaged));
    record.value.push_back(7);
    EXPECT(check_readable(record).ok());
    EXPECT(has_known_format(record.key.name, record.value));
    record.value.front() = 99;
    EXPECT(!has_known_format(record.key.name, record.value));
  }
}

TEST_CASE("a chunk whose reference cannot be decoded is still repaired") {
  const ScanResult found = OneChunk(encode_record(record_held_by({1})), false, as_bytes("\x01")).scan();
  EXPECT_EQ(found.counts.unreadable, 1);
  EXPECT_EQ(found.needs.size(), 1);
  EXPECT(found.garbage.unreferenced.empty());
  EXPECT(found.garbage.overreplicated.empty());
}

TEST_CASE("the failures that data tolerates follow from the zones of its available copies") {
  auto tolerates = [](std::vector<std::size_t> zones, std::size_t needed, int nodes, int whole_zones) {
    dht::Spread copies;
    for (std::size_t zone : zones) copies.add({zone, zone, copies.size()});
    const net::FailureTolerance tolerance = tolerance_of(copies, needed);
    return tolerance.disks == nodes && tolerance.machines == whole_zones && tolerance.zones == whole_zones;
  };
  EXPECT(tolerates({1, 2, 3}, 2, 1, 1));
  EXPECT(tolerates({1, 2, 2}, 2, 1, 0));
  EXPECT(tolerates({1, 2, 2}, 1, 2, 1));
  EXPECT(tolerates({1, 2, 2, 3, 3}, 3, 2, 1));
  EXPECT(tolerates({1}, 2, 0, 0));
  EXPECT(tolerates({}, 1, 0, 0));
  const ReplicationCounts one_zone = OneChunk(encode_record(record_held_by({1, 4, 7})), false).scan().counts;
  EXPECT_EQ(one_zone.tolerance.disks, 2);
  EXPECT_EQ(one_zone.degraded.disks, net::FailureTolerance::kUnlimited);
  EXPECT_EQ(one_zone.degraded.zones, 0);
}

TEST_CASE("a whole stripe counts as degraded only if it depends on one zone") {
  auto zones_with = [](chunker::CodePolicy code) {
    ChunkRecord record{.stored_size = kCodedBytesMin, .code = code};
    Stripe& stripe = record.stripe.emplace(Stripe{.layout = {.code = code, .stored_size = kCodedBytesMin}});
    for (int index = 0; index < code.shards(); ++index)
      stripe.shards.push_back({MemoryHolders::id(stripe.shards.size() + 1), {}, shard_form(stripe.layout, index)});
    return OneChunk(encode_record(record), false).scan().counts.degraded.zones;
  };
  EXPECT_EQ(zones_with({4, 2}), net::FailureTolerance::kUnlimited);
  EXPECT_EQ(zones_with({5, 2}), 0);
}

TEST_CASE("a chunk on two disks of one machine is endangered, and gets a copy on another machine") {
  ZonedPlacement placement;
  placement.machine_count = 3;
  placement.dead = {2, 3, 5};
  const ReplicationAssessment need = assess_replication(ChunkId(), record_held_by({1, 2, 7}), placement);
  EXPECT(need.endangered);
  EXPECT(need.add == std::vector<NodeId>{MemoryHolders::id(6)});
}

TEST_CASE("the copy that a full node cannot store stays in its zone") {
  ZonedPlacement placement;
  placement.note_full(MemoryHolders::id(3));
  const ReplicationAssessment need = assess_replication(ChunkId(), record_held_by({1, 2}), placement);
  EXPECT(need.add == std::vector<NodeId>{MemoryHolders::id(6)});
}

}  // namespace vnetfs::node
