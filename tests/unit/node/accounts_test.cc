#include "node/model/access/access_changes.h"
#include "node/model/access/access_key.h"
#include "node/model/schema/inheritance.h"
#include "node/model/schema/object_places.h"
#include "node/model/schema/posix_acl.h"
#include "tests/sim/world.h"
#include "tests/unit/test.h"

namespace vnetfs::node {
namespace {

using Texts = std::vector<std::string>;

// The records, with the user ada in the group staff.
struct AccountBook {
  static constexpr std::int64_t kNow = 1'000'000'000'000;

  explicit AccountBook(Random& source) : random(source) {
    net::AccountChange group, user;
    group.rules = Texts{"rw:/shared", "r:/archive"};
    user.groups = Texts{"staff"};
    user.home = "/home/ada/";
    REQUIRE(as(root).change_account({net::AccountKind::group, net::AccountAction::create, "staff", group}).ok());
    REQUIRE(as(root).change_account({net::AccountKind::user, net::AccountAction::create, "ada", user}).ok());
  }
  AccessChanges as(const Rights& caller) { return AccessChanges(records, caller, random, kNow); }
  Result<std::string> key(const Rights& caller, net::CreateKeyRequest request) {
    const net::Secret secret = net::Secret::random(random);
    RETURN_IF_ERROR(as(caller).create_key(request, secret));
    return AccessKeyText::id_of(secret);
  }
  Rights rights(const std::string& id, std::int64_t now = kNow) const {
    return dynamic_cast<const Rights&>(*records.resolve(records.keys.at(id), now).rights);
  }

