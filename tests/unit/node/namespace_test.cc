#include "node/server/namespace/namespace.h"

#include <set>

#include "dht/partition/key_space.h"
#include "tests/unit/node/file_rig.h"
#include "tests/unit/node/tree_rig.h"

using namespace vnetfs;
using namespace vnetfs::node;

TEST_CASE("a stored file can be found, listed and read") {
  TreeRig rig;
  REQUIRE(rig.mkdir("/photos").ok());
  REQUIRE(rig.put("/photos/moon.txt", "a moon").ok());
  REQUIRE(rig.put("/photos/empty", "").ok());
  EXPECT_EQ(*rig.read("/photos/moon.txt"), "a moon");
  EXPECT_EQ(*rig.read("/photos/empty"), "");
  EXPECT_EQ(rig.list("/photos"), "empty moon.txt");
  EXPECT_EQ(rig.list("/"), "photos");
  auto file = rig.stat("/photos/moon.txt");
  REQUIRE(file.ok());
  EXPECT_EQ(file->size, 6);
  EXPECT(file->type == FileType::regular);
  EXPECT(rig.stat("/photos")->type == FileType::directory);
  EXPECT(rig.stat("/photos/sun").is(Code::not_found));
  EXPECT(rig.stat("/photos/moon.txt/x").is(Code::not_directory));
  EXPECT(rig.put("/nowhere/x", "").is(Code::not_found));
}

TEST_CASE("storing again gives the name a new file with a greater version") {
  TreeRig rig;
  auto first = rig.put("/a", "one");
  auto second = rig.put("/a", "two, longer");
  REQUIRE(second.ok());
  EXPECT(second->id != first->id);
  EXPECT_GT(second->version, first->version);
  EXPECT_EQ(*rig.read("/a"), "two, longer");
  EXPECT_EQ(rig.stat("/a")->version, second->version);
}

TEST_CASE("new content replaces the extended attributes only if it brings its own") {
  TreeRig rig;
  auto put = [&rig](const std::string& text, const char* attribute) {
    Attributes attributes;
    if (attribute) attributes.xattrs.emplace_back().name = attribute;
    auto stored = rig.run(
        [&](Env&) { return rig.names.put(rig.root, "/a", NewContent::of(as_bytes(text)), attributes, Change()); });
    REQUIRE(stored.ok());
    return rig.stat("/a")->attributes.xattrs;
  };
  EXPECT_EQ(put("one", "user.a").front().name, "user.a");
  EXPECT_EQ(put("two", nullptr).front().name, "user.a");
  const auto replaced = put("three", "user.b");
  EXPECT_EQ(replaced.size(), 1);
  EXPECT_EQ(replaced.front().name, "user.b");
}

TEST_CASE("a change with an unknown outcome is not reported as refused") {
  TreeRig rig;
  dht::LocalRecordsOptions silence;
  silence.unknown_done = silence.busy = 1;
  rig.records.before_commit([&](const dht::Batch&) { rig.records.set_options(silence); });
  Change change;
  change.operation.emplace().fill(1);
  EXPECT(rig.put("/a", "text", change).is(Code::outcome_unknown));
  rig.records.set_options(dht::LocalRecordsOptions());
  rig.records.before_commit({});
  EXPECT_EQ(rig.read("/a").value(), "text");
}

TEST_CASE("every invalid path is refused with the violated rule") {
  TreeRig rig;
  std::string long_name(kNameMax, 'n'), long_path;
  while (long_path.size() + 3 < kPathMax) long_path += "/ab";
  EXPECT(rig.put("/" + long_name, "x").ok());
  EXPECT_EQ(*rig.read("/" + long_name), "x");
  for (const std::string& path :
       {std::string(), std::string("/a/../b"), std::string("/a\0b", 4), "/" + long_name + "n", std::string("..")}) {
    CAPTURE(path);
    EXPECT(rig.put(path, "x").is(Code::invalid_path));
  }
  EXPECT(rig.stat(long_path).is(Code::not_found));
  EXPECT(rig.stat(long_path + "/abcd").is(Code::invalid_path));
  auto empty = rig.stat("");
  REQUIRE(!empty.ok());
  EXPECT_NE(empty.error().message().find("empty"), std::string_view::npos);
}

