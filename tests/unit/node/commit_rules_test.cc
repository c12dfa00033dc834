// What a commit refuses: late changes of drafts, and tiers that a tenant was not offered.
#include "node/model/schema/content_attributes.h"
#include "tests/unit/node/tree_rig.h"

namespace vnetfs::node {
namespace {

Task<Result<ClusterTime>> chosen_cluster_time(const Duration* now) {
  co_return ClusterTime{now->count(), now->count()};
}

TEST_CASE("a draft that is written all the time becomes immutable after a day") {
  const Duration begin = std::chrono::hours(1000);
  Duration now = begin;
  TreeOptions options;
  options.cluster_time = [&now] { return chosen_cluster_time(&now); };
  TreeRig rig(options);
  REQUIRE(rig.mkdir("/vault").ok());
  AttributeChange locking;
  locking.locking = DirectoryLock{true, RetentionMode::compliance, 30 * kSecondsInDay};
  REQUIRE(rig.run([&](Env&) { return rig.names.set(rig.root, "/vault", FollowSymlinks::no, locking, Change()); }).ok());
  Change write;
  write.in_place = true;
  for (; now < begin + kDraftTimeMax; now += kDraftTime / 2) {
    REQUIRE(rig.put("/vault/log", std::to_string(now.count()), write).ok());
    REQUIRE((rig.rename("/vault/log", "/vault/moved").ok() && rig.rename("/vault/moved", "/vault/log").ok()));
  }
  EXPECT(rig.put("/vault/log", "forged", write).is(Code::permission_denied));
  EXPECT(rig.unlink("/vault/log").is(Code::permission_denied));
}

TEST_CASE("a tenant chooses only disk classes and the tiers that it was offered") {
  TreeRig rig;
  rig.tree.contents.has_disks = [](const std::string& name) { return name == "ssd"; };
  rig.tree.contents.has_tier = [](const std::string& name) { return name == "cold" || name == "dear"; };
  KeyIdentity identity;
  identity.tenant = "acme";
  identity.tiers = {"cold"};
  const Caller tenant{
      .name = "acme",
      .key = "acme",
      .rights = std::make_shared<const Rights>(*parse_access_rules({"rwa:/tenants/acme"}), "", Id(), identity)};
  REQUIRE((rig.mkdir("/tenants").ok() && rig.mkdir("/tenants/acme").ok()));
  auto set = [&](const Caller& caller, const char* setting) {
    AttributeChange change;
    REQUIRE(change.settings.add(setting, DirectorySettings()).ok());
    return rig.run([&](Env&) { return rig.names.set(caller, "/tenants/acme", FollowSymlinks::no, change, Change()); });
  };
  for (const char* setting : {"class=dear", "after=1d:cold,2d:dear", "class=future"})
    EXPECT(set(tenant, setting).is(Code::permission_denied));
  REQUIRE(set(rig.root, "after=9d:dear").ok());
  for (const char* setting : {"class=ssd", "class=cold", "class=any"}) EXPECT(set(tenant, setting).ok());
  EXPECT(set(tenant, "after=1s:dear").is(Code::permission_denied));
  for (const std::string name : {"COLD", "STANDARD_IA", "DEAR"}) {
    const std::string path = "/tenants/acme/file";
    AttributeChange label;
    label.xattrs.push_back({std::string(kStorageClassAttribute), to_vector(as_bytes(name))});
    const Attributes attributes{.xattrs = label.xattrs};
    const auto stored = rig.run(
        [&](Env&) { return rig.names.put(tenant, path, NewContent::of(as_bytes(name)), attributes, Change()); });
    const auto labelled =
        rig.run([&](Env&) { return rig.names.set(tenant, path, FollowSymlinks::no, label, Change()); });
    EXPECT_EQ(stored.ok(), name != "DEAR");
    EXPECT_EQ(labelled.ok(), name != "DEAR");
  }
}

}  // namespace
}  // namespace vnetfs::node
