#include <set>
#include <sstream>

#include "base/hash.h"
#include "node/managers/ledger/ledger_backlog.h"
#include "node/managers/ledger/ledger_round.h"
#include "node/model/ledger/content_digest.h"
#include "node/model/ledger/outbox.h"
#include "node/model/ledger/signed_checkpoint.h"
#include "node/server/access/access_registry.h"
#include "tests/sim/machine.h"
#include "tests/sim/world.h"
#include "tests/support/local_records.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

constexpr Duration kLedgerTestTimeout = seconds(5);

struct LedgerRig final : LedRecords {
  explicit LedgerRig(Env& environment) : env(environment) {}
  std::vector<dht::PartitionNumber> led() const override { return {0, 1}; }
  const dht::Partition* state(dht::PartitionNumber number) const override { return &partitions.partition(number); }
  std::vector<Newest> held() const override { return {}; }

  void add(std::size_t bin, std::vector<LedgerEvent> events) {
    dht::Batch batch;
    add_events(env, batch, bins[bin], std::move(events));
    EXPECT_LT(encode(batch).size(), 256 * kKiB);
    partitions.commit(std::move(batch));
  }
  Task<void> drain() {
    for (std::vector<Id> left = bins; !left.empty();) {
      LedgerRound round(env, records);
      const Status done = co_await round.run(left);
      if (!done.ok()) left = bins;
    }
  }
  Task<Result<std::vector<std::string>>> paths(std::string tenant) {
    CO_ASSIGN_OR_RETURN(const auto head,
                        co_await read_stored<LedgerHead>(records, LedgerHead::key(tenant), kLedgerTestTimeout));
    std::vector<std::string> all;
    for (net::ReadLedgerRequest range{0, head.value.tree.size}; range.first < range.end; range.first = all.size()) {
      CO_ASSIGN_OR_RETURN(const auto page, co_await read_entries(records, head.value, range, kLedgerTestTimeout));
      for (const std::string& entry : page.entries) all.push_back(LedgerEvent::parse(entry)->path);
    }
    co_return all;
  }

  Env& env;
  mutable dht::LocalPartitions partitions{2};
  dht::LocalRecords records{env, partitions};
  const std::vector<Id> bins = trash_bins(2);
};

void run_with_ledger(Task<Status> (*body)(Env&)) {
  sim::World world(7);
  const Status done = world.run(world.add_machine(), body);
  EXPECT_EQ(done.ok() ? "" : done.error().to_string(), "");
}

Task<Status> append_with_faults(Env& env) {
  constexpr std::size_t kEvents = 70'000;
  LedgerRig rig(env);
  dht::LocalRecordsOptions faults;
  faults.delay_max = milliseconds(5);
  faults.unknown_done = faults.unknown_not_done = 0.15;
  rig.records.set_options(faults);
  for (std::size_t number = 0; number < kEvents;) {
    TaskGroup rivals(env.loop());
    for (std::size_t bin = 0; bin < 2; ++bin) {
      std::vector<LedgerEvent> events(1000);
      for (LedgerEvent& event : events) event.path = std::to_string(number++);
      rig.add(bin, std::move(events));
      rivals.spawn(rig.drain());
    }
    co_await rivals.join();
  }
  CO_ASSIGN_OR_RETURN(const auto paths, co_await rig.paths(""));
  EXPECT_EQ(paths.size(), kEvents);
  EXPECT_EQ(std::set<std::string>(paths.begin(), paths.end()).size(), kEvents);
  co_return Status();
}

Task<Status> append_for_tenants(Env& env) {
  LedgerRig rig(env);
  const std::string longest(kPathMax, '%');
  rig.add(0, {{.path = "former", .tenant = "acme"}});
  rig.add(0, {{.action = std::string(kTenantCreated), .tenant = "acme"}, {.path = "foreign", .tenant = "other"}});
  rig.add(0, std::vector<LedgerEvent>(128, {.path = longest, .from = longest, .tenant = "acme"}));
  co_await rig.drain();
  std::vector<std::string> expected(129, longest);
  expected.front().clear();
  CO_ASSIGN_OR_RETURN(const auto paths, co_await rig.paths("acme"));
  EXPECT((paths == expected));
  co_return Status();
}