TEST_CASE("names can contain all bytes except slash and NUL") {
  TreeRig rig;
  for (int byte = 1; byte < 256; ++byte) {
    if (byte == '/') continue;
    std::string name(1, static_cast<char>(byte));
    if (name == ".") name = "..x";
    REQUIRE(rig.put("/" + name, std::to_string(byte)).ok());
  }
  auto listing = rig.run([&](Env&) { return rig.names.list(rig.root, "/", "", 1000, seconds(1)); });
  REQUIRE(listing.ok());
  EXPECT_EQ(listing->entries.size(), 254);
  EXPECT_EQ(*rig.read("/\xff"), "255");
}

TEST_CASE("directories can be created, and removed when they are empty") {
  TreeRig rig;
  REQUIRE(rig.mkdir("/a").ok());
  REQUIRE(rig.mkdir("/a/b/").ok());
  EXPECT(rig.mkdir("/a").is(Code::exists));
  EXPECT(rig.mkdir("/x/y").is(Code::not_found));
  EXPECT(rig.rmdir("/a").is(Code::not_empty));
  EXPECT(rig.unlink("/a").is(Code::is_directory));
  REQUIRE(rig.put("/a/b/f", "x").ok());
  EXPECT(rig.rmdir("/a/b/f").is(Code::not_directory));
  REQUIRE(rig.unlink("/a/b/f").ok());
  REQUIRE(rig.rmdir("/a/b").ok());
  REQUIRE(rig.rmdir("/a").ok());
  EXPECT_EQ(rig.list("/"), "");
  EXPECT(rig.rmdir("/").is(Code::in_use));
}

TEST_CASE("transactions do not conflict over a directory's modification time, which is updated nevertheless") {
  TreeRig rig;
  REQUIRE(rig.mkdir("/a").ok());
  REQUIRE(rig.mkdir("/b").ok());
  REQUIRE(rig.put("/a/f", "text").ok());
  bool across = false;
  rig.records.before_commit([&across](const dht::Batch& batch) {
    for (const dht::Write& write : batch.writes)
      for (const dht::Write& other : batch.writes) {
        if (write.key.partition_key == other.key.partition_key) continue;
        across = true;
        EXPECT(!(write.value && name_in(write.key, RecordKind::modified)));
      }
  });
  FileTime a = rig.stat("/a")->attributes.modified, b = rig.stat("/b")->attributes.modified;
  rig.world.run_for(seconds(1));
  REQUIRE(rig.rename("/a/f", "/b/f").ok());
  EXPECT_GT(rig.stat("/a")->attributes.modified, a);
  EXPECT_GT(rig.stat("/b")->attributes.modified, b);
  b = rig.stat("/b")->attributes.modified;
  rig.world.run_for(seconds(1));
  REQUIRE(rig.mkdir("/b/d").ok());
  EXPECT_GT(rig.stat("/b")->attributes.modified, b);
  EXPECT(across);
}

TEST_CASE("a new directory is in the partition of its parent, unless that is the root or the partition is crowded") {
  bool crowded = false;
  TreeOptions options;
  options.partitions_near = [&crowded](const Id&) { return crowded ? 0 : 16; };
  TreeRig rig(options);
  auto partition = [&rig](const std::string& path) { return dht::partition_of(rig.stat(path)->id, 16); };
  std::set<dht::PartitionNumber> below_root, below_crowded;
  for (int i = 0; i < 20; ++i) {
    const std::string path = "/" + std::to_string(i);
    REQUIRE(rig.mkdir(path).ok());
    below_root.insert(partition(path));
    REQUIRE(rig.mkdir(path + "/a").ok());
    REQUIRE(rig.mkdir(path + "/a/b").ok());
    EXPECT_EQ(partition(path + "/a"), partition(path));
    EXPECT_EQ(partition(path + "/a/b"), partition(path));
  }
  crowded = true;
  for (int i = 0; i < 20; ++i) {
    const std::string path = "/0/" + std::to_string(i);
    REQUIRE(rig.mkdir(path).ok());
    below_crowded.insert(partition(path));
  }
  EXPECT_GT(below_root.size(), 5);
  EXPECT_GT(below_crowded.size(), 5);
}