  Random& random;
  const Rights root = Rights::everything();
  AccessRecords records;
};

void with_accounts(void (*body)(AccountBook&)) {
  sim::World world(1);
  auto run = [](Env& env, void (*test)(AccountBook&)) -> Task<Status> {
    AccountBook book(env.random());
    test(book);
    co_return Status();
  };
  EXPECT(world.run(world.add_machine(), run, body).ok());
}

TEST_CASE("a key has at most the rights of its user, and none when it has expired") {
  with_accounts([](AccountBook& book) {
    const std::string whole = *book.key(book.root, {.user = "ada", .life_s = 10});
    EXPECT((to_strings(book.rights(whole).rules()) == Texts{"rw:/home/ada", "rw:/shared", "r:/archive"}));
    EXPECT_EQ(book.rights(whole).identity().gid, book.records.groups.at("staff").id);
    EXPECT_NE(book.rights(whole).identity().uid, book.rights(whole).identity().gid);
    EXPECT(book.rights(whole, AccountBook::kNow + 10'000'000'000).rules().empty());
    const Rights limited = book.rights(*book.key(book.root, {.rules = {"rcm:/", "a:/"}, .user = "ada"}));
    EXPECT((limited.allow(Permission::create, "/shared/x") && limited.allow(Permission::read, "/archive")));
    for (const Permission lacking : {Permission::write, Permission::manage})
      EXPECT(!limited.allow(lacking, "/shared/x"));
    EXPECT((!limited.administer() && !limited.allow(Permission::create, "/archive") &&
            !limited.allow(Permission::read, "/")));
    book.records.users.at("ada").disabled = true;
    EXPECT(book.rights(whole).rules().empty());
  });
}

TEST_CASE("a user manages only that user's keys, and gains neither rights nor time") {
  with_accounts([](AccountBook& book) {
    const std::string other = *book.key(book.root, {.rules = {"r:/"}});
    const Rights ada = book.rights(*book.key(book.root, {.user = "ada", .life_s = 60}));
    const std::string made = *book.key(ada, {.rules = {"rwa:/"}});
    EXPECT((!book.rights(made).administer() && book.rights(made).identity().user == "ada"));
    EXPECT_EQ(book.rights(made).identity().expires_ns, ada.identity().expires_ns);
    EXPECT(book.key(book.rights(made), {}).is(Code::permission_denied));
    EXPECT(book.key(book.rights(other), {.rules = {"r:/"}}).is(Code::permission_denied));
    EXPECT(book.key(ada, {.user = "bob"}).is(Code::permission_denied));
    EXPECT(book.key(ada, {.login = {"root", "long enough"}}).is(Code::permission_denied));
    EXPECT(book.as(ada).revoke_key(other).is(Code::not_found));
    EXPECT(book.as(ada).change_key(made, {.life_s = 0}).is(Code::permission_denied));
    net::ChangeAccountRequest more{.name = "ada"};
    more.change.rules = Texts{"rwa:/"};
    EXPECT(book.as(ada).change_account(more).is(Code::permission_denied));
    EXPECT(book.as(ada).revoke_key(made).ok());
  });
}

TEST_CASE("the keys that were created with a key are limited and revoked with it") {
  with_accounts([](AccountBook& book) {
    const std::string stolen = *book.key(book.root, {.user = "ada"}), honest = *book.key(book.root, {.user = "ada"});
    const Rights thief = book.rights(stolen);
    const std::string child = *book.key(thief, {}), grandchild = *book.key(book.rights(child), {});
    const std::string elsewhere = *book.key(thief, {.rules = {"r:/archive"}});
    EXPECT(book.as(book.rights(grandchild)).revoke_key(child).is(Code::permission_denied));
    REQUIRE(book.as(book.root).change_key(stolen, {.rules = Texts{"r:/shared"}, .life_s = 60}).ok());
    EXPECT((to_strings(book.rights(grandchild).rules()) == Texts{"r:/shared"}));
    EXPECT_EQ(book.records.keys.at(grandchild).expires_ns, book.records.keys.at(stolen).expires_ns);
    EXPECT(!book.records.keys.contains(elsewhere));
    REQUIRE(book.as(book.rights(honest)).revoke_key(stolen).ok());
    // A request that was under way.
    EXPECT(book.key(thief, {}).is(Code::permission_denied));
    EXPECT((book.records.keys.size() == 1 && book.records.keys.contains(honest)));
  });
}

TEST_CASE("a key neither sets the password of its user nor reads other secrets") {
  with_accounts([](AccountBook& book) {
    const std::string own = *book.key(book.root, {.user = "ada"});
    const Rights ada = book.rights(own);
    const net::ChangeAccountRequest set{.name = "ada", .change = {.password = WrappedKey()}};
    const net::ChangeAccountRequest remove{.name = "ada", .change = {.removes_password = true}};
    EXPECT(book.as(ada).change_account(set).is(Code::permission_denied));
    REQUIRE(book.as(book.root).change_account(set).ok());
    auto signs_in = [](const auto& key) { return key.second.password.has_value(); };
    const std::string login = std::ranges::find_if(book.records.keys, signs_in)->first;
    const std::string other = *book.key(book.rights(login), {});
    for (const auto& request : {set, remove}) EXPECT(book.as(ada).change_account(request).is(Code::permission_denied));
    EXPECT(book.as(ada).revoke_key(login).is(Code::not_found));
    EXPECT(book.as(ada).change_account(set, login).ok());
    EXPECT(book.as(ada).change_account(set, login).is(Code::permission_denied));
    EXPECT(AccessChanges::reads_secret(ada, book.records.keys.at(own)));
    EXPECT(!AccessChanges::reads_secret(ada, book.records.keys.at(other)));
  });
}

TEST_CASE("removing a user erases its keys and logins in one batch, and its id is not used again") {
  with_accounts([](AccountBook& book) {
    REQUIRE(book.key(book.root, {.user = "ada", .login = {"AKIA1", "long enough"}}).ok());
    EXPECT(book.key(book.root, {.user = "ada", .login = {"AKIA1", "another one"}}).is(Code::exists));
    const AccessRecords before = book.records;
    REQUIRE(book.as(book.root).change_account({.action = net::AccountAction::remove, .name = "ada"}).ok());
    const dht::Batch batch = book.records.changes_since(before);
    EXPECT_EQ(std::ranges::count_if(batch.writes, [](const dht::Write& write) { return !write.value; }), 4);
    EXPECT_EQ(batch.writes.size(), 6);
    REQUIRE(book.as(book.root).change_account({.action = net::AccountAction::create, .name = "ada"}).ok());
    EXPECT_GT(book.records.users.at("ada").id, before.users.at("ada").id);
  });
}

TEST_CASE("all places of an object have the same directory of versions") {
  auto versions = [](const char* path) { return versions_directory_of(*Path::parse(path)); };
  for (const char* place : {"/b/d/x.y", "/b/d/.vortex-keys/=x..y", "/b/d/.vortex-versions/=x..y/0123"})
    EXPECT_EQ(versions(place), "/b/d/.vortex-versions/=x..y");
  EXPECT_EQ(versions("/b/.vortex-keys/=long+/=rest"), versions("/b/.vortex-versions/=long+/=rest/0123"));
  EXPECT_NE(versions("/b/d/x"), versions("/b/e/x"));
}

TEST_CASE("new entries inherit the group and the default access control list of their directory") {
  ByteVector list;
  Encoder encoder(list);
  encoder(std::uint32_t(2));
  for (const auto& [tag, bits] :
       {std::pair(1, 7), std::pair(2, 6), std::pair(4, 5), std::pair(16, 7), std::pair(32, 0)})
    encoder(static_cast<std::uint16_t>(tag), static_cast<std::uint16_t>(bits), std::uint32_t(7));
  const Attributes directory{.mode = 02770, .gid = 50, .xattrs = {{std::string(kDefaultAcl), list}}};
  const Inheritance inherited = Inheritance::of(directory, std::nullopt);
  Attributes file{.gid = 9, .xattrs = {{"user.a", {}}}}, secret{.mode = 0600, .gid = 8}, below{.mode = 0755};
  inherited.pass_on(FileType::regular, 9, file);
  inherited.pass_on(FileType::regular, 9, secret);
  inherited.pass_on(FileType::directory, 0, below);
  EXPECT((file.mode == 0660 && file.gid == 50 && file.xattrs.size() == 2 && file.xattrs.front().name == kAccessAcl));
  EXPECT((secret.mode == 0600 && secret.gid == 8));
  EXPECT((Inheritance::of(below, std::nullopt) == inherited));
}

TEST_CASE("a tenant cannot use up the accounts of the cluster, and takes all of its own with it") {
  with_accounts([](AccountBook& book) {
    using net::AccountAction, net::AccountKind;
    REQUIRE(book.as(book.root).change_account({AccountKind::tenant, AccountAction::create, "acme"}).ok());
    net::AccountChange change;
    change.groups = Texts{"acme/admins"};
    REQUIRE(book.as(book.root).change_account({AccountKind::user, AccountAction::create, "acme/boss", change}).ok());
    const Rights boss = book.rights(book.key(book.root, {.user = "acme/boss"}).value());
    EXPECT((boss.administer("acme") && !boss.administer() && !boss.administer("acme2")));
    change.rules = Texts(64, "r:/tenants/acme/" + std::string(250, 'x'));
    Status made;
    for (int i = 0; i < 60 && made.ok(); ++i)
      made =
          book.as(boss).change_account({AccountKind::user, AccountAction::create, "acme/" + std::to_string(i), change});
    EXPECT(made.is(Code::too_large));
    REQUIRE(book.as(book.root).change_account({AccountKind::tenant, AccountAction::remove, "acme"}).ok());
    EXPECT((book.records.users.size() == 1 && book.records.groups.size() == 1 && book.records.keys.empty()));
  });
}

}  // namespace
}  // namespace vnetfs::node
