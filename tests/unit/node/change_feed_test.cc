#include "node/client/remote/changed_paths.h"
#include "node/managers/mirror/mirror_records.h"
#include "node/managers/recovery/directory_restorer.h"
#include "node/server/feed/change_filter.h"
#include "node/server/feed/journal_reader.h"
#include "node/server/feed/journal_switch.h"
#include "node/server/feed/journal_trimmer.h"
#include "tests/sim/machine.h"
#include "tests/sim/world.h"
#include "tests/support/local_records.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

constexpr Duration kFeedTestTimeout = seconds(5);

struct BothPartitions final : LedRecords {
  explicit BothPartitions(dht::LocalPartitions& all) : partitions(all) {}
  std::vector<dht::PartitionNumber> led() const override { return {0, 1}; }
  const dht::Partition* state(dht::PartitionNumber number) const override { return &partitions.partition(number); }
  std::vector<Newest> held() const override { return {}; }
  dht::LocalPartitions& partitions;
};

struct FeedRig {
  explicit FeedRig(Env& environment) : env(environment) {}
  static TreeOptions options() {
    TreeOptions with_bins;
    with_bins.trash.partitions = [] { return 2u; };
    return with_bins;
  }
  Task<Status> set_rules(std::vector<MirrorTarget> targets) {
    CO_ASSIGN_OR_RETURN(auto rules, co_await read_rules(tree, kFeedTestTimeout));
    rules.value = {.journal = true, .targets = std::move(targets)};
    const dht::Batch nothing;
    co_return co_await write_rules(tree, std::move(rules), nothing, kFeedTestTimeout);
  }
  Task<Result<Inode>> make(std::string path, std::uint64_t token = 0) {
    node::Caller caller = root;
    caller.mirror_token = token;
    return names.symlink(caller, "x", std::move(path), Attributes(), Change());
  }
  Task<Result<JournalPositions>> ends() {
    JournalPositions all(2);
    for (std::size_t i = 0; i < all.size(); ++i)
      CO_RETURN_IF_ERROR(co_await read_journal_end(records, tree.partition_keys().bins()[i], all[i], kFeedTestTimeout));
    co_return all;
  }
  // The changes as text, or the name of the error.
  Task<std::string> since(JournalPositions from) {
    const auto to = co_await ends();
    JournalReader reader(env, records, tree.partition_keys().bins(), kFeedTestTimeout);
    const Status opened = co_await reader.open(std::move(from), *to);
    if (!opened.ok()) co_return code_info(opened.error().code()).name;
    ChangeFilter filter(env, records, root, top, kFeedTestTimeout);
    std::string text;
    while (reader.more()) {
      const auto record = co_await reader.next();
      const auto changes = co_await filter.changes_in(*record);
      for (const FeedChange& each : *changes) text += to_string(each.kind) + (" " + each.path + ";");
    }
    co_return text;
  }

  Env& env;
  const node::Caller root = node::Caller::root();
  dht::LocalPartitions partitions{2};
  dht::LocalRecords records{env, partitions};
  Tree tree{env, records, options()};
  Namespace names{tree};
  Namespace::Base top{kRootDirectory};
};

using FeedTest = Task<Status> (*)(FeedRig&);
Task<Status> in_feed_rig(Env& env, FeedTest body) {
  FeedRig rig(env);
  const Attributes usual;
  const FilePolicy policy;
  Status done = co_await rig.tree.create_root(usual, policy, kFeedTestTimeout);
  if (done.ok()) done = co_await rig.set_rules(std::vector<MirrorTarget>());
  if (done.ok()) done = co_await body(rig);
  co_await rig.tree.stop();
  co_return done;
}

void run_with_feed(FeedTest body) {
  sim::World world(7);
  const Status done = world.run(world.add_machine(), in_feed_rig, body);
  EXPECT_EQ(done.ok() ? "" : done.error().to_string(), "");
}

Task<Status> expect_feed(FeedRig& rig, JournalPositions from, std::string wanted) {
  const std::string found = co_await rig.since(std::move(from));
  co_return found == wanted ? Status() : Error(Code::failed, found + " instead of " + wanted);
}

