// What the check after a recovery does with directories whose records are lost (docs/design/recovery.md).
#include "node/managers/recovery/directory_restorer.h"

#include "tests/unit/node/file_rig.h"
#include "tests/unit/node/tree_rig.h"

namespace vnetfs::node {
namespace {

struct DamagedTree : TreeRig {
  std::vector<dht::Record> all_records() {
    std::vector<dht::Record> all;
    for (std::uint32_t number = 0; number < partitions.count(); ++number)
      partitions.partition(number).records().visit(dht::Key(), [&](const dht::PackedRecord& record) {
        all.push_back(*partitions.get(record.key().copy()));
        return true;
      });
    return all;
  }
  void lose(const dht::Key& key) {
    BatchPlan plan;
    plan.erase(key);
    REQUIRE(partitions.commit(plan.take()).done);
  }
  void lose_all(const Id& partition_key) {
    for (const dht::Record& record : all_records())
      if (record.key.partition_key == partition_key) lose(record.key);
  }
  Status restore(const dht::Record& record, bool orphans) {
    DirectoryRestorer restorer(machine.env(), records, losses, FilePolicy(), counts);
    if (name_in(record.key, RecordKind::entry)) {
      const Entry entry = decode_entry(record.value).value();
      if (!entry.inode) return run([&](Env&) { return restorer.restore_target(record, entry); });
    } else if (name_in(record.key, RecordKind::fork)) {
      return run([&](Env&) { return restorer.restore_halves(record, decode_record<PartFork>(record.value).value()); });
    } else if (name_in(record.key, RecordKind::header)) {
      const auto header = decode_record<DirectoryHeader>(record.value);
      if (header.ok()) return run([&](Env&) { return restorer.restore_name(record, *header, orphans); });
    }
    return Status();
  }
  // Makes passes like RecoveryCheck. The tree must have no defects afterwards.
  void restore_all() {
    DirectoryRestorer restorer(machine.env(), records, losses, FilePolicy(), counts);
    REQUIRE(run([&](Env&) { return restorer.restore_root(); }).ok());
    for (int pass = 1;; ++pass) {
      REQUIRE(pass < 10);
      const ByteVector before = encode(counts);
      for (const dht::Record& record : all_records()) REQUIRE(restore(record, pass > 1).ok());
      if (pass > 1 && encode(counts) == before) break;
    }
    NoNodes none;
    ConsistencyCheck checker(machine.env(), none);
    AllRecords all(partitions);
    const ConsistencyReport report = run([&](Env&) { return checker.run(all); }).value();
    for (const std::string& finding : report.findings) EXPECT_EQ(finding, "");
  }
  static std::string found(const Id& directory) { return "lost+found-" + directory.hex().substr(0, 16); }

