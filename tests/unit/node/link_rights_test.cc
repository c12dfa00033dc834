// A symbolic link gives no access key what the key lacks, whichever client follows it.
#include "node/model/access/link_rights.h"

#include <initializer_list>
#include <set>

#include "tests/unit/node/tree_rig.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

Caller key_with(std::initializer_list<const char*> texts) {
  std::vector<AccessRule> rules;
  for (const char* text : texts) rules.push_back(*parse_access_rule(text));
  Caller caller;
  caller.name = caller.key = "limited";
  caller.rights = std::make_shared<const Rights>(std::move(rules));
  return caller;
}

// The operations of TreeRig are those of the administrator.
struct LinkRig : TreeRig {
  LinkRig() {
    for (const char* directory : {"/tenant", "/tenant/a", "/tenant/a/b", "/payroll", "/shared", "/drop"})
      REQUIRE(mkdir(directory).ok());
    for (const char* file : {"/tenant/own", "/payroll/salaries", "/shared/data", "/drop/letter"})
      REQUIRE(put(file, file).ok());
  }
  void plant(const Caller& key, const std::string& target, const std::string& path, Attributes given = Attributes()) {
    REQUIRE(run([&](Env&) { return names.symlink(key, target, path, given, Change()); }).ok());
  }
  void move(const Caller& key, const char* from, const char* to, RenameOptions options = RenameOptions()) {
    REQUIRE(run([&](Env&) { return names.rename(key, from, to, options, Change()); }).ok());
  }
  Result<Inode> set(const Caller& key, const char* path, FollowSymlinks follow, const AttributeChange& change) {
    return run([&](Env&) { return names.set(key, path, follow, change, Change()); });
  }
  bool refuses(const std::string& path) {
    return read(path).is(Code::permission_denied) && put(path, "changed").is(Code::permission_denied);
  }

  const Caller tenant = key_with({"rw:/tenant", "r:/shared", "w:/drop"});
};

}  // namespace

TEST_CASE("a link leads only where the key that created it may read or write") {
  LinkRig rig;
  rig.plant(rig.tenant, "/payroll/salaries", "/tenant/absolute");
  rig.plant(rig.tenant, "../../payroll", "/tenant/a/up");
  rig.plant(rig.tenant, "a/up/salaries", "/tenant/chain");
  REQUIRE(rig.symlink("/payroll", "/tenant/trusted").ok());
  rig.plant(rig.tenant, "trusted/salaries", "/tenant/indirect");
  for (const char* path : {"/tenant/absolute", "/tenant/a/up/salaries", "/tenant/chain", "/tenant/indirect"})
    EXPECT(rig.refuses(path));
  EXPECT(rig.unlink("/tenant/a/up/salaries").is(Code::permission_denied));
  EXPECT(rig.set(rig.root, "/tenant/absolute", FollowSymlinks::yes, AttributeChange()).is(Code::permission_denied));
  EXPECT_EQ(*rig.read("/tenant/trusted/salaries"), "/payroll/salaries");

  rig.plant(rig.tenant, "../../own", "/tenant/a/b/inside");
  EXPECT(rig.put("/tenant/a/b/inside", "new").ok());
  EXPECT_EQ(*rig.read("/tenant/a/b/inside"), "new");

  rig.plant(rig.tenant, "/shared", "/tenant/readable");
  EXPECT_EQ(*rig.read("/tenant/readable/data"), "/shared/data");
  EXPECT(rig.put("/tenant/readable/data", "changed").is(Code::permission_denied));
  auto look_up = [&](Env&) { return rig.names.look_up(rig.root, "/tenant/readable", FollowSymlinks::yes, seconds(1)); };
  EXPECT(rig.run(look_up)->handle.empty());
}

TEST_CASE("a link does not bring what a key may only write to where it may read") {
  LinkRig rig;
  rig.plant(rig.tenant, "/tenant", "/drop/out");
  rig.plant(rig.tenant, "/drop", "/tenant/in");
  EXPECT(rig.put("/drop/out/secret", "secret").is(Code::permission_denied));
  EXPECT(rig.read("/tenant/in/letter").is(Code::permission_denied));
  EXPECT(rig.rename("/tenant/in/letter", "/tenant/letter").is(Code::permission_denied));
}