Task<Status> append_precautions(Env& env) {
  LedgerRig rig(env);
  auto event = [](const char* path, const char* tenant, EventReason reason) {
    return LedgerEvent{.path = path, .tenant = tenant, .reason = reason};
  };
  rig.add(0, {event("other", "rival", EventReason::audit), event("early", "acme", EventReason::precaution),
              event("audited", "acme", EventReason::audit)});
  co_await rig.drain();
  rig.add(1, {event("late", "acme", EventReason::precaution)});
  co_await rig.drain();
  CO_ASSIGN_OR_RETURN(const auto own, co_await rig.paths("acme"));
  EXPECT((own == std::vector<std::string>{"audited", "late"}));
  CO_ASSIGN_OR_RETURN(const auto all, co_await rig.paths(""));
  EXPECT_EQ(all.size(), 4u);
  co_return Status();
}

Task<Status> record_machine_credentials(Env& env) {
  LedgerRig rig(env);
  AccessRegistry registry(env, rig.records);
  for (int i = 0; i < 2; ++i)
    CO_RETURN_IF_ERROR(co_await registry.create_machine_key(NodeId(), "machine", kLedgerTestTimeout));
  CO_RETURN_IF_ERROR(co_await registry.add_machine_token(NodeId(), std::nullopt, kLedgerTestTimeout));
  TreeOptions options;
  options.trash.partitions = [] { return 2u; };
  Tree tree(env, rig.records, options);
  LedgerBacklog backlog(rig, tree, kMiB);
  CO_ASSIGN_OR_RETURN(net::ListOutboxesResponse found, co_await backlog.survey());
  LedgerRound round(env, rig.records);
  CO_RETURN_IF_ERROR(co_await round.run(found.outboxes));
  // The second key revokes the first.
  EXPECT_EQ(round.appended(), 4u);
  co_await tree.stop();
  co_return Status();
}

Task<Status> fill_backlog(Env& env) {
  LedgerRig rig(env);
  TreeOptions options;
  options.trash.partitions = [] { return 2u; };
  Tree tree(env, rig.records, options);
  const Attributes usual;
  const FilePolicy policy;
  CO_RETURN_IF_ERROR(co_await tree.create_root(usual, policy, kLedgerTestTimeout));
  AttributeChange audited;
  audited.settings = SettingsChange::of({.audit = true});
  const ChangeTarget root = ChangeTarget::of_member(kRootDirectory);
  CO_RETURN_IF_ERROR(co_await tree.set(root, audited, Change()));
  const ChangeTarget link = ChangeTarget::of_member(kRootDirectory, "link");
  CO_RETURN_IF_ERROR(co_await tree.symlink(link, "x", usual, Change()));
  rig.add(0, {LedgerEvent()});
  rig.add(1, {LedgerEvent()});
  LedgerBacklog backlog(rig, tree, 1);
  CO_RETURN_IF_ERROR(co_await backlog.survey());
  CO_RETURN_IF_ERROR(co_await backlog.limit());
  CO_RETURN_IF_ERROR(co_await tree.unlink(link, Change()));
  const auto refused = co_await tree.symlink(link, "x", usual, Change());
  EXPECT(refused.is(Code::busy));
  AccessRegistry keys(env, rig.records);
  const std::vector<AccessRule> rules{{"/", 1}};
  CO_ASSIGN_OR_RETURN(const net::Secret key, co_await keys.create_key(rules, "", kLedgerTestTimeout));
  CO_RETURN_IF_ERROR(co_await keys.revoke_key(AccessKeyText::id_of(key), kLedgerTestTimeout));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(40)));
  CO_ASSIGN_OR_RETURN(net::ListOutboxesResponse found, co_await backlog.survey());
  EXPECT_EQ(backlog.report().partitions_full, 2u);
  EXPECT_GE(backlog.report().stalled_s, 40u);
  LedgerRound round(env, rig.records);
  CO_RETURN_IF_ERROR(co_await round.run(found.outboxes));
  EXPECT_EQ(round.appended(), 7u);
  CO_RETURN_IF_ERROR(co_await backlog.survey());
  CO_RETURN_IF_ERROR(co_await backlog.limit());
  CO_RETURN_IF_ERROR(co_await tree.symlink(link, "x", usual, Change()));
  co_await tree.stop();
  co_return Status();
}

