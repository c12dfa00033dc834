#include "tests/unit/node/tree_rig.h"

namespace vnetfs::node {

namespace {

// With a second member, which has a cache of its own.
struct DirectorySettingsRig : TreeRig {
  static TreeOptions with_bins() {
    TreeOptions options;
    options.trash.partitions = [] { return 4u; };
    return options;
  }
  DirectorySettingsRig() : TreeRig(with_bins()) {}

  Result<Inode> assign(const std::string& path, const std::vector<std::string>& assignments) {
    AttributeChange change;
    for (const std::string& each : assignments) RETURN_IF_ERROR(change.settings.add(each, DirectorySettings()));
    return run([&](Env&) { return names.set(root, path, FollowSymlinks::no, change, Change()); });
  }
  Result<Inode> set_as(const char* rule, const std::string& path, const DirectorySettings& settings) {
    Caller caller;
    caller.rights = std::make_shared<const Rights>(std::vector{*parse_access_rule(rule)});
    AttributeChange change;
    change.settings = SettingsChange::of(settings);
    return run([&](Env&) { return names.set(caller, path, FollowSymlinks::no, change, Change()); });
  }
  DirectorySettings seen_by_other(const Id& directory) {
    return run([&](Env&) { return other.settings_in(directory, Ancestors::Source::cache, seconds(1)); }).value();
  }
  bool is_indexed(const Id& directory) {
    return partitions.get(tree.partition_keys().settings_key(directory)).has_value();
  }