TEST_CASE("two names exchange their files, of any types") {
  TreeRig rig;
  for (const char* path : {"/d", "/d/e", "/x", "/x/y"}) REQUIRE(rig.mkdir(path).ok());
  REQUIRE(rig.put("/f", "file").ok());
  REQUIRE(rig.put("/d/g", "other file").ok());
  auto exchange = [&rig](const std::string& a, const std::string& b) {
    RenameOptions options;
    options.exchange = true;
    return rig.run([&](Env&) { return rig.names.rename(rig.root, a, b, options, Change()); });
  };
  REQUIRE(exchange("/f", "/d/g").ok());
  EXPECT_EQ(*rig.read("/f"), "other file");
  EXPECT_EQ(*rig.read("/d/g"), "file");
  REQUIRE(exchange("/f", "/d").ok());
  EXPECT_EQ(*rig.read("/d"), "other file");
  EXPECT_EQ(rig.list("/f"), "e g");
  REQUIRE(exchange("/f/e", "/x").ok());
  EXPECT_EQ(rig.list("/f/e"), "y");
  EXPECT_EQ(rig.list("/x"), "");
  EXPECT(exchange("/f", "/none").is(Code::not_found));
  EXPECT(exchange("/none", "/f").is(Code::not_found));
  EXPECT(exchange("/f", "/f/e/y").is(Code::invalid_argument));
  EXPECT(exchange("/f/e/y", "/f").is(Code::invalid_argument));
  EXPECT(exchange("/f", "/f").ok());
  NoNodes none;
  ConsistencyCheck checker(rig.machine.env(), none);
  AllRecords all(rig.partitions);
  auto report = rig.run([&](Env&) { return checker.run(all); });
  REQUIRE(report.ok());
  EXPECT_EQ(report->findings.size(), 0);
}

TEST_CASE("a hard link shares the file until the last name is removed") {
  TreeRig rig;
  REQUIRE(rig.mkdir("/d").ok());
  REQUIRE(rig.put("/a", "text").ok());
  auto linked = rig.link("/a", "/d/b");
  REQUIRE(linked.ok());
  EXPECT_EQ(linked->links, 2);
  EXPECT_EQ(*rig.read("/d/b"), "text");
  Change change;
  change.in_place = true;
  REQUIRE(rig.put("/d/b", "changed", change).ok());
  EXPECT_EQ(*rig.read("/a"), "changed");
  REQUIRE(rig.link("/d/b", "/c").ok());
  EXPECT_EQ(rig.stat("/a")->links, 3);
  EXPECT(rig.link("/a", "/c").is(Code::exists));
  EXPECT(rig.link("/d", "/e").is(Code::is_directory));
  REQUIRE(rig.rename("/c", "/a").ok());
  EXPECT_EQ(rig.list("/"), "a c d");
  REQUIRE(rig.unlink("/a").ok());
  REQUIRE(rig.unlink("/c").ok());
  EXPECT_EQ(rig.stat("/d/b")->links, 1);
  EXPECT_EQ(*rig.read("/d/b"), "changed");
  REQUIRE(rig.unlink("/d/b").ok());
  EXPECT(rig.read("/d/b").is(Code::not_found));
}

