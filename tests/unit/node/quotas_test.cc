// Quotas on several nodes that share records in memory, and access control lists.
#include "node/server/quotas/quotas.h"

#include <list>
#include <set>

#include "node/model/schema/chunk_record.h"
#include "node/model/schema/keys.h"
#include "node/model/schema/posix_acl.h"
#include "node/model/schema/record_codec.h"
#include "node/server/namespace/change_rules.h"
#include "node/server/namespace/quota_checks.h"
#include "node/server/namespace/settings_index.h"
#include "node/server/tenants/space_guard.h"
#include "tests/unit/node/tree_rig.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

class ReadCountingRecords final : public dht::Records {
 public:
  explicit ReadCountingRecords(dht::Records& inner) : inner_(inner) {}
  Task<Result<std::optional<dht::Record>>> get(dht::Key key, Duration timeout) override {
    ++reads;
    return inner_.get(std::move(key), timeout);
  }
  Task<Result<dht::Page>> scan(Id key, ByteVector from, ByteVector end, dht::ScanLimits limits,
                               Duration timeout) override {
    ++reads;
    return inner_.scan(key, std::move(from), std::move(end), limits, timeout);
  }
  Task<Result<dht::Commit>> commit(dht::Batch batch, Duration timeout) override {
    return inner_.commit(std::move(batch), timeout);
  }
  std::size_t reads = 0;

 private:
  dht::Records& inner_;
};

TreeOptions observing(Quotas& quotas) {
  TreeOptions options;
  options.quotas = &quotas;
  options.trash.partitions = [] { return 4u; };
  return options;
}

struct QuotaNode {
  explicit QuotaNode(TreeRig& rig)
      : records(rig.records),
        quotas(rig.machine.env(), records, nullptr, [] { return std::size_t(3); }),
        tree(rig.machine.env(), rig.records, observing(quotas)),
        names(tree) {}
  ReadCountingRecords records;
  Quotas quotas;
  Tree tree;
  Namespace names;
};

// Changes through `base` do not observe quotas; the others go to three nodes in turn.
struct QuotaRig {
  explicit QuotaRig(TreeOptions options = TreeOptions()) : base(options) {
    for (int i = 0; i < 3; ++i) nodes.emplace_back(base);
    for (const char* path : {"/q", "/q/in", "/free"}) REQUIRE(base.mkdir(path).ok());
  }
  ~QuotaRig() {
    for (QuotaNode& node : nodes) EXPECT(base.run([&](Env&) { return stop(node); }).ok());
  }
  static Task<Status> stop(QuotaNode& node) {
    co_await node.tree.stop();
    co_await node.quotas.stop();
    co_return Status();
  }
  QuotaNode& next() {
    nodes.splice(nodes.end(), nodes, nodes.begin());
    return nodes.back();
  }
  void limit(const std::string& path, std::uint64_t bytes, std::uint64_t files) {
    AttributeChange change;
    change.settings = SettingsChange::of_quota(bytes, files);
    REQUIRE(base.run([&](Env&) { return next().names.set(caller, path, FollowSymlinks::no, change, Change()); }).ok());
  }
  // The paths in the index of settings. Each is read by a request of its own.
  std::multiset<std::string> indexed() {
    std::multiset<std::string> paths;
    for (std::optional<Id> after;;) {
      SettingsIndex index(next().tree, after);
      const auto found = base.run([&](Env&) { return index.next(seconds(1)); }).value();
      if (!found) return paths;
      after = found->directory;
      paths.insert(base.run([&](Env&) { return index.path_of(*after, seconds(1)); }).value());
    }
  }
  TreeUsage usage(const std::string& path) {
    const Id id = base.stat(path)->id;
    return *base.run([&](Env& env) { return next().quotas.usage(id, false, env.now() + seconds(10)); });
  }
  Result<Inode> put(const std::string& path, std::size_t size) {
    const NewContent content = NewContent::of(ByteVector(size));
    return base.run([&](Env&) { return next().names.put(caller, path, content, Attributes(), Change()); });
  }
  Result<Inode> mkdir(const std::string& path) {
    return base.run([&](Env&) { return next().names.mkdir(caller, path, Attributes(), Change()); });
  }
  Result<Inode> link(const std::string& from, const std::string& to) {
    return base.run([&](Env&) { return next().names.link(caller, from, to, Change()); });
  }
  Status rename(const std::string& from, const std::string& to, bool exchange = false) {
    RenameOptions options;
    options.exchange = exchange;
    return base.run([&](Env&) { return next().names.rename(caller, from, to, options, Change()); });
  }
  Status rmdir(const std::string& path) {
    return base.run([&](Env&) { return next().names.rmdir(caller, path, Change()); });
  }

