// What an access key must not find out or prevent.
#include <set>

#include "base/hash.h"
#include "node/model/access/private_uploads.h"
#include "node/model/schema/batch_plan.h"
#include "node/server/access/access_registry.h"
#include "tests/unit/node/tree_rig.h"

using namespace vnetfs;
using namespace vnetfs::node;

TEST_CASE("a symbolic link does not reveal which names exist where its maker may not look") {
  TreeRig rig;
  for (const char* directory : {"/inbox", "/home", "/home/alice"}) REQUIRE(rig.mkdir(directory).ok());
  REQUIRE(rig.put("/home/alice/diary", "s").ok());
  Caller caller;
  caller.name = caller.key = "inbox";
  std::vector<AccessRule> rules(1, *parse_access_rule("rw:/inbox"));
  caller.rights = std::make_shared<const Rights>(std::move(rules));
  auto link = [&](Env&) { return rig.names.symlink(caller, "/", "/inbox/l", Attributes(), Change()); };
  REQUIRE(rig.run(link).ok());
  std::set<std::string> answers;
  for (const char* path : {"/inbox/l/home/alice/diary/x", "/inbox/l/home/alice/none/x", "/inbox/l/home/alice/diary",
                           "/inbox/l/home/alice/none", "/inbox/l/home/alice", "/inbox/l/none"}) {
    auto found = rig.run([&](Env&) { return rig.names.stat(caller, path, FollowSymlinks::yes, seconds(1)); });
    REQUIRE(found.is(Code::permission_denied));
    std::string text(found.error().message());
    text.replace(text.find(path), std::string(path).size(), "PATH");
    answers.insert(std::move(text));
  }
  EXPECT_EQ(answers.size(), 1);
  EXPECT(rig.run([&](Env&) { return rig.names.stat(caller, "/inbox/l/inbox", FollowSymlinks::yes, seconds(1)); }).ok());
}

TEST_CASE("a handle has the permissions of the path to which its directory was moved") {
  TreeRig rig;
  for (const char* directory : {"/pub", "/pub/in", "/pub/in/a", "/pub/in/a/b", "/secret"})
    REQUIRE(rig.mkdir(directory).ok());
  REQUIRE(rig.put("/pub/in/a/b/f", "text").ok());
  SUBCASE("with the names of directories in their headers") {}
  SUBCASE("without them, as older versions have created them") {
    const dht::Key key = key_of(rig.stat("/pub/in/a/b")->id, RecordKind::header);
    auto record = rig.run([&](Env&) { return rig.tree.records().get(key, seconds(1)); });
    DirectoryHeader header = *decode_record<DirectoryHeader>((*record)->value);
    header.name.clear();
    BatchPlan plan;
    plan.write(key, encode_record(header));
    const dht::Batch batch = plan.take();
    REQUIRE(rig.run([&](Env&) { return rig.tree.records().commit(batch, seconds(1)); }).ok());
  }
  Caller caller;
  caller.name = caller.key = "pub";
  std::vector<AccessRule> rules = {*parse_access_rule("r:/pub"), *parse_access_rule("w:/pub/in")};
  caller.rights = std::make_shared<const Rights>(std::move(rules));
  auto look_up = [&](const std::string& path) {
    return rig.run([&](Env&) { return rig.names.look_up(caller, path, FollowSymlinks::no, seconds(1)); });
  };
  const NewContent content = NewContent::of(as_bytes("new"));
  Change in_place;
  in_place.in_place = true;
  auto put = [&](const std::string& path) {
    return rig.run([&](Env&) { return rig.names.put(caller, path, content, Attributes(), in_place); });
  };
  auto move = [&](const std::string& from, const std::string& to) {
    REQUIRE(rig.rename(from, to).ok());
    rig.world.run_for(Ancestors::kKnownFor);
  };
  const std::string directory = look_up("/pub/in/a/b")->handle, file = look_up("/pub/in/a/b/f")->handle;
  move("/pub/in/a", "/pub/in/c");
  for (const std::string& path : {directory + "/f", file}) EXPECT(put(path).ok());
  move("/pub/in/c", "/pub/c");
  for (const std::string& path : {directory + "/f", file}) {
    EXPECT(look_up(path).ok());
    EXPECT(put(path).is(Code::permission_denied));
  }
  move("/pub/c", "/secret/c");
  for (const std::string& path : {directory, directory + "/f", directory + "/missing", file}) {
    auto found = look_up(path);
    REQUIRE(found.is(Code::expired));
    EXPECT(!found.error().message().contains("secret"));
  }
  // The member remembers the former path, but refuses nothing because of it.
  REQUIRE(rig.rename("/secret/c", "/pub/in/d").ok());
  EXPECT(put(look_up("/pub/in/d/b")->handle + "/g").ok());
}