Task<Status> trim_journals(FeedRig& rig) {
  CO_ASSIGN_OR_RETURN(const JournalPositions first, co_await rig.ends());
  JournalRecord old{.time = rig.tree.wall_now() - (kJournalKept - seconds(10)).count()};
  old.changes.push_back({.at = old.name(kRootDirectory, "a")});
  rig.partitions.commit(
      {.writes = {dht::journal_append(rig.tree.partition_keys().bin_near(kRootDirectory), 1, encode_record(old))}});
  CO_ASSIGN_OR_RETURN(const JournalPositions second, co_await rig.ends());
  JournalTrimmer large(std::make_unique<BothPartitions>(rig.partitions), rig.tree, kGiB);
  CO_RETURN_IF_ERROR(co_await large.round());
  CO_RETURN_IF_ERROR(co_await expect_feed(rig, first, "created /a;"));
  CO_RETURN_IF_ERROR(co_await sleep_for(rig.env, seconds(20)));
  CO_RETURN_IF_ERROR(co_await rig.make("/b"));
  CO_RETURN_IF_ERROR(co_await large.round());
  CO_RETURN_IF_ERROR(co_await expect_feed(rig, first, "expired"));
  CO_RETURN_IF_ERROR(co_await expect_feed(rig, second, "created /b;"));
  JournalPositions other_history = second;
  for (dht::JournalPosition& position : other_history) position.checksum -= position.offset > 0;
  CO_RETURN_IF_ERROR(co_await expect_feed(rig, other_history, "precondition_failed"));
  JournalTrimmer small(std::make_unique<BothPartitions>(rig.partitions), rig.tree, kKiB);
  CO_RETURN_IF_ERROR(co_await small.round());
  co_return co_await expect_feed(rig, second, "expired");
}

Task<Status> link_many_times(FeedRig& rig) {
  CO_RETURN_IF_ERROR(co_await rig.make("/0"));
  for (std::size_t i = 1; i <= kNamesFoundMax; ++i) {
    CO_ASSIGN_OR_RETURN(const JournalPositions before, co_await rig.ends());
    CO_RETURN_IF_ERROR(co_await rig.names.link(rig.root, "/0", "/" + std::to_string(i), Change()));
    if (i == 2) CO_RETURN_IF_ERROR(co_await expect_feed(rig, before, "created /2;attributes /0;attributes /1;"));
    if (i == kNamesFoundMax) CO_RETURN_IF_ERROR(co_await expect_feed(rig, before, "created /1000;rescan /;"));
  }
  const Attributes usual;
  CO_RETURN_IF_ERROR(co_await rig.names.mkdir_all(rig.root, "/other", usual, Change()));
  CO_ASSIGN_OR_RETURN(rig.top,
                      co_await rig.names.find_directory(rig.root, "/other", Permission::read, kFeedTestTimeout));
  CO_ASSIGN_OR_RETURN(const JournalPositions before, co_await rig.ends());
  CO_RETURN_IF_ERROR(co_await rig.names.link(rig.root, "/0", "/last", Change()));
  co_return co_await expect_feed(rig, before, "");
}

Task<Status> lose_a_link(FeedRig& rig) {
  CO_ASSIGN_OR_RETURN(const Inode file, co_await rig.make("/a"));
  CO_RETURN_IF_ERROR(co_await rig.names.link(rig.root, "/a", "/b", Change()));
  rig.partitions.commit({.writes = {{.key = link_key(file.id, kRootDirectory, "b")}}});
  CO_ASSIGN_OR_RETURN(const auto record, co_await rig.records.get(entry_key(kRootDirectory, "b"), kFeedTestTimeout));
  CO_ASSIGN_OR_RETURN(const node::Entry entry, decode_entry(record->value));
  net::RestoredRecords counts;
  const dht::groups::Recoveries none(rig.env, "meta");
  const Losses losses(rig.records, none, rig.partitions.count());
  DirectoryRestorer restorer(rig.env, rig.records, losses, FilePolicy(), counts);
  CO_RETURN_IF_ERROR(co_await restorer.restore_target(*record, entry));
  CO_ASSIGN_OR_RETURN(const JournalPositions before, co_await rig.ends());
  CO_RETURN_IF_ERROR(co_await rig.names.link(rig.root, "/a", "/c", Change()));
  co_return co_await expect_feed(rig, before, "created /c;attributes /a;attributes /b;");
}