  TreeRig base;
  std::list<QuotaNode> nodes;
  Caller caller = Caller::root();
};

template <class T>
std::string quota_error(const Result<T>& result) {
  if (result.ok()) return "none";
  return is_quota_exceeded(result.error()) ? std::string(result.error().message()) : result.error().to_string();
}

}  // namespace

TEST_CASE("a quota refuses what exceeds it, but not shrinking, and removed files make room at once") {
  QuotaRig rig;
  rig.limit("/q", 1024, kUnlimited);
  EXPECT(rig.put("/q/a", 600).ok());
  EXPECT(rig.put("/q/in/b", 424).ok());
  const std::string full = "quota exceeded: /q is limited to 1KiB";
  EXPECT_EQ(quota_error(rig.put("/q/c", 100)), full);
  EXPECT_EQ(quota_error(rig.put("/q/a", 700)), full);
  EXPECT(rig.put("/free/c", 5000).ok());
  rig.limit("/q", 100, kUnlimited);
  EXPECT(rig.put("/q/a", 600).ok());
  EXPECT(rig.put("/q/a", 500).ok());
  EXPECT(rig.rename("/q/a", "/q/in/a").ok());
  EXPECT(rig.mkdir("/q/in").is(Code::exists));
  EXPECT(rig.mkdir("/q/new").is(Code::no_space));
  rig.limit("/q", 1024, kUnlimited);
  REQUIRE(rig.base.unlink("/q/in/a").ok());
  EXPECT(rig.put("/q/c", 600).ok());
}

TEST_CASE("a count reads the totals of directories, and not their files") {
  QuotaRig rig;
  const Id directory = rig.base.stat("/q")->id;
  auto count = [&] {
    return *rig.base.run(
        [&](Env& env) { return rig.next().quotas.counter().count(directory, env.now() + seconds(9)); });
  };
  REQUIRE((rig.put("/q/a", 1).ok() && rig.put("/q/in/a", 1).ok()));
  const std::uint64_t work = count().work;
  for (int file = 0; file < 200; ++file) REQUIRE(rig.put((file % 2 ? "/q/" : "/q/in/") + std::to_string(file), 7).ok());
  const CountedUsage counted = count();
  EXPECT(counted.usage == TreeUsage{1402, 203});
  EXPECT_EQ(counted.directories, 1);
  EXPECT_EQ(counted.work, work);
}

TEST_CASE("extended attributes count for a quota beyond their first KiB") {
  QuotaRig rig;
  rig.limit("/q", 3000, kUnlimited);
  auto set = [&](const std::string& path, std::size_t counted) {
    AttributeChange change;
    change.xattrs.push_back({"user.big", ByteVector(kKiB + counted - 16)});
    return rig.base.run(
        [&](Env&) { return rig.next().names.set(rig.caller, path, FollowSymlinks::no, change, Change()); });
  };
  REQUIRE((rig.put("/q/a", 0).ok() && rig.put("/free/b", 0).ok() && rig.mkdir("/free/d").ok()));
  for (const char* path : {"/q", "/q/in", "/q/a", "/free/b", "/free/d"}) EXPECT(set(path, 1000).ok());
  EXPECT_EQ(rig.usage("/q").bytes, 3000);
  for (const char* path : {"/q", "/q/in", "/q/a"}) EXPECT(set(path, 1200).is(Code::no_space));
  EXPECT(rig.link("/free/b", "/q/b").is(Code::no_space));
  for (const char* path : {"/free/b", "/free/d"}) EXPECT(rig.rename(path, "/q/b").is(Code::no_space));
  EXPECT(set("/q/a", 0).ok());
  EXPECT(rig.rename("/free/d", "/q/d").ok());
}