TEST_CASE("a rename replaces compatible targets and refuses others") {
  TreeRig rig;
  for (const char* path : {"/a", "/a/b", "/a/b/c", "/e", "/f"}) REQUIRE(rig.mkdir(path).ok());
  REQUIRE(rig.put("/one", "1").ok());
  REQUIRE(rig.put("/two", "2").ok());
  REQUIRE(rig.rename("/one", "/two").ok());
  EXPECT_EQ(*rig.read("/two"), "1");
  EXPECT(rig.rename("/one", "/two").is(Code::not_found));
  REQUIRE(rig.rename("/two", "/a/two").ok());
  EXPECT_EQ(*rig.read("/a/two"), "1");
  EXPECT(rig.rename("/a", "/a/b/c/d").is(Code::invalid_argument));
  EXPECT(rig.rename("/a", "/a/b").is(Code::invalid_argument));
  EXPECT(rig.rename("/a/b", "/a").is(Code::not_empty));
  EXPECT(rig.rename("/e", "/a").is(Code::not_empty));
  EXPECT(rig.rename("/e", "/a/two").is(Code::not_directory));
  EXPECT(rig.rename("/a/two", "/e").is(Code::is_directory));
  EXPECT(rig.rename("/a/two", "/a").is(Code::not_empty));
  REQUIRE(rig.rename("/a/b", "/e").ok());
  EXPECT_EQ(rig.list("/e"), "c");
  REQUIRE(rig.rename("/e", "/f/g").ok());
  EXPECT_EQ(rig.list("/f/g"), "c");
  EXPECT(rig.rename("/f", "/f/g/c/h").is(Code::invalid_argument));
  EXPECT(rig.rename("/f", "/f").ok());
  EXPECT(rig.rename("/f", "/").is(Code::in_use));
}

TEST_CASE("symbolic links are followed where POSIX requires it, and loops are detected") {
  TreeRig rig;
  REQUIRE(rig.mkdir("/d").ok());
  REQUIRE(rig.mkdir("/d/e").ok());
  REQUIRE(rig.symlink("d/e", "/l").ok());
  REQUIRE(rig.put("/l/f", "through").ok());
  EXPECT_EQ(*rig.read("/d/e/f"), "through");
  REQUIRE(rig.symlink("../e/f", "/d/e/up").ok());
  EXPECT_EQ(*rig.read("/l/up"), "through");
  REQUIRE(rig.symlink("/x", "/y").ok());
  REQUIRE(rig.symlink("/y", "/x").ok());
  EXPECT(rig.read("/x").is(Code::invalid_path));
  EXPECT(rig.stat("/x")->type == FileType::symlink);
  REQUIRE(rig.symlink("new", "/dangling").ok());
  REQUIRE(rig.put("/dangling", "made").ok());
  EXPECT_EQ(*rig.read("/new"), "made");
  EXPECT(rig.mkdir("/dangling").is(Code::exists));
  REQUIRE(rig.unlink("/l").ok());
  EXPECT_EQ(*rig.read("/d/e/f"), "through");
}

TEST_CASE("a store can depend on absence, on a version and on an ETag") {
  TreeRig rig;
  Change absent;
  absent.only_if.absent = true;
  auto first = rig.put("/a", "one", absent);
  REQUIRE(first.ok());
  EXPECT(rig.put("/a", "two", absent).is(Code::exists));
  Change version;
  version.only_if.version = first->version;
  auto second = rig.put("/a", "two", version);
  REQUIRE(second.ok());
  EXPECT(rig.put("/a", "three", version).is(Code::precondition_failed));
  EXPECT(rig.put("/b", "three", version).is(Code::not_found));
  Change etag;
  etag.only_if.etag = second->etag;
  REQUIRE(rig.put("/a", "three", etag).ok());
  EXPECT(rig.put("/a", "four", etag).is(Code::precondition_failed));
  EXPECT_EQ(*rig.read("/a"), "three");
}

TEST_CASE("an operation with an id is executed once") {
  TreeRig rig;
  Change named;
  named.operation.emplace();
  named.operation->fill(7);
  REQUIRE(rig.put("/a", "one", named).ok());
  REQUIRE(rig.put("/a", "two").ok());
  named.is_retry = true;
  REQUIRE(rig.put("/a", "one", named).ok());
  EXPECT_EQ(*rig.read("/a"), "two");
  Change gone;
  gone.operation.emplace();
  gone.operation->fill(8);
  REQUIRE(rig.run([&](Env&) { return rig.names.unlink(rig.root, "/a", gone); }).ok());
  gone.is_retry = true;
  REQUIRE(rig.run([&](Env&) { return rig.names.unlink(rig.root, "/a", gone); }).ok());
  EXPECT(rig.unlink("/a").is(Code::not_found));
}