TEST_CASE("a link does not tell a more powerful client which names exist beyond the rights of its key") {
  LinkRig rig;
  std::set<std::string> answers;
  REQUIRE(rig.mkdir("/payroll/2026").ok());
  for (const std::string name : {"2026", "2027", "salaries"}) {
    rig.plant(rig.tenant, "/payroll/" + name + "/../../tenant/own", "/tenant/probe");
    const auto read = rig.read("/tenant/probe");
    REQUIRE(read.is(Code::permission_denied));
    answers.insert(std::string(read.error().message()));
    REQUIRE(rig.unlink("/tenant/probe").ok());
  }
  EXPECT_EQ(answers.size(), 1);
}

TEST_CASE("a change of more attributes than a file can have is refused before it is looked at") {
  LinkRig rig;
  AttributeChange add, remove;
  add.xattrs.assign(100'000, Xattr{"user.a", {}});
  remove.xattrs_gone.assign(100'000, "user.a");
  EXPECT(rig.set(rig.tenant, "/tenant", FollowSymlinks::no, add).is(Code::too_large));
  EXPECT(rig.set(rig.tenant, "/tenant", FollowSymlinks::no, remove).is(Code::too_large));
}

TEST_CASE("a link stays restricted when it is moved or copied, and a key cannot widen its rights") {
  LinkRig rig;
  Attributes forged;
  forged.xattrs.assign(2, Xattr{std::string(kLinkRightsAttribute), to_vector(as_bytes("rw:/"))});
  rig.plant(rig.tenant, "salaries", "/tenant/report", forged);
  AttributeChange widen, remove;
  widen.xattrs.push_back(forged.xattrs.front());
  remove.xattrs_gone.emplace_back(kLinkRightsAttribute);
  EXPECT(rig.set(rig.tenant, "/tenant/report", FollowSymlinks::no, widen).ok());
  EXPECT(rig.set(rig.tenant, "/tenant/report", FollowSymlinks::no, remove).is(Code::permission_denied));
  rig.plant(rig.root, "salaries", "/payroll/copied", rig.stat("/tenant/report")->attributes);
  REQUIRE(rig.link("/tenant/report", "/payroll/linked").ok());
  REQUIRE(rig.rename("/tenant/report", "/payroll/moved").ok());
  for (const char* path : {"/payroll/copied", "/payroll/linked", "/payroll/moved"}) EXPECT(rig.refuses(path));
  REQUIRE(rig.set(rig.root, "/payroll/copied", FollowSymlinks::no, remove).ok());
  EXPECT(rig.read("/payroll/copied").ok());
}

TEST_CASE("a key that moves the link of an administrator, or its directory, restricts it") {
  LinkRig rig;
  REQUIRE(rig.symlink("/payroll/salaries", "/tenant/a/link").ok());
  SUBCASE("renamed") { rig.move(rig.tenant, "/tenant/a/link", "/tenant/report"); }
  SUBCASE("with an inode of its own") {
    REQUIRE(rig.link("/tenant/a/link", "/other-name").ok());
    rig.move(rig.tenant, "/tenant/a/link", "/tenant/report");
  }
  SUBCASE("exchanged") {
    REQUIRE(rig.put("/tenant/report", "").ok());
    RenameOptions exchange;
    exchange.exchange = true;
    rig.move(rig.tenant, "/tenant/report", "/tenant/a/link", exchange);
  }
  SUBCASE("hard-linked") {
    REQUIRE(
        rig.run([&](Env&) { return rig.names.link(rig.tenant, "/tenant/a/link", "/tenant/report", Change()); }).ok());
  }
  SUBCASE("in a directory that gets another depth") {
    REQUIRE(rig.symlink("../../payroll/salaries", "/tenant/a/b/relative").ok());
    REQUIRE(rig.symlink("../own", "/tenant/a/b/inside").ok());
    REQUIRE(rig.symlink("b/relative", "/tenant/report").ok());
    rig.move(rig.tenant, "/tenant/a/b", "/tenant/b");
    EXPECT(rig.read("/tenant/b/inside").ok());
    rig.move(rig.tenant, "/tenant/a", "/tenant/c");
    EXPECT(rig.refuses("/tenant/c/link"));
  }
  EXPECT(rig.refuses("/tenant/report"));
}

TEST_CASE("a link cannot make a node collect rules without a limit") {
  LinkRig rig;
  rig.move(rig.tenant, "/tenant/a", "/tenant/c");
  std::string detour;
  for (int i = 0; i < 100; ++i) detour += "c/../";
  rig.plant(rig.tenant, detour + "own", "/tenant/long");
  rig.plant(rig.tenant, detour + "long", "/tenant/longer");
  EXPECT(rig.read("/tenant/long").ok());
  EXPECT(rig.refuses("/tenant/longer"));
}