TEST_CASE("the allowance of a tenant is a tenth of a large quota, and at most 32 MiB more") {
  EXPECT_EQ(footprint_allowance(1 * kMiB), 17 * kMiB);
  EXPECT_EQ(footprint_allowance(100 * kMiB), 32 * kMiB);
  EXPECT_EQ(footprint_allowance(5 * kGiB), 528 * kMiB);
  EXPECT_EQ(footprint_allowance(1000 * kGiB), 100 * kGiB + 16 * kMiB);
}

TEST_CASE("a chunk counts for its tenant until it is erased, or only snapshots need it") {
  dht::LocalPartitions partitions(1, kSummarizer);
  ChunkRecord chunk{.stored_size = 5000, .holders = {Holder()}, .tenant = 7};
  auto total = [&] {
    partitions.commit({.writes = {{chunk_key(ChunkId()), encode_record(chunk)}}});
    const auto found = partitions.get(footprint_key(7));
    return found ? footprint_in(found->value) : 0;
  };
  EXPECT_EQ(total(), 5000 + kRecordFootprint);
  chunk.unreferenced_since = 1;
  EXPECT_EQ(total(), 5000 + kRecordFootprint);
  chunk.held_by = 1;
  EXPECT_EQ(total(), 0);
  chunk.held_by.reset();
  chunk.holders.clear();
  EXPECT_EQ(total(), kRecordFootprint);
  chunk.tenant = 8;
  EXPECT_EQ(total(), 0);
}

TEST_CASE("sizes beyond 64 bits do not wrap a total around") {
  dht::LocalPartitions partitions(1, kSummarizer);
  Inode huge;
  huge.size = INT64_MAX;
  const ByteVector value = encode_record(entry_with(huge));
  auto total_after = [&](const char* name, std::optional<ByteVector> written) {
    partitions.commit({.writes = {{entry_key(kRootDirectory, name), std::move(written)}}});
    return usage_in(partitions.get(key_of(kRootDirectory, RecordKind::usage))->value).bytes;
  };
  EXPECT_EQ(total_after("a", value), huge.size);
  EXPECT_EQ(total_after("b", value), 2 * huge.size);
  EXPECT_EQ(total_after("c", value), UINT64_MAX);
  EXPECT_EQ(total_after("a", std::nullopt), 2 * huge.size);
}

TEST_CASE("an unreadable entry makes the usage unknown, and frees no space") {
  QuotaRig rig;
  rig.nodes.emplace_back(rig.base);
  Quotas& quotas = rig.nodes.back().quotas;
  Namespace& names = rig.nodes.back().names;
  rig.limit("/q", 1000, kUnlimited);
  const Id directory = rig.base.stat("/q")->id;
  auto usage = [&] {
    return rig.base.run([&](Env& env) { return quotas.usage(directory, false, env.now() + seconds(9)); });
  };
  auto put = [&](const std::string& path, std::size_t size) {
    const NewContent content = NewContent::of(ByteVector(size));
    return rig.base.run([&](Env&) { return names.put(rig.caller, path, content, Attributes(), Change()); });
  };
  auto write = [&](const dht::Key& key, const ByteVector& value) {
    const dht::Batch batch{.writes = {{key, value}}};
    REQUIRE(rig.base.run([&](Env&) { return rig.base.records.commit(batch, seconds(1)); }).ok());
  };
  REQUIRE((put("/q/in/a", 600).ok() && put("/q/b", 300).ok() && rig.mkdir("/free/d").ok()));
  const dht::Key key = entry_key(directory, "in");
  const auto intact = rig.base.run([&](Env&) { return rig.base.records.get(key, seconds(1)); });
  REQUIRE((intact.ok() && intact->has_value()));

  write(key, ByteVector(3, 0xee));
  EXPECT(usage().is(Code::damaged));
  EXPECT(put("/q/c", 200).is(Code::no_space));
  REQUIRE(rig.base.unlink("/q/b").ok());
  EXPECT(put("/q/c", 200).ok());
  const net::CountUsageRequest request{{net::UsageSource{directory}}};
  EXPECT(rig.base.run([&](Env&) { return quotas.counter().step(request, seconds(1)); }).is(Code::damaged));

  write(entry_key(rig.base.stat("/free/d")->id, "x"), ByteVector(3, 0xee));
  EXPECT(rig.rename("/free/d", "/q/d").is(Code::damaged));

  write(key, (*intact)->value);
  const auto repaired = usage();
  EXPECT((repaired.ok() && repaired->bytes == 800));
}