TEST_CASE("a client can access only what its key permits, also through links") {
  TreeRig rig;
  REQUIRE(rig.mkdir("/mine").ok());
  REQUIRE(rig.put("/secret", "x").ok());
  REQUIRE(rig.symlink("/secret", "/mine/l").ok());
  Caller caller;
  caller.rights = std::make_shared<const Rights>(std::vector<AccessRule>{*parse_access_rule("r:/mine")});
  auto read = [&](const std::string& path) {
    return rig.run([&](Env&) { return rig.names.stat(caller, path, FollowSymlinks::yes, seconds(1)); });
  };
  EXPECT(read("/mine").ok());
  EXPECT(read("/secret").is(Code::permission_denied));
  EXPECT(read("/mine/l").is(Code::permission_denied));
  EXPECT(read("/missing").is(Code::permission_denied));
  auto made = rig.run([&](Env&) { return rig.names.mkdir(caller, "/mine/d", Attributes(), Change()); });
  EXPECT(made.is(Code::permission_denied));
}

namespace {

Caller with_rules(std::vector<AccessRule> rules) {
  Caller caller;
  caller.name = "client";
  caller.rights = std::make_shared<const Rights>(std::move(rules));
  return caller;
}

}  // namespace

TEST_CASE("the commit refuses a change whose path was not resolved for writing") {
  TreeRig rig;
  REQUIRE(rig.put("/f", "kept").ok());
  const Caller reader = with_rules({*parse_access_rule("r:/")});
  auto at =
      rig.run([&](Env&) { return rig.names.resolve(reader, "/f", Permission::read, FollowSymlinks::no, seconds(1)); });
  REQUIRE(at.ok());
  EXPECT(rig.run([&](Env&) { return rig.tree.unlink(*at, Change()); }).is(Code::permission_denied));
  // Both names of a rename count, and a target without a caller has no rights.
  const ChangeTarget from = ChangeTarget::of_member(kRootDirectory, "f"), to{.directory = kRootDirectory, .name = "g"};
  EXPECT(
      rig.run([&](Env&) { return rig.tree.rename(from, to, RenameOptions(), Change()); }).is(Code::permission_denied));
  EXPECT_EQ(rig.list("/"), "f");
}

TEST_CASE("files in a write-only directory cannot be read through a link or a rename") {
  TreeRig rig;
  for (const char* directory : {"/inbox", "/inbox/d", "/mine", "/inbox/open"}) REQUIRE(rig.mkdir(directory).ok());
  for (const char* file : {"/inbox/secret", "/inbox/d/deep", "/inbox/open/f"}) REQUIRE(rig.put(file, "s").ok());
  Caller caller =
      with_rules({*parse_access_rule("w:/inbox"), *parse_access_rule("rw:/mine"), *parse_access_rule("r:/inbox/open"),
                  *parse_access_rule("w:/box"), *parse_access_rule("r:/box/d/deep")});
  auto rename = [&](const char* from, const char* to) {
    return rig.run([&](Env&) { return rig.names.rename(caller, from, to, RenameOptions(), Change()); });
  };
  auto link = [&](const char* from, const char* to) {
    return rig.run([&](Env&) { return rig.names.link(caller, from, to, Change()); });
  };
  EXPECT(link("/inbox/secret", "/mine/s").is(Code::permission_denied));
  EXPECT(rename("/inbox/secret", "/mine/s").is(Code::permission_denied));
  EXPECT(rename("/inbox/d", "/mine/d").is(Code::permission_denied));
  // To a place below which the client may read.
  EXPECT(rename("/inbox/d", "/inbox/open").is(Code::permission_denied));
  REQUIRE(rig.mkdir("/box").ok());
  EXPECT(rename("/inbox/d", "/box/d").is(Code::permission_denied));
  EXPECT(rename("/inbox/d", "/box/e").ok());
  EXPECT(rename("/inbox/secret", "/inbox/other").ok());
  // A handle of the moved directory would show what others store there later.
  REQUIRE(rig.mkdir("/mine/d").ok());
  REQUIRE(rig.put("/mine/f", "s").ok());
  EXPECT(rename("/mine/d", "/inbox/from-mine").is(Code::permission_denied));
  EXPECT(rename("/mine/f", "/inbox/from-mine").ok());
  EXPECT(link("/inbox/open/f", "/mine/f").ok());
}