  Ancestors other{machine.env(), records};
};

}  // namespace

TEST_CASE("directory settings: the nearest value of each applies on all members when the change returns") {
  DirectorySettingsRig rig;
  REQUIRE((rig.mkdir("/t").ok() && rig.mkdir("/t/a").ok()));
  const Id below = rig.mkdir("/t/a/b")->id;
  REQUIRE(rig.assign("/t/a", {"compression=none", "min-replicas=3"}).ok());
  EXPECT_EQ(rig.seen_by_other(below).policy().replicas, 3);
  REQUIRE(rig.assign("/t", {"replicas=2", "trash=3s", "compression=lz4-high", "snapshots=1h:2"}).ok());
  const DirectorySettings applied = rig.seen_by_other(below);
  EXPECT((applied.replicas == 2 && applied.trash_s == 3u && applied.snapshots.empty()));
  EXPECT_EQ(applied.policy().replicas_min, 2);
  EXPECT_EQ(applied.text_of("compression"), "none");
  REQUIRE(rig.assign("/t/a", {"compression=inherit"}).ok());
  EXPECT_EQ(rig.seen_by_other(below).text_of("compression"), "lz4-high");
  EXPECT_EQ(rig.stat("/t/a/b")->policy->replicas, 2);
  REQUIRE(rig.rename("/t/a", "/a").ok());
  EXPECT_EQ(rig.stat("/a/b")->policy->replicas, 3);
}

TEST_CASE("directory settings: class and after are inherited separately") {
  DirectorySettingsRig rig;
  REQUIRE((rig.mkdir("/t").ok() && rig.mkdir("/t/a").ok()));
  REQUIRE(rig.assign("/t/a", {"after=9s:cold"}).ok());
  REQUIRE(rig.assign("/t", {"class=ssd", "after=5s:hdd"}).ok());
  const ClassPolicy below = rig.stat("/t/a")->policy->classes;
  EXPECT((below.at(5) == "ssd" && below.at(9) == "cold"));
  REQUIRE(rig.assign("/t", {"after=inherit"}).ok());
  EXPECT(rig.stat("/t")->policy->classes == ClassPolicy::always("ssd"));
  EXPECT(rig.assign("/t", {"chunk-max=inherit"}).is(Code::bad_config));
}

TEST_CASE("directory settings: versioning applies to handles on all members when the change returns") {
  DirectorySettingsRig rig;
  REQUIRE((rig.mkdir("/b").ok() && rig.mkdir("/b/d").ok()));
  const ChangeTarget handle{rig.root, *Path::parse("/b/d/f"), rig.stat("/b/d")->id, "f"};
  auto seen = [&](Env&) { return versioning_at(rig.other, handle, Ancestors::Source::cache, seconds(1)); };
  // Only the setting of the bucket counts.
  REQUIRE(rig.set_as("rwm:/b", "/b/d", {.versioning = Versioning::suspended}).ok());
  EXPECT(rig.run(seen).value() == Versioning::off);
  REQUIRE(rig.set_as("rwm:/b", "/b", {.versioning = Versioning::enabled}).ok());
  EXPECT(rig.run(seen).value() == Versioning::enabled);
}

TEST_CASE("directory settings: of those for buckets, versioning and lifecycle rules need the right to manage") {
  DirectorySettingsRig rig;
  REQUIRE(rig.mkdir("/b").ok());
  EXPECT(rig.set_as("rw:/b", "/b", {.versioning = Versioning::enabled}).is(Code::permission_denied));
  EXPECT(rig.set_as("rw:/b", "/b", {.lifecycle = "l", .cors = "c"}).is(Code::permission_denied));
  EXPECT(rig.set_as("rc:/b", "/b", {.cors = "c"}).is(Code::permission_denied));
  EXPECT(!rig.stat("/b")->settings);
  EXPECT(rig.set_as("rw:/b", "/b", {.encryption = true, .cors = "c", .website = "w", .tags = "t"}).ok());
}

TEST_CASE("directory settings: documents are limited together, and neither inherited nor indexed") {
  DirectorySettingsRig rig;
  const Id bucket = rig.mkdir("/b")->id, below = rig.mkdir("/b/d")->id;
  REQUIRE(rig.set_as("rw:/b", "/b", {.cors = std::string(kDocumentBytesMax, 'c')}).ok());
  EXPECT(rig.set_as("rw:/b", "/b", {.tags = "t"}).is(Code::too_large));
  EXPECT((!rig.is_indexed(bucket) && rig.seen_by_other(below).cors.empty()));
  REQUIRE(rig.assign("/b", {"cors=inherit"}).ok());
  EXPECT(!rig.stat("/b")->settings);
}

TEST_CASE("ancestors: one request reads each header once, and ends its walk at a cycle") {
  DirectorySettingsRig rig;
  const Id top = rig.mkdir("/t")->id, a = rig.mkdir("/t/a")->id, b = rig.mkdir("/t/a/b")->id;
  const Id removed = rig.mkdir("/t/removed")->id;
  REQUIRE(rig.rmdir("/t/removed").ok());
  Ancestors once(rig.machine.env(), rig.records, Ancestors::ForOneRequest());
  auto path_of = [&](const Id& id) { return *rig.run([&](Env&) { return once.path_below(top, id, seconds(1)); }); };
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(path_of(b)->to_string(), "/a/b");
    EXPECT((!path_of(removed) && !path_of(kRootDirectory)));
    rig.world.run_for(2 * Ancestors::kKnownFor);
  }
  EXPECT_EQ(once.headers_read(), 3);
  once.note({.id = a, .parent = b, .name = "a"}, Instant());
  EXPECT(!path_of(b));
}

TEST_CASE("directory settings: the index follows the header") {
  DirectorySettingsRig rig;
  const Id id = rig.mkdir("/t")->id;
  REQUIRE(rig.assign("/t", {"replicas=2"}).ok());
  EXPECT(!rig.is_indexed(id));
  REQUIRE(rig.assign("/t", {"snapshots=1h:2"}).ok());
  REQUIRE(rig.rename("/t", "/u").ok());
  EXPECT(rig.is_indexed(id));
  SUBCASE("when the setting is removed") { REQUIRE(rig.assign("/u", {"snapshots=none"}).ok()); }
  SUBCASE("when the directory is removed") { REQUIRE(rig.rmdir("/u").ok()); }
  EXPECT(!rig.is_indexed(id));
}

TEST_CASE("directory settings: a change with one invalid value changes nothing") {
  DirectorySettingsRig rig;
  REQUIRE(rig.mkdir("/t").ok());
  for (const char* invalid : {"replicas=0", "replicas=17", "min-replicas=0", "snapshots=1s:1"})
    EXPECT(rig.assign("/t", {"trash=1d", invalid}).is(Code::bad_config));
  EXPECT(!rig.stat("/t")->settings);
}

}  // namespace vnetfs::node