TEST_CASE("nested quotas all apply, and follow their directories") {
  QuotaRig rig;
  rig.limit("/q", 1000, kUnlimited);
  rig.limit("/q/in", kUnlimited, 1);
  EXPECT_EQ(quota_error(rig.put("/q/in/a", 1001)), "quota exceeded: /q is limited to 1000B");
  EXPECT(rig.put("/q/in/a", 10).ok());
  EXPECT(rig.rename("/q", "/free/r").ok());
  EXPECT_EQ(quota_error(rig.mkdir("/free/r/in/b")), "quota exceeded: /free/r/in is limited to 1 file");
  // Every node has cached the old parent.
  for (int i = 0; i < 3; ++i) EXPECT(rig.put("/free/r/in/a", 2000).is(Code::no_space));
  EXPECT(rig.rename("/free/r/in", "/out").ok());
  EXPECT(rig.put("/out/a", 2000).ok());
}

TEST_CASE("what is moved, exchanged or linked under a quota must fit") {
  QuotaRig rig;
  rig.limit("/q", 1000, kUnlimited);
  for (const char* path : {"/free/tree", "/free/tree/below"}) REQUIRE(rig.mkdir(path).ok());
  for (const char* path : {"/free/tree/a", "/free/tree/below/b", "/q/old"}) REQUIRE(rig.put(path, 400).ok());
  REQUIRE(rig.put("/free/large", 900).ok());
  EXPECT(rig.rename("/free/tree", "/q/tree").is(Code::no_space));
  EXPECT(rig.rename("/free/large", "/q/large").is(Code::no_space));
  EXPECT(rig.link("/free/large", "/q/large").is(Code::no_space));
  EXPECT(rig.rename("/free/large", "/q/in", true).is(Code::no_space));
  EXPECT(rig.rename("/q/in", "/free/large", true).is(Code::no_space));
  EXPECT(rig.rename("/q/old", "/free/tree", true).ok());
  EXPECT(rig.link("/q/old/a", "/q/again").ok());
  EXPECT(rig.link("/q/old/a", "/q/in/again").ok());
  EXPECT(rig.usage("/q") == TreeUsage{800, 7});
  REQUIRE(rig.put("/free/larger", 600).ok());
  EXPECT(rig.rename("/free/larger", "/q/old/below/b").ok());
  EXPECT(rig.usage("/q") == TreeUsage{1000, 7});
}

TEST_CASE("what a change adds to several directories must fit together, and all of it stays reserved") {
  QuotaRig rig;
  rig.limit("/q", 100, kUnlimited);
  QuotaNode& node = rig.next();
  const Id one = rig.base.stat("/q")->id, other = rig.base.stat("/q/in")->id;
  auto reserve = [&](std::uint64_t each) {
    const std::vector<Growth> growths{Growth::of(one, each, 1), Growth::of(other, each, 1)};
    return rig.base.run([&](Env&) { return node.quotas.reserve(node.tree.ancestors(), growths, seconds(1)); });
  };
  EXPECT(is_quota_exceeded(reserve(60).error()));
  auto held = reserve(50).value();
  EXPECT(reserve(1).is(Code::busy));
  held.reset();
  EXPECT(reserve(1).ok());
}