TEST_CASE("creating parent directories reveals nothing that the client may not read") {
  TreeRig rig;
  for (const char* directory : {"/secret", "/secret/hr", "/mine", "/drop", "/drop/there", "/shown"})
    REQUIRE(rig.mkdir(directory).ok());
  REQUIRE(rig.put("/secret/file", "s").ok());
  Caller caller = with_rules({*parse_access_rule("rw:/mine"), *parse_access_rule("w:/drop"),
                              *parse_access_rule("r:/shown"), *parse_access_rule("rw:/deep/er")});
  auto make = [&](const char* path) {
    return rig.run([&](Env&) { return rig.names.mkdir_all(caller, path, Attributes(), Change()); });
  };
  for (const char* path : {"/secret", "/secret/hr", "/secret/file", "/secret/none", "/none", "/secret/hr/x"})
    EXPECT(make(path).is(Code::permission_denied));
  REQUIRE(rig.run([&](Env&) { return rig.names.symlink(rig.root, "/secret/hr", "/mine/link", Attributes(), Change()); })
              .ok());
  EXPECT(make("/mine/link").is(Code::permission_denied));
  EXPECT(make("/mine/link/below").is(Code::permission_denied));
  EXPECT(make("/mine/a/b").ok());
  EXPECT(make("/mine/a/b").ok());
  EXPECT(make("/drop/there").ok());
  EXPECT(make("/shown").ok());
  EXPECT(make("/deep/er").is(Code::permission_denied));
  REQUIRE(rig.mkdir("/deep").ok());
  EXPECT(make("/deep/er/x").ok());
}

namespace {

class CountedRecords final : public dht::Records {
 public:
  explicit CountedRecords(dht::Records& records) : records_(records) {}
  Task<Result<std::optional<dht::Record>>> get(dht::Key key, Duration timeout) override {
    ++calls;
    return records_.get(std::move(key), timeout);
  }
  Task<Result<dht::Page>> scan(Id partition_key, ByteVector from, ByteVector end, dht::ScanLimits limits,
                               Duration timeout) override {
    ++calls;
    return records_.scan(partition_key, std::move(from), std::move(end), limits, timeout);
  }
  Task<Result<dht::Commit>> commit(dht::Batch batch, Duration timeout) override {
    ++calls;
    return records_.commit(std::move(batch), timeout);
  }
  std::size_t calls = 0;

 private:
  dht::Records& records_;
};

}  // namespace

TEST_CASE("creating a deep path takes a constant number of requests for each directory") {
  TreeRig rig;
  CountedRecords records(rig.records);
  Tree tree(rig.machine.env(), records);
  Namespace names(tree);
  auto calls_for = [&](const std::string& top, std::size_t depth) {
    std::string path = top;
    for (std::size_t i = 1; i < depth; ++i) path += "/a";
    records.calls = 0;
    EXPECT(rig.run([&](Env&) { return names.mkdir_all(rig.root, path, Attributes(), Change()); }).ok());
    EXPECT(rig.stat(path).ok());
    return records.calls;
  };
  // First they are created, then they exist.
  for (int round = 0; round < 2; ++round) {
    const std::size_t few = calls_for("/few", 50), many = calls_for("/many", 500);
    EXPECT(many < 12 * few);
  }
  EXPECT(rig.run([&](Env&) { return TreeRig::stopped(tree); }).ok());
}

TEST_CASE("a repeated operation returns the type and the attributes of its file") {
  TreeRig rig;
  Attributes attributes;
  attributes.mode = 0711;
  Change named;
  named.operation.emplace().fill(7);
  auto make = [&] { return rig.run([&](Env&) { return rig.names.mkdir(rig.root, "/d", attributes, named); }); };
  const Result<Inode> first = make();
  named.is_retry = true;
  const Result<Inode> again = make();
  REQUIRE((first.ok() && again.ok()));
  EXPECT((again->id == first->id && again->type == FileType::directory && again->attributes == first->attributes));
}