Task<Status> stop_reading(FeedRig& rig) {
  JournalTrimmer trimmer(std::make_unique<BothPartitions>(rig.partitions), rig.tree, kGiB);
  CO_RETURN_IF_ERROR(co_await start_journals(rig.tree, kFeedTestTimeout));
  const dht::Key at = key_of(rig.tree.partition_keys().bins().front(), RecordKind::cursor_key);
  for (int readers = 1; readers >= 0; --readers) {
    rig.partitions.commit(
        {.writes = {{at, encode_record(CursorKey{.used = rig.tree.wall_now() - 2 * kJournalKept.count()})}}});
    if (readers > 0) CO_RETURN_IF_ERROR(co_await use_cursor_key(rig.tree, kFeedTestTimeout));
    CO_RETURN_IF_ERROR(co_await trimmer.round());
    CO_ASSIGN_OR_RETURN(const auto key, co_await use_cursor_key(rig.tree, kFeedTestTimeout));
    EXPECT_EQ(key.exists(), readers > 0);
    CO_ASSIGN_OR_RETURN(const JournalPositions before, co_await rig.ends());
    CO_RETURN_IF_ERROR(co_await rig.make("/" + std::to_string(readers)));
    const std::string wanted = readers > 0 ? "created /1;" : "";
    CO_RETURN_IF_ERROR(co_await expect_feed(rig, before, wanted));
  }
  co_return Status();
}

Task<Status> fence_mirrors(FeedRig& rig) {
  const Attributes usual;
  CO_RETURN_IF_ERROR(co_await rig.names.mkdir_all(rig.root, "/a/t", usual, Change()));
  const std::vector<MirrorTarget> targets{{"/a/t", kRootDirectory, 5}};
  CO_RETURN_IF_ERROR(co_await rig.set_rules(targets));
  CO_RETURN_IF_ERROR(co_await rig.make("/a/t/f", 5));
  CO_RETURN_IF_ERROR(co_await rig.make("/a/t2"));
  const auto foreign = co_await rig.make("/a/t/g");
  const auto outside = co_await rig.make("/a/g", 5);
  const Status moved = co_await rig.names.rename(rig.root, "/a", "/b", RenameOptions(), Change());
  EXPECT((foreign.is(Code::permission_denied) && outside.is(Code::permission_denied) &&
          moved.is(Code::permission_denied)));
  CO_RETURN_IF_ERROR(co_await reset_change_feed(rig.env, rig.records, 2, kFeedTestTimeout));
  const auto late = co_await rig.make("/a/t/g", 5);
  EXPECT(late.is(Code::superseded));
  CO_RETURN_IF_ERROR(co_await rig.set_rules(std::vector<MirrorTarget>()));
  CO_RETURN_IF_ERROR(co_await rig.make("/a/t/g"));
  co_return Status();
}

}  // namespace

TEST_CASE("a cursor expires when a later change is trimmed, or the journal has another history") {
  run_with_feed(trim_journals);
}
TEST_CASE("the feed reports a file under all its names, unless they are too many") { run_with_feed(link_many_times); }
TEST_CASE("after a recovery, the feed reports a file under the names that have survived") {
  run_with_feed(lose_a_link);
}
TEST_CASE("journals end when they have had no reader for as long as they are kept") { run_with_feed(stop_reading); }
TEST_CASE("only the latest token changes the target of a mirror, and nothing else") { run_with_feed(fence_mirrors); }

TEST_CASE("a busy journal gets the space that quiet ones leave") {
  EXPECT_EQ(journal_bytes_max({10, 500, 20}, 100), 70u);
  EXPECT_EQ(journal_bytes_max({10, 500, 60}, 100), 45u);
  EXPECT_GE(journal_bytes_max({10, 70}, 100), 70u);
}

TEST_CASE("a changed path covers what is below it, but not its neighbours") {
  ChangedPaths changed;
  changed.add("/a/b", true);
  changed.add("/c", false);
  EXPECT((changed.covers("/a/b") && changed.covers("/a/b/c")));
  EXPECT((!changed.covers("/a") && !changed.covers("/a/bc") && !changed.covers("/c/d")));
}

TEST_CASE("the records of the change feed have their original bytes") {
  JournalRecord record{.time = 1};
  record.changes.push_back({ChangeKind::renamed,
                            {.version = 2, .size = 3},
                            record.name(kRootDirectory, "b"),
                            record.name(kRootDirectory, "a")});
  const std::string root = kRootDirectory.hex();
  EXPECT_EQ(to_hex(encode_record(record)), "01010000000000000001000000" + root + "000000000100000004" +
                                               std::string(64, '0') + "0002000000000000000300000000000000" +
                                               std::string(48, '0') + "0100010000006201000100000061000000");
  EXPECT_EQ(to_hex(encode_record(ChangeRules{2, true, {{"/", kRootDirectory, 3}}})),
            "0102000000000000000101000000010000002f" + root + "0300000000000000000100");
}
