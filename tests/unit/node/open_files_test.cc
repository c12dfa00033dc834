// Files stay while a client has them open, whichever client removes their names, and nothing is left of them
// afterwards.
#include "base/join_or_cancel.h"
#include "tests/unit/node/session_rig.h"

namespace vnetfs::node {

namespace {

// `count` random operations on the names and sessions of one file.
Task<void> use_file(SessionRig& rig, Id file, sim::Dice dice, int count) {
  for (int i = 0; i < count; ++i) {
    const std::string name = dice.one_in(2) ? "a" : "b";
    const Id session = SessionRig::id_of(static_cast<std::uint8_t>(dice.between(1, 3)));
    Change change;
    change.timeout = seconds(5);
    change.only_if.inode = file;
    if (dice.one_in(2)) rig.machine.env().random().fill(change.operation.emplace());
    std::vector<Id> these(1, session);
    Status done;
    switch (dice.between(0, 4)) {
      case 0:
        done = co_await rig.tree.pin_open(kRootDirectory, name, session, change);
        break;
      case 1:
        done = co_await rig.tree.unlink(ChangeTarget::of_member(kRootDirectory, name), change);
        break;
      case 2:
        done = co_await rig.tree.release_open(file, std::move(these), change.timeout);
        break;
      case 3: {
        const RenameOptions options;
        done = co_await rig.tree.rename(ChangeTarget::of_member(kRootDirectory, "other"),
                                        ChangeTarget::of_member(kRootDirectory, name), options, change);
        break;
      }
      default: {
        const NewContent content = NewContent::of(random_bytes(20, 1));
        auto put = co_await rig.tree.put(ChangeTarget::of_member(kRootDirectory, name), content, Attributes(), change);
        if (!put.ok()) done = put.error();
      }
    }
    const bool expected = done.ok() || done.is(Code::not_found) || done.is(Code::outcome_unknown) ||
                          done.is(Code::busy) || done.is(Code::timed_out);
    EXPECT(expected);
  }
}

Task<Status> use_together(Env& env, SessionRig* rig, Id file, std::uint64_t seed) {
  TaskGroup group(env.loop());
  for (std::uint64_t user = 0; user < 4; ++user) group.spawn(use_file(*rig, file, sim::Dice(10 * seed + user), 12));
  co_await join_or_cancel(group);
  co_return Status();
}

}  // namespace

TEST_CASE("a read by name does not see what was written to an open file after it lost that name") {
  SessionRig rig;
  const Id session = rig.open_session(1);
  REQUIRE(rig.put("/f", "first").ok());
  const std::string handle = rig.look_up("/f");
  // This gives the inode a record of its own, which a reader gets after the entry.
  REQUIRE(rig.run([&](Env&) { return rig.names.link(rig.root, "/f", "/g", Change()); }).ok());
  REQUIRE(rig.unlink("/g").ok());
  const auto entry = rig.run([&](Env&) { return rig.tree.slot(kRootDirectory, "f", seconds(1)); });
  REQUIRE(entry.ok());
  REQUIRE(rig.unlink_open("/f", session).ok());
  REQUIRE(rig.put(handle, "late").ok());
  auto read = [&](Env&) { return rig.tree.read_small(kRootDirectory, "f", seconds(1), *entry); };
  EXPECT(rig.run(read).is(Code::not_found));
  REQUIRE(rig.put("/f", "second").ok());
  const auto file = rig.run(read);
  REQUIRE(file.ok());
  EXPECT_EQ(std::string(as_text(file->bytes)), "second");
}

TEST_CASE("a removed file can be read, changed and examined by its handle until its client releases it") {
  SessionRig rig;
  const Id session = rig.open_session(1);
  for (const std::size_t size : {std::size_t(0), std::size_t(50), std::size_t(20'000)}) {
    CAPTURE(size);
    const ByteVector content = random_bytes(size, 1);
    auto stored = rig.store("/f", content);
    REQUIRE(stored.ok());
    const std::string handle = rig.look_up("/f");
    REQUIRE(rig.unlink_open("/f", session).ok());
    EXPECT(rig.stat("/f").is(Code::not_found));
    auto inode = rig.stat(handle);
    REQUIRE(inode.ok());
    EXPECT_EQ(inode->id.hex(), stored->id.hex());
    EXPECT_EQ(inode->links, 0);
    EXPECT(*rig.fetch(handle) == content);
    // Another file under the same name is not affected.
    REQUIRE(rig.put("/f", "another").ok());
    REQUIRE(rig.store(handle, random_bytes(9'000, 2)).ok());
    REQUIRE(rig.write(handle, 10, random_bytes(5'000, 3)).ok());
    REQUIRE(rig.put(handle, "short").ok());
    EXPECT_EQ(*rig.text(handle), "short");
    EXPECT_EQ(*rig.text("/f"), "another");
    AttributeChange mode;
    mode.mode = 0600;
    auto changed = rig.run([&](Env&) { return rig.names.set(rig.root, handle, FollowSymlinks::no, mode, Change()); });
    REQUIRE(changed.ok());
    EXPECT_EQ(rig.stat(handle)->attributes.mode, 0600);
    rig.collect_garbage();
    EXPECT_EQ(rig.deep_check().files, 2);
    REQUIRE(rig.release(inode->id, session).ok());
    EXPECT(rig.stat(handle).is(Code::not_found));
    EXPECT(rig.put(handle, "gone").is(Code::not_found));
    REQUIRE(rig.unlink("/f").ok());
    rig.expect_empty();
  }
}

TEST_CASE("a file that is replaced by a rename while it is open keeps its content") {
  SessionRig rig;
  const Id session = rig.open_session(1);
  REQUIRE(rig.put("/f", "old").ok());
  REQUIRE(rig.put("/g", "new").ok());
  const std::string handle = rig.look_up("/f");
  REQUIRE(rig.run([&](Env&) { return rig.names.pin_open(rig.root, handle, session, seconds(1)); }).ok());
  REQUIRE(rig.rename("/g", "/f").ok());
  EXPECT_EQ(*rig.text("/f"), "new");
  EXPECT_EQ(*rig.text(handle), "old");
  EXPECT(rig.stat("/g").is(Code::not_found));
  REQUIRE(rig.release(rig.stat(handle)->id, session).ok());
  EXPECT(rig.text(handle).is(Code::not_found));
  REQUIRE(rig.unlink("/f").ok());
  rig.expect_empty();
}

TEST_CASE("a file that a client keeps open survives its removal by others, its directory, and renames") {
  SessionRig rig;
  const Id first = rig.open_session(1), second = rig.open_session(2);
  REQUIRE(rig.run([&](Env&) { return rig.names.mkdir(rig.root, "/d", Attributes(), Change()); }).ok());
  REQUIRE(rig.store("/d/f", random_bytes(9'000, 1)).ok());
  const std::string handle = rig.look_up("/d/f");
  for (const Id& session : {first, second, first})
    REQUIRE(rig.run([&](Env&) { return rig.names.pin_open(rig.root, handle, session, seconds(1)); }).ok());
  REQUIRE(rig.rename("/d/f", "/d/g").ok());
  EXPECT_EQ(rig.stat(handle)->links, 1);
  REQUIRE(rig.unlink("/d/g").ok());
  REQUIRE(rig.run([&](Env&) { return rig.names.rmdir(rig.root, "/d", Change()); }).ok());
  const Id file = rig.stat(handle)->id;
  REQUIRE(rig.release(file, first).ok());
  EXPECT(*rig.fetch(handle) == random_bytes(9'000, 1));
  REQUIRE(rig.store(handle, random_bytes(7'000, 2)).ok());
  REQUIRE(rig.put(handle, "small").ok());
  EXPECT_EQ(*rig.text(handle), "small");
  REQUIRE(rig.release(file, second).ok());
  EXPECT(rig.stat(handle).is(Code::not_found));
  rig.expect_empty();
}

TEST_CASE("an open file with another name stays when it is released") {
  SessionRig rig;
  const Id session = rig.open_session(1);
  REQUIRE(rig.put("/a", "text").ok());
  REQUIRE(rig.run([&](Env&) { return rig.names.link(rig.root, "/a", "/b", Change()); }).ok());
  REQUIRE(rig.unlink_open("/a", session).ok());
  REQUIRE(rig.release(rig.stat("/b")->id, session).ok());
  EXPECT_EQ(*rig.text("/b"), "text");
  // Also if its client had removed one of several names, and another client removes the last one.
  REQUIRE(rig.run([&](Env&) { return rig.names.link(rig.root, "/b", "/a", Change()); }).ok());
  const std::string handle = rig.look_up("/a");
  REQUIRE(rig.unlink_open("/a", session).ok());
  REQUIRE(rig.unlink("/b").ok());
  EXPECT_EQ(*rig.text(handle), "text");
  REQUIRE(rig.release(rig.stat(handle)->id, session).ok());
  rig.expect_empty();
}

TEST_CASE("the garbage collector removes what a client had open that is gone, and nothing of others") {
  SessionRig rig;
  const Id gone = rig.open_session(1), stays = rig.open_session(2);
  std::vector<std::string> handles;
  for (const std::string path : {"/a", "/b"}) {
    REQUIRE(rig.store(path, random_bytes(9'000, handles.size())).ok());
    handles.push_back(rig.look_up(path));
  }
  REQUIRE(rig.run([&](Env&) { return rig.names.pin_open(rig.root, handles[1], stays, seconds(1)); }).ok());
  REQUIRE(rig.unlink_open("/a", gone).ok());
  REQUIRE(rig.unlink_open("/b", gone).ok());
  rig.look(Duration(0), true);
  EXPECT(rig.stat(handles[0]).ok());
  rig.end_session(gone);
  EXPECT_EQ(rig.deep_check().pending_cleanups, 2);
  rig.look(Duration(0), true);
  EXPECT(rig.stat(handles[0]).is(Code::not_found));
  EXPECT(*rig.fetch(handles[1]) == random_bytes(9'000, 1));
  rig.end_session(stays);
  rig.look(Duration(0), true);
  rig.expect_empty();
}

TEST_CASE("the deep check finds a removed file that no client has open") {
  SessionRig rig;
  const Id session = rig.open_session(1);
  REQUIRE(rig.put("/f", "text").ok());
  const Id file = rig.stat("/f")->id;
  REQUIRE(rig.unlink_open("/f", session).ok());
  BatchPlan plan;
  plan.erase(key_of(file, RecordKind::open_file));
  REQUIRE(rig.partitions.commit(plan.take()).done);
  ConsistencyCheck checker(rig.machine.env(), rig.reader);
  AllRecords all(rig.partitions);
  auto report = rig.run([&](Env&) { return checker.run(all); });
  REQUIRE(report.ok());
  REQUIRE_EQ(report->findings.size(), 1);
  EXPECT_NE(report->findings[0].find("no client has it open"), std::string::npos);
}

TEST_CASE("concurrent removals, uses and releases of an open file leave nothing behind") {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    CAPTURE(seed);
    SessionRig rig(seed);
    for (std::uint8_t number = 1; number <= 3; ++number) (void)rig.open_session(number);
    REQUIRE(rig.put("/a", "text").ok());
    REQUIRE(rig.put("/other", "text").ok());
    REQUIRE(rig.run([&](Env&) { return rig.names.link(rig.root, "/a", "/b", Change()); }).ok());
    const Id file = rig.stat("/a")->id;
    dht::LocalRecordsOptions trouble;
    trouble.delay_max = milliseconds(5);
    trouble.busy = trouble.unknown_done = trouble.unknown_not_done = 0.03;
    rig.records.set_options(trouble);
    REQUIRE(rig.world.run(rig.machine, use_together, &rig, file, seed).ok());
    rig.records.set_options(dht::LocalRecordsOptions());
    (void)rig.deep_check();
    for (const std::string path : {"/a", "/b", "/other"}) {
      Status removed = rig.unlink(path);
      EXPECT((removed.ok() || removed.is(Code::not_found)));
    }
    for (std::uint8_t number = 1; number <= 3; ++number) REQUIRE(rig.release(file, SessionRig::id_of(number)).ok());
    // "other" may have become the open file of a session when it was replaced.
    for (std::uint8_t number = 1; number <= 3; ++number) rig.end_session(SessionRig::id_of(number));
    rig.expect_empty();
  }
}

}  // namespace vnetfs::node