Task<Status> damage_checkpoint(Env& env) {
  const std::string text = SignedCheckpoint::sign(net::Identity::generate(env.random()), MerkleTree()).text;
  CO_RETURN_IF_ERROR(SignedCheckpoint::parse(text + "— witness AAAAAAAA\n"));
  for (std::size_t bit = 0; bit < 8 * text.size(); ++bit) {
    std::string changed = text;
    changed[bit / 8] ^= static_cast<char>(1 << bit % 8);
    EXPECT(!SignedCheckpoint::parse(changed).ok());
  }
  co_return Status();
}

}  // namespace

TEST_CASE("the ledger gets each event once from rounds that compete and fail") { run_with_ledger(append_with_faults); }
TEST_CASE("the ledger of a tenant has only its own events, also with the longest paths") {
  run_with_ledger(append_for_tenants);
}
TEST_CASE("the ledger of a tenant gets precautions only after an audit of its own") {
  run_with_ledger(append_precautions);
}
TEST_CASE("the ledger records the keys and tokens of machines") { run_with_ledger(record_machine_credentials); }
TEST_CASE("a full backlog of the ledger delays changes, but neither removals nor revocations") {
  run_with_ledger(fill_backlog);
}
TEST_CASE("a checkpoint of the ledger is refused if any bit is changed") { run_with_ledger(damage_checkpoint); }

TEST_CASE("a proof of the ledger holds for its entry and its index only") {
  auto leaf = [](std::uint64_t index) { return leaf_hash(std::to_string(index)); };
  std::vector<MerkleTree> trees(1);
  for (std::uint64_t size = 1; size <= 20; ++size) {
    trees.emplace_back(MerkleTree(trees.back())).append(leaf(size - 1));
    for (std::uint64_t index = 0; index < size; ++index) {
      MerkleProver prover = MerkleProver::inclusion(trees[index], size);
      for (std::uint64_t later = index; later < size; ++later) prover.add(leaf(later));
      EXPECT(proves_inclusion(prover.proof(), leaf(index), index, size, trees[size].root()));
      EXPECT(!proves_inclusion(prover.proof(), leaf(index + 1), index, size, trees[size].root()));
      EXPECT(!proves_inclusion(prover.proof(), leaf(index), index + 1, size, trees[size].root()));
    }
  }
}

TEST_CASE("the ledger recognizes a file by the ids of its chunks, also by those of a backup of format 1") {
  const std::string large(700'000, 'a'), small(100, 'b'), file = large + std::string(5, '\0') + small;
  for (auto id_of : {content_hash, sha256}) {
    Sha256 ids;
    for (Id id : {id_of(as_bytes(large)), Id(), id_of(as_bytes(small))}) {
      std::ranges::fill(std::span(id.bytes).subspan(20, 8), 0);
      ids.update(id.bytes);
    }
    const std::string digest = content_digest(file.size(), ids.finish().bytes) + ":700000,z5,100";
    std::istringstream intact(file);
    EXPECT(has_content(intact, file.size(), digest));
    for (std::size_t at : {std::size_t(0), large.size() - 1, large.size(), file.size() - 1}) {
      std::istringstream changed(std::string(file).replace(at, 1, "x"));
      EXPECT(!has_content(changed, file.size(), digest));
    }
  }
}
