// Version ids that clients choose, and versions with an escaped path.
#include "node/model/schema/announced_label.h"
#include "tests/unit/node/tree_rig.h"

namespace vnetfs::node {

namespace {

// With versions in /b.
struct VersionedRig : TreeRig {
  static TreeOptions with_bins() {
    TreeOptions options;
    options.trash.partitions = [] { return 4u; };
    return options;
  }
  VersionedRig() : TreeRig(with_bins()) {
    AttributeChange change;
    change.settings = SettingsChange::of({.versioning = Versioning::enabled});
    REQUIRE(mkdir("/b").ok());
    REQUIRE(run([&](Env&) { return names.set(root, "/b", FollowSymlinks::no, change, Change()); }).ok());
  }
  // For a key without the right to manage.
  Result<Inode> put_labelled(const std::string& path, const VersionLabel& label) {
    Caller writer;
    writer.rights = std::make_shared<const Rights>(std::vector{*parse_access_rule("rw:/b")});
    Change change;
    change.exact_label = true;
    return run([&](Env&) { return names.put(writer, path, NewContent::of(ByteVector(1)), {.label = label}, change); });
  }
};

}  // namespace

TEST_CASE("versions: a client cannot use an id twice for a key, even after it has renamed the directory") {
  VersionedRig rig;
  const auto now = static_cast<std::uint64_t>(rig.tree.wall_now());
  const VersionLabel label = announced_label(now, rig.mkdir("/b/d")->id);
  EXPECT(rig.put_labelled("/b/d/f", label)->attributes.label == label);
  EXPECT(rig.put_labelled("/b/d/f", label).is(Code::busy));
  REQUIRE((rig.rename("/b/d", "/b/e").ok() && rig.mkdir("/b/d").ok()));
  EXPECT(rig.put_labelled("/b/d/f", label).is(Code::busy));
}

TEST_CASE("versions: one with the escaped path becomes noncurrent before its key gets another") {
  VersionedRig rig;
  REQUIRE(rig.mkdir("/b/.vortex-keys").ok());
  const VersionLabel hidden = rig.put("/b/.vortex-keys/=f", "hidden")->attributes.label.value();
  SUBCASE("by a change in place") {
    Change change;
    change.in_place = true;
    REQUIRE(rig.put("/b/f", "from a mount", change).ok());
    change.interface = Interface::versions;
    REQUIRE(rig.put("/b/f", "patched", change).ok());
  }
  SUBCASE("by an exchange") {
    RenameOptions options;
    options.exchange = true;
    REQUIRE((rig.mkdir("/b/f").ok() && rig.put("/b/g", "other").ok()));
    REQUIRE(rig.run([&](Env&) { return rig.names.rename(rig.root, "/b/f", "/b/g", options, Change()); }).ok());
  }
  EXPECT(rig.stat("/b/f")->attributes.label.has_value());
  EXPECT_EQ(rig.read("/b/.vortex-versions/=f/" + hidden.name()).value(), "hidden");
}

}  // namespace vnetfs::node
