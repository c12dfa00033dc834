// Changes that are kept as records until they are folded into chunks.
#include "node/model/schema/edit_records.h"

#include "node/managers/recovery/salvage_check.h"
#include "tests/unit/node/logged_rig.h"

namespace vnetfs::node {

namespace {

struct EditedRig : LoggedRig {
  EditedRig() : LoggedRig(4 * kMiB) {}
  Inode inode() { return opened().inode; }
  // The number of ranges; nothing if the file has to be read anew.
  std::optional<std::size_t> ranges_since(const Inode& known) {
    const KnownContent content{known.etag, known.manifest->etag, known.edits ? known.edits->end : 0};
    const Inode now = inode();
    const auto edits = run([&](Env&) { return edits_since(records, now, content, seconds(1)); }).value();
    return edits ? std::optional(edits->all().size()) : std::nullopt;
  }
  void lose(dht::Key key) { REQUIRE(partitions.commit({.writes = {{std::move(key), std::nullopt}}}).done); }
  // Returns the number of files that have lost something.
  std::uint64_t check_salvaged() {
    net::RestoredRecords counts;
    dht::groups::Recoveries recoveries(machine.env(), "meta");
    Losses losses(records, recoveries, partitions.count());
    DirectoryRestorer directories(machine.env(), records, losses, FilePolicy(), counts);
    for (dht::PartitionNumber number = 0; number < partitions.count(); ++number) {
      SalvageCheck check(machine.env(), directories, losses, {}, counts);
      REQUIRE(run([&](Env&) { return check.run(partitions.partition(number).records().view(), false); }).ok());
    }
    return counts.lost_files;
  }
};

}  // namespace

TEST_CASE("a change of half a MiB needs no chunk, and is folded later without a new version") {
  EditedRig rig;
  const std::uint64_t puts = rig.holders.puts;
  rig.overwrite(1, kDirectBytesMax);
  const Inode before = rig.inode();
  EXPECT_EQ(rig.holders.puts, puts);
  EXPECT_GT(before.edits.value().end, before.edits->first + 1);
  EXPECT(*rig.fetch("/f") == rig.model);
  EXPECT_EQ(rig.deep_check().defects, 0);
  rig.world.run_for(seconds(10));
  const Inode after = rig.inode();
  EXPECT(!after.edits);
  EXPECT(rig.log().empty());
  EXPECT((after.version == before.version && after.etag == before.etag && after.attributes == before.attributes));
  rig.expect_no_leak();
}

TEST_CASE("changes go on while edits are folded, and wait when there are too many") {
  EditedRig rig;
  for (std::size_t node = 1; node <= 3; ++node) rig.holders.node(node).delay = milliseconds(500);
  std::uint64_t most = 0;
  for (int i = 0; i < 60; ++i) {
    rig.overwrite(8, 50'000);
    most = std::max(most, rig.inode().edits.value().bytes);
  }
  EXPECT_GE(most, kEditsMax.bytes);
  EXPECT_LT(most, kEditsMax.bytes + kDirectBytesMax);
  rig.world.run_for(seconds(60));
  rig.expect_no_leak();
}

TEST_CASE("edits follow a file that is renamed, and go to its copies and snapshots") {
  for (const std::size_t length : {100u, 40'000u}) {
    EditedRig rig;
    rig.overwrite(10, length);
    const ByteVector first = rig.model;
    REQUIRE(rig.take_snapshot().ok());
    REQUIRE(rig.copy("/f", "/copy").ok());
    REQUIRE(rig.rename("/f", "/moved").ok());
    EXPECT(*rig.fetch("/moved") == first);
    REQUIRE(rig.rename("/moved", "/f").ok());
    rig.begin_log();
    REQUIRE(rig.copy("/.snapshots/s/f", "/restored").ok());
    for (const char* path : {"/copy", "/restored", "/.snapshots/s/f"}) EXPECT(*rig.fetch(path) == first);
    EXPECT(*rig.fetch("/f") == rig.model);
    EXPECT_EQ(rig.deep_check().defects, 0);
  }
}

TEST_CASE("edits are erased with their file, and by a truncation") {
  EditedRig rig;
  rig.overwrite(3, 100);
  rig.resize(3 * kMiB);
  EXPECT(!rig.inode().edits);
  rig.overwrite(3, 100);
  rig.expect_no_leak();
  EXPECT_EQ(rig.deep_check().defects + rig.deep_check().pending_cleanups, 0);
}

TEST_CASE("a key that may not read a file learns no ETag from its edits") {
  EditedRig rig;
  Caller writer;
  writer.rights = std::make_shared<const Rights>(std::vector{*parse_access_rule("w:/")});
  const EditRequest edit{.ranges = {{5, 1}}, .bytes = ByteVector(1)};
  const Inode told = rig.run([&](Env&) { return rig.service.edit(writer, "/f", edit, Change()); }).value();
  EXPECT((rig.inode().edits && !told.edits && told.etag == chunker::Etag()));
}

TEST_CASE("edits tell a reader what has changed since its version") {
  EditedRig rig;
  const Inode first = rig.inode();
  EXPECT(rig.ranges_since(first) == 0u);
  rig.overwrite(3, 100);
  const Inode second = rig.inode();
  rig.overwrite(2, 100);
  EXPECT(rig.ranges_since(first) == 5u);
  EXPECT(rig.ranges_since(second) == 2u);
  rig.begin_log();
  const Inode folded = rig.inode();
  rig.overwrite(1, 100);
  EXPECT(!rig.ranges_since(second));
  EXPECT(rig.ranges_since(folded) == 1u);
}

TEST_CASE("a file that has lost an edit is damaged, until a recovery gives up that change") {
  EditedRig rig;
  REQUIRE(rig.write("/f", 10, as_bytes("lost")).ok());
  rig.overwrite(1, 100);
  const Inode before = rig.inode();
  EXPECT_EQ(rig.check_salvaged(), 0);
  rig.lose(edit_key(before.id, before.edits->first));
  EXPECT(rig.fetch("/f").is(Code::damaged));
  ConsistencyCheck check(rig.machine.env(), rig.reader);
  AllRecords all(rig.partitions);
  EXPECT_GT(rig.run([&](Env&) { return check.run(all); })->defects, 0);
  EXPECT_EQ(rig.check_salvaged(), 1);
  EXPECT(rig.inode().etag != before.etag);
  rig.expect_no_leak();
}

TEST_CASE("a recovery erases the edits of a file that has lost its content record") {
  EditedRig rig;
  REQUIRE(rig.write("/f", 10, as_bytes("lost")).ok());
  const Id file = rig.inode().id;
  rig.lose(key_of(file, RecordKind::content, file.bytes));
  EXPECT_EQ(rig.check_salvaged(), 1);
  rig.expect_no_leak();
}

}  // namespace vnetfs::node