TEST_CASE("a key that may only write reads the parts of an upload, and nothing else through them") {
  TreeRig rig;
  const std::vector<AccessRule> rules(1, *parse_access_rule("w:/"));
  Caller caller;
  caller.name = caller.key = "writer";
  caller.rights = std::make_shared<const Rights>(rules, "", sha256(as_bytes("writer")));
  const std::string id = signed_upload_id(*caller.rights, std::string(kUploadIdDigits, 'a'));
  const std::string of_other = signed_upload_id(Rights(rules, "", sha256(as_bytes("other"))), id);
  const std::string uploads = "/in/.vortex-uploads", upload = uploads + "/" + id;
  EXPECT(!caller.rights->allow(Permission::read, uploads + "/" + of_other));
  for (const std::string& directory : {std::string("/in"), uploads, upload, std::string("/in/d"), "/in/d/" + id})
    REQUIRE(rig.mkdir(directory).ok());
  for (const std::string& file : {upload + "/part", "/in/d/" + id + "/secret"}) REQUIRE(rig.put(file, "s").ok());
  auto look_up = [&](const std::string& path) {
    return rig.run([&](Env&) { return rig.names.look_up(caller, path, FollowSymlinks::no, seconds(1)); });
  };
  auto rename = [&](const std::string& from, const std::string& to) {
    return rig.run([&](Env&) { return rig.names.rename(caller, from, to, RenameOptions(), Change()); });
  };
  auto link = [&](const std::string& from, const std::string& to) {
    return rig.run([&](Env&) { return rig.names.link(caller, from, to, Change()); });
  };
  EXPECT(look_up(upload + "/part").ok());
  for (const std::string& path : {uploads, uploads + "/.snapshots", upload + "0", "/in/x.vortex-uploads/" + id})
    EXPECT(look_up(path).is(Code::permission_denied));
  EXPECT(rename("/in/d/" + id + "/secret", upload + "/secret").is(Code::permission_denied));
  EXPECT(rename("/in/d", "/.vortex-uploads").is(Code::permission_denied));
  EXPECT(link("/in/d/" + id + "/secret", upload + "/secret").is(Code::permission_denied));
  // Others would store their files there.
  EXPECT(link(upload + "/part", "/in/report").is(Code::permission_denied));
  EXPECT(!rename(uploads, "/in/inbox").ok());
  auto symlink = [&](const std::string& target, const std::string& path) {
    return rig.run([&](Env&) { return rig.names.symlink(caller, target, path, Attributes(), Change()); });
  };
  EXPECT(symlink(upload, "/in/l").is(Code::permission_denied));
  EXPECT(symlink(".vortex-uploads", "/in/l").is(Code::permission_denied));
  REQUIRE(symlink(id, uploads + "/" + of_other).ok());
  EXPECT(rig.put(uploads + "/" + of_other + "/part", "s").is(Code::permission_denied));
  const std::string handle = look_up(upload)->handle;
  REQUIRE(rig.rename(upload, "/in/moved").ok());
  rig.world.run_for(Ancestors::kKnownFor);
  EXPECT(!look_up(handle + "/part").ok());
}

TEST_CASE("a handle cannot be renewed by itself") {
  TreeRig rig;
  REQUIRE(rig.mkdir("/pub").ok());
  auto look_up = [&](const std::string& path) {
    return rig.run([&](Env&) { return rig.names.look_up(rig.root, path, FollowSymlinks::no, seconds(1)); });
  };
  const std::string first = look_up("/pub")->handle;
  rig.world.run_for(kFileHandleLife * 2 / 3);
  const std::string renewed = look_up(first)->handle, fresh = look_up("/pub")->handle;
  rig.world.run_for(kFileHandleLife / 2);
  EXPECT(rig.stat(renewed).is(Code::expired));
  EXPECT(rig.stat(fresh).ok());
}

TEST_CASE("a chunk whose id is the partition key of the access keys does not hide them") {
  TreeRig rig;
  AccessRegistry registry(rig.tree.env(), rig.tree.records());
  const std::vector<AccessRule> rules(1, *parse_access_rule("r:/pub"));
  REQUIRE(rig.run([&](Env&) { return registry.create_key(rules, "some", seconds(1)); }).ok());
  // Any client can store this text, and the hash is its chunk id.
  BatchPlan plan;
  plan.write(chunk_key(sha256(as_bytes("vortex access keys"))), ByteVector(20, 1));
  dht::Batch batch = plan.take();
  REQUIRE(rig.run([&](Env&) { return rig.tree.records().commit(batch, seconds(1)); }).ok());
  auto keys = rig.run([&](Env&) { return registry.keys(seconds(1)); });
  REQUIRE(keys.ok());
  EXPECT_EQ(keys->size(), 1);
}
