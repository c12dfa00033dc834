// Scans take no record as absent because it is large or cannot be read, and count what may fail.
#include "node/server/scan/partition_scan.h"

#include "base/hash.h"
#include "node/managers/inventory/inventory.h"
#include "node/managers/recovery/surveyor.h"
#include "node/managers/removal/removal_check.h"
#include "node/model/schema/readable.h"
#include "node/server/scan/tolerance.h"
#include "tests/unit/node/file_rig.h"

namespace vnetfs::node {

namespace {

// Ten nodes in the order of their numbers, in the zones 1, 2, 0, 1, 2, 0, ….
class ZonedPlacement final : public Placement {
 public:
  std::vector<NodeId> owners(const ChunkId&, std::size_t count) override {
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

  NodeId full_node;
  std::size_t machine_count = 9;
  std::set<int> dead;
};

ChunkRecord record_held_by(const std::vector<std::size_t>& numbers) {
  ChunkRecord record;
  for (std::size_t number : numbers) record.holders.emplace_back().node = MemoryHolders::id(number);
  return record;
}

// One partition with one chunk, which has a reference.
class OneChunk final : public LedRecords {
 public:
  OneChunk(ByteView record, bool in_file, ByteView reference = encode_record(Reference())) {
    const ByteVector location(24, 1);
    if (in_file) file = to_vector(record);
    partition_.restore_record(chunk_key(chunk), 1, in_file ? ByteView(location) : record, in_file);
    partition_.restore_record(key_of(chunk, RecordKind::reference, chunk.bytes), 1, reference, false);
  }
  std::vector<dht::PartitionNumber> led() const override { return {0}; }
  const dht::Partition* state(dht::PartitionNumber) const override { return &partition_; }
  std::vector<Newest> held() const override { return {}; }
  Task<Result<ByteVector>> value(dht::PartitionNumber, dht::PackedRecordPtr) const override { co_return file; }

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
    REQUIRE(rig_.run([&](Env& env) { return walk_records(env, *this, 0, dht::Key(), visit); }).ok());
    return found;
  }

  const ChunkId chunk = sha256(as_bytes("chunk"));
  Result<ByteVector> file = Code::damaged;

 private:
  FileRig rig_;
  ZonedPlacement placement_;
  dht::Partition partition_{0};
};

}  // namespace

TEST_CASE("a chunk record that is too large for the memory counts for repair, inventories, evictions, recovery") {
  OneChunk records(encode_record(record_held_by({1})), true);
  const ScanResult found = records.scan();
  EXPECT_EQ(found.counts.endangered, 1);
  EXPECT_EQ(found.needs.size(), 1);
  EXPECT_EQ(records.check_removal(1).last_copies, 1);
  EXPECT(records.compare(1, {records.chunk}).unexpected.empty());
  EXPECT_EQ(records.compare(1, {}).missing.size(), 1);
  EXPECT_EQ(count_partition(*records.state(0)).chunks, 1);
}

TEST_CASE("a chunk record that cannot be read or decoded is reported, and its copies are not orphans") {
  for (const bool in_file : {false, true}) {
    OneChunk records(as_bytes("\x01 truncated"), in_file);
    records.file = Code::damaged;
    EXPECT_EQ(records.scan().counts.unreadable, 1);
    EXPECT_EQ(records.check_removal(1).unreadable, 1);
    EXPECT(records.compare(1, {records.chunk}).unexpected.empty());
  }
}

TEST_CASE("entries and headers are readable with unknown extensions, but not with an unknown format") {
  dht::Record entry{entry_key(kRootDirectory, "a"), 1, encode_record(entry_with(Inode()))};
  dht::Record header{key_of(kRootDirectory, RecordKind::header), 1, encode_record(DirectoryHeader{kRootDirectory})};
  entry.value.pop_back();  // its empty extensions
  for (dht::Record record : {entry, header}) {
    record.value.push_back(1);
    EXPECT(check_readable(record).is(Code::damaged));
    record.value.push_back(7);
    EXPECT(check_readable(record).ok());
    EXPECT(has_known_format(kRootDirectory, record.key.name, record.value));
    record.value.front() = 99;
    EXPECT(!has_known_format(kRootDirectory, record.key.name, record.value));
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
