// The deep check reports each kind of defect. The other tests only show that it accepts sound records.
#include "node/model/schema/trash.h"
#include "tests/unit/node/file_rig.h"
#include "tests/unit/node/tree_rig.h"

namespace vnetfs::node {

namespace {

// All records, of which one is removed, replaced or added.
struct DamagedRecords final : RecordSource {
  DamagedRecords(dht::LocalPartitions& partitions, dht::Key key, ByteVector value) : all(partitions) {
    damaged.key = std::move(key);
    damaged.value = std::move(value);
  }
  Task<Result<std::vector<dht::Record>>> more() override {
    std::vector<dht::Record> records;
    if (std::exchange(ended, true)) co_return records;
    if (!damaged.value.empty()) records.push_back(damaged);
    while (true) {
      CO_ASSIGN_OR_RETURN(const std::vector<dht::Record> page, co_await all.more());
      if (page.empty()) co_return records;
      for (const dht::Record& record : page)
        if (record.key != damaged.key) records.push_back(record);
    }
  }

  AllRecords all;
  dht::Record damaged;
  bool ended = false;
};

// An empty value removes the record.
template <class Rig>
void expect_finding(Rig& rig, const dht::Key& key, const ByteVector& value, const std::string& wanted) {
  DamagedRecords records(rig.partitions, key, value);
  NoNodes nodes;
  ConsistencyCheck checker(rig.machine.env(), nodes);
  const ConsistencyReport report = *rig.run([&](Env&) { return checker.run(records); });
  std::string findings;
  for (const std::string& finding : report.findings) findings += finding + "\n";
  CAPTURE(wanted);
  CAPTURE(findings);
  EXPECT(findings.contains(wanted));
}

}  // namespace

TEST_CASE("the deep check reports missing, unreadable and misplaced records of the namespace") {
  TreeOptions options;
  options.trash.partitions = [] { return 16u; };
  options.trash.kept = seconds(100);
  TreeRig rig(options);
  const Id directory = rig.mkdir("/d")->id, file = rig.put("/d/f", "1")->id, linked = rig.put("/a", "2")->id;
  REQUIRE(rig.link("/a", "/b").ok());
  const ByteVector junk(1, 0xff), entry = rig.partitions.get(entry_key(directory, "f"))->value;
  const dht::Key header = key_of(directory, RecordKind::header), root_part = key_of(directory, RecordKind::part);
  expect_finding(rig, header, junk, "is neither a directory nor a file");
  expect_finding(rig, header, {}, "\"d\" refers to a missing directory");
  expect_finding(rig, root_part, junk, "cannot be read");
  expect_finding(rig, root_part, {}, "\"f\" belongs to no directory");
  expect_finding(rig, key_of(file, RecordKind::part), rig.partitions.get(root_part)->value, "under the wrong key");
  expect_finding(rig, entry_key(directory, "loop"), rig.partitions.get(entry_key(kRootDirectory, "d"))->value,
                 "as its parent");
  expect_finding(rig, key_of(linked, RecordKind::header), {}, "\"a\" refers to a missing file");
  expect_finding(rig, entry_key(kRootDirectory, "b"), {}, "has 1 names, but a link count of 2");
  expect_finding(rig, entry_key(directory, "f"), {}, "still exists, but the file does not");
  expect_finding(rig, key_of(directory, RecordKind::content, file.bytes), {}, "has no content record");
  expect_finding(rig, rig.tree.partition_keys().settings_key(directory), junk,
                 "a record of the index of settings cannot be read");

  REQUIRE(rig.run([&](Env&) { return rig.tree.parts().split(directory, Part(), seconds(10)); }).ok());
  const Id other_half = partition_key_of(directory, Part().child_of(hash_of("f") >> 31 == 0 ? 1 : 0));
  expect_finding(rig, key_of(other_half, RecordKind::part), {}, "a half of a split part");
  expect_finding(rig, entry_key(directory, "f"), entry, "was left behind by a split");
  expect_finding(rig, entry_key(other_half, "f"), entry, "is in the wrong part");
  expect_finding(rig, entry_key(other_half, "f"), entry, "the name \"f\" exists twice");

  REQUIRE(rig.unlink("/d/f").ok());
  expect_finding(rig, entry_key(kRootDirectory, "f"), entry, "/d/f in the trash exists twice");
}

TEST_CASE("the deep check reports chunks without a record or a reference") {
  FileRig rig;
  const Inode file = *rig.store("/f", random_bytes(100'000, 1));
  rig.run_background_jobs();
  const ChunkId chunk = *rig.chunks_of("/f").begin();
  expect_finding(rig, chunk_key(chunk), {}, "which has no chunk record");
  expect_finding(rig, reference_key(chunk, file.uploads.front()), {}, "is not marked for deletion");
  expect_finding(rig, entry_key(kRootDirectory, "f"), {}, "by a removed file");
}

}  // namespace vnetfs::node