TEST_CASE("a change of a directory with an operation id is executed once") {
  TreeRig rig;
  REQUIRE(rig.mkdir("/d").ok());
  AttributeChange add;
  Xattr xattr;
  xattr.name = "user.n";
  add.xattrs.push_back(xattr);
  add.xattrs_new = true;
  Change named;
  named.operation.emplace();
  named.operation->fill(7);
  auto set = [&] {
    return rig.run([&](Env&) { return rig.names.set(rig.root, "/d", FollowSymlinks::yes, add, named); });
  };
  REQUIRE(set().ok());
  named.is_retry = true;
  EXPECT(set().ok());
  named.operation->fill(8);
  EXPECT(set().is(Code::exists));
}

TEST_CASE("the removal of a tree is executed once: new files in its place are kept") {
  TreeRig rig;
  REQUIRE(rig.mkdir("/d").ok());
  REQUIRE(rig.put("/d/f", "x").ok());
  Change named;
  named.operation.emplace();
  named.operation->fill(7);
  auto remove = [&] { return rig.run([&](Env&) { return rig.names.remove_tree(rig.root, "/d", 100, named); }); };
  auto first = remove();
  REQUIRE(first.ok());
  EXPECT(first->done);
  EXPECT_EQ(first->entries, 2);
  named.is_retry = true;
  auto second = remove();
  REQUIRE(second.ok());
  EXPECT(second->done);
  REQUIRE(rig.mkdir("/d").ok());
  REQUIRE(remove().ok());
  EXPECT(rig.stat("/d").ok());
  named.operation->fill(8);
  REQUIRE(remove().ok());
  EXPECT(rig.stat("/d").is(Code::not_found));
  named.operation->fill(9);
  EXPECT(remove().is(Code::not_found));
}

TEST_CASE("a handle reaches its directory after a rename, and its file only while that has its name") {
  TreeRig rig;
  auto look_up = [&rig](const std::string& path) {
    return rig.run([&](Env&) { return rig.names.look_up(rig.root, path, FollowSymlinks::no, seconds(1)); });
  };
  REQUIRE(rig.mkdir("/a").ok());
  REQUIRE(rig.mkdir("/a/b").ok());
  const std::string directory = look_up("/a/b")->handle;
  REQUIRE(rig.rename("/a", "/c").ok());
  REQUIRE(rig.put(directory + "/file", "text").ok());
  EXPECT_EQ(*rig.read("/c/b/file"), "text");
  EXPECT_EQ(rig.list(directory), "file");
  EXPECT_EQ(rig.stat(directory)->id.hex(), rig.stat("/c/b")->id.hex());
  REQUIRE(rig.symlink("../..", directory + "/up").ok());
  EXPECT(rig.stat(directory + "/up/").is(Code::invalid_path));
  REQUIRE(rig.unlink(directory + "/up").ok());

  const std::string file = look_up(directory + "/file")->handle;
  REQUIRE(rig.put(file, "new text").ok());
  EXPECT_EQ(*rig.read(file), "new text");
  REQUIRE(rig.rename("/c/b/file", "/c/b/moved").ok());
  REQUIRE(rig.put("/c/b/file", "another file").ok());
  EXPECT(rig.read(file).is(Code::not_found));
  EXPECT(rig.put(file, "lost").is(Code::not_found));
  EXPECT_EQ(*rig.read("/c/b/file"), "another file");
  EXPECT(rig.unlink(file).is(Code::invalid_argument));

  EXPECT(rig.stat(file.substr(0, 20)).is(Code::expired));
  rig.root.key = "another key";
  EXPECT(rig.stat(directory).is(Code::expired));
  rig.root.key.clear();
  Id other_secret;
  other_secret.bytes[0] = 1;
  rig.root.rights = std::make_shared<const Rights>(Rights::everything().rules(), "", other_secret);
  EXPECT(rig.stat(directory).is(Code::expired));
}