TEST_CASE("an object that moves from its escaped path among the versions needs no more room") {
  QuotaRig rig;
  AttributeChange change;
  change.settings = SettingsChange::of({.versioning = Versioning::enabled});
  auto enable = [&](Env&) { return rig.next().names.set(rig.caller, "/q", FollowSymlinks::no, change, Change()); };
  REQUIRE(rig.base.run(enable).ok());
  rig.limit("/q", 100, kUnlimited);
  REQUIRE((rig.mkdir("/q/.vortex-keys").ok() && rig.put("/q/.vortex-keys/=f", 60).ok()));
  EXPECT_EQ(quota_error(rig.put("/q/f", 40)), "none");
  EXPECT_EQ(rig.base.list("/q/.vortex-keys"), "");
}

TEST_CASE("nodes together exceed a quota by at most five percent, with few counts") {
  QuotaRig rig;
  rig.limit("/q", 60'000, kUnlimited);
  std::size_t stored = 0;
  for (int i = 0; i < 700; ++i) stored += rig.put("/q/" + std::to_string(i), 100).ok() ? 100 : 0;
  EXPECT((stored >= 60'000 && stored <= 63'000));
  EXPECT_EQ(rig.usage("/q").bytes, stored);
  rig.limit("/q", 100 * kMiB, kUnlimited);
  for (QuotaNode& node : rig.nodes) node.records.reads = 0;
  for (int i = 0; i < 300; ++i) EXPECT(rig.put("/q/more" + std::to_string(i), 100).ok());
  for (QuotaNode& node : rig.nodes) EXPECT(node.records.reads < 10);
}

TEST_CASE("the usage under a quota includes split directories, and takes several steps") {
  TreeOptions options;
  options.parts.entries_max = 1500;
  options.parts.count_one_in = 100;
  QuotaRig rig(options);
  for (int i = 0; i < 4500; ++i) REQUIRE(rig.base.put("/q/in/" + std::to_string(i), "abc").ok());
  rig.base.world.run_for(seconds(10));
  REQUIRE(rig.base.tree.parts().is_split(rig.base.stat("/q/in")->id));
  rig.limit("/q", kMiB, kUnlimited);
  EXPECT(rig.usage("/q") == TreeUsage{13'500, 4501});
}

TEST_CASE("a new quota applies on all nodes at once, and is removed with its directory") {
  QuotaRig rig;
  rig.limit("/q", kMiB, kUnlimited);
  // Every node caches the directory without its quota.
  for (int i = 0; i < 3; ++i) REQUIRE((rig.mkdir("/q/in/a").ok() && rig.base.rmdir("/q/in/a").ok()));
  rig.limit("/q/in", 0, 0);
  for (int i = 0; i < 3; ++i) EXPECT(rig.mkdir("/q/in/a").is(Code::no_space));
  // A key for this directory alone could create it again without the quota.
  rig.caller.rights =
      std::make_shared<const Rights>(std::vector{*parse_access_rule("rw:/q/in"), *parse_access_rule("rw:/free")});
  EXPECT(rig.rmdir("/q/in").is(Code::permission_denied));
  EXPECT(rig.rename("/q/in", "/free/in").is(Code::permission_denied));
  rig.caller = Caller::root();
  EXPECT(rig.rmdir("/q/in").ok());
  EXPECT(rig.indexed() == std::multiset<std::string>{"/q"});
}

TEST_CASE("quotas apply again after a recovery that has lost the rules") {
  QuotaRig rig;
  rig.limit("/q", kUnlimited, 1);
  Tree& tree = rig.next().tree;
  for (const Id& bin : tree.partition_keys().bins())
    rig.base.partitions.commit({.writes = {{ChangeRules::key(bin), std::nullopt}}});
  REQUIRE(rig.mkdir("/q/a").ok());
  REQUIRE(rig.base.run([&](Env&) { return enable_indexed_quotas(tree, seconds(1)); }).ok());
  for (int i = 0; i < 3; ++i) EXPECT(rig.mkdir("/q/b").is(Code::no_space));
}

TEST_CASE("a quota 10,100 directories deep is listed without a path, and hides no other") {
  QuotaRig rig;
  for (const char* path : {"/q", "/q/in", "/free"}) rig.limit(path, kMiB, kUnlimited);
  DirectoryHeader header{.id = kRootDirectory, .name = "d"};
  for (int level = 0; level <= 10'100; ++level) {
    header.parent = header.id;
    header.id = level < 10'100 ? sha256(header.id.bytes) : rig.base.stat("/free")->id;
    rig.base.partitions.commit({.writes = {{key_of(header.id, RecordKind::header), encode_record(header)}}});
  }
  EXPECT(rig.indexed() == std::multiset<std::string>{"", "/q", "/q/in"});
}

TEST_CASE("a quota's account does not rely on one count, and makes no change wait for that of a large tree") {
  using Verdict = QuotaAccount::Verdict;
  QuotaAccount account;
  QuotaAccount::Request request{{10, 1}, {6000, kUnlimited}, 3, 0};
  const Instant now{};
  auto after_count = [&](std::uint64_t bytes, std::uint64_t work) {
    request.arrived = account.counts_begun();
    account.begin_count();
    account.end_count({{bytes, 1}, work}, now);
    request.arrived += work > 1 ? 1 : 0;
    return account.judge(request, now);
  };
  EXPECT(after_count(3000, 1) == Verdict::allow);
  EXPECT(after_count(6000, 1) == Verdict::wait_for_count);
  EXPECT(after_count(6000, 1) == Verdict::refuse);
  EXPECT(after_count(3000, 1) == Verdict::wait_for_count);
  EXPECT(after_count(3000, 1'000'000) == Verdict::allow);
  const Instant later = now + std::chrono::hours(1);
  EXPECT((account.judge(request, later) == Verdict::allow && account.count_is_due(request, later)));
  account.begin_change({95, 1});
  EXPECT(account.judge(request, later) == Verdict::wait_for_count);
}

TEST_CASE("changes that have waited for one count do not use up the room that other nodes see as well") {
  QuotaAccount account;
  const QuotaAccount::Request request{{10, 1}, {kUnlimited, 20}, 3, 0};
  account.begin_count();
  account.end_count({}, Instant());
  EXPECT(account.judge(request, Instant()) == QuotaAccount::Verdict::allow);
  account.begin_change(request.added);
  EXPECT(account.judge(request, Instant()) == QuotaAccount::Verdict::wait_for_count);
}

TEST_CASE("an access control list follows the mode, and invalid ones are refused") {
  auto list_of = [](std::vector<std::uint16_t> tags) {
    ByteVector bytes = {2, 0, 0, 0};
    Encoder encoder(bytes);
    for (const std::uint16_t tag : tags) encoder(tag, std::uint16_t(5), std::uint32_t(1000));
    return PosixAcl::parse(bytes);
  };
  auto acl = list_of({1, 2, 2, 4, 16, 32});
  REQUIRE((acl.ok() && !acl->is_minimal() && list_of({1, 4, 32})->is_minimal()));
  acl->set_permission_bits(04610);
  EXPECT_EQ(acl->permission_bits(), 0610);
  EXPECT_EQ(acl->encode()[4 + 3 * 8 + 2], 5);  // the group's own entry
  const std::vector<std::vector<std::uint16_t>> invalid = {
      {}, {1, 4}, {1, 2, 4, 32}, {4, 1, 32}, {1, 4, 4, 32}, {1, 3, 4, 16, 32}, {1, 4, 32, 64}};
  for (const auto& tags : invalid) EXPECT(list_of(tags).is(Code::invalid_argument));
  EXPECT(!PosixAcl::parse(ByteView()).ok());
}