  net::RestoredRecords counts;
  dht::groups::Recoveries recoveries{machine.env(), "meta"};
  Losses losses{records, recoveries, partitions.count()};
};

TEST_CASE("a lost root and a lost directory are created again, with the directories in them") {
  DamagedTree rig;
  REQUIRE(rig.mkdir("/a").ok());
  const Id lost = rig.mkdir("/a/b").value().id;
  REQUIRE(rig.mkdir("/a/b/c").ok());
  REQUIRE(rig.put("/a/b/c/file", "kept").ok());
  rig.lose_all(kRootDirectory);
  rig.lose_all(lost);
  rig.restore_all();
  EXPECT_EQ(rig.list("/"), "a");
  EXPECT_EQ(rig.read("/a/b/c/file").value(), "kept");
  EXPECT_EQ(rig.stat("/").value().attributes.mode, 0755);
  EXPECT_EQ(rig.stat("/a/b").value().attributes.mode, 0700);
  EXPECT_EQ(rig.counts.directories, 2);
  EXPECT_EQ(rig.counts.names, 2);
}

TEST_CASE("a directory that is lost with its name appears in the root") {
  DamagedTree rig;
  const Id upper = rig.mkdir("/a").value().id, lower = rig.mkdir("/a/b").value().id;
  REQUIRE(rig.mkdir("/a/b/c").ok());
  REQUIRE(rig.put("/a/b/c/file", "kept").ok());
  rig.lose_all(upper);
  rig.lose_all(lower);
  rig.restore_all();
  EXPECT_EQ(rig.list("/a"), "");
  EXPECT_EQ(rig.read("/" + rig.found(lower) + "/c/file").value(), "kept");
}

TEST_CASE("a directory that lost renames have put below itself appears in the root, with one name") {
  DamagedTree rig;
  const Id upper = rig.mkdir("/a").value().id, lower = rig.mkdir("/a/b").value().id;
  const dht::Key key = key_of(upper, RecordKind::header);
  DirectoryHeader header = decode_record<DirectoryHeader>(rig.partitions.get(key)->value).value();
  header.parent = lower;
  REQUIRE(rig.partitions.commit({.writes = {{key, encode_record(header)}}}).done);
  rig.restore_all();
  EXPECT((rig.list("/") == rig.found(upper) || rig.list("/") == rig.found(lower)));
}

TEST_CASE("a small file whose content is lost reads as damaged") {
  DamagedTree rig;
  REQUIRE(rig.put("/file", "lost").ok());
  rig.lose(key_of(kRootDirectory, RecordKind::content, rig.stat("/file").value().id.bytes));
  EXPECT(rig.read("/file").is(Code::damaged));
}

TEST_CASE("a directory whose lost name is in use again gets another one") {
  DamagedTree rig;
  const Id directory = rig.mkdir("/a").value().id;
  REQUIRE(rig.put("/a/file", "kept").ok());
  rig.lose(entry_key(kRootDirectory, "a"));
  REQUIRE(rig.put("/a", "newer").ok());
  rig.restore_all();
  EXPECT_EQ(rig.read("/a").value(), "newer");
  EXPECT_EQ(rig.read("/" + rig.found(directory) + "/file").value(), "kept");
}

TEST_CASE("the names of a lost inode are removed") {
  DamagedTree rig;
  const Id file = rig.put("/first", "lost").value().id;
  REQUIRE(rig.link("/first", "/second").ok());
  rig.lose_all(file);
  rig.restore_all();
  EXPECT_EQ(rig.list("/"), "");
}

TEST_CASE("a directory that is removed during the check after a recovery does not return") {
  DamagedTree rig;
  const Id directory = rig.mkdir("/a").value().id;
  const dht::Record entry = rig.partitions.get(entry_key(kRootDirectory, "a")).value();
  const dht::Record header = rig.partitions.get(key_of(directory, RecordKind::header)).value();
  REQUIRE(rig.rmdir("/a").ok());
  EXPECT(rig.restore(entry, true).is(Code::stale));
  EXPECT(rig.restore(header, true).is(Code::stale));
  EXPECT_EQ(rig.list("/"), "");
}

TEST_CASE("a split directory keeps all files but those in its lost parts") {
  const Part lower = Part().child_of(0), upper = Part().child_of(1);
  const std::vector<Part> parts = {Part(), lower, upper, upper.child_of(0), upper.child_of(1)};
  for (unsigned lost = 1; lost < 1u << parts.size(); ++lost) {
    DamagedTree rig;
    const Id directory = rig.mkdir("/d").value().id;
    for (const Part part : {Part(), upper})
      REQUIRE(rig.run([&](Env&) { return rig.tree.parts().split(directory, part, seconds(10)); }).ok());
    for (char name = 'a'; name < 'z'; ++name) REQUIRE(rig.put(std::string("/d/") + name, "file").ok());
    REQUIRE(rig.mkdir("/d/z").ok());
    for (std::size_t i = 0; i < parts.size(); ++i)
      if ((lost >> i & 1) != 0) rig.lose_all(partition_key_of(directory, parts[i]));
    std::string kept;
    for (char letter = 'a'; letter < 'z'; ++letter) {
      const std::string name(1, letter);
      if (rig.partitions.get(rig.tree.parts().locate(directory, name).key())) kept += name + " ";
    }
    rig.restore_all();
    rig.tree.parts().forget(directory);
    EXPECT_EQ(rig.list("/d"), kept + "z");
    EXPECT(rig.put("/d/new", "file").ok());
  }
}

}  // namespace
}  // namespace vnetfs::node
