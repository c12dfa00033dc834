#include "base/task_group.h"
#include "chunker/manifest_builder.h"
#include "node/model/access/access_changes.h"
#include "node/model/access/access_key.h"
#include "node/model/access/chunk_tokens.h"
#include "node/model/access/rights.h"
#include "node/model/protocol/chunk_read_messages.h"
#include "node/server/access/access_registry.h"
#include "node/server/access/key_monitor.h"
#include "tests/sim/world.h"
#include "tests/support/local_records.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

constexpr Duration kTimeout = seconds(5);

AccessRule rule(const char* text) { return *parse_access_rule(text); }

NodeId node_number(int number) {
  NodeId id;
  id.bytes[0] = static_cast<std::uint8_t>(number);
  return id;
}

struct Cluster {
  sim::World world{1};
  dht::LocalPartitions partitions;
  sim::Machine& machine = world.add_machine();

  using Body = Task<Status> (*)(Env&, AccessRegistry&);
  bool run(Body body) {
    auto with_book = [](Env& env, dht::LocalPartitions* in, Body of) -> Task<Status> {
      dht::LocalRecordsOptions options;
      options.delay_max = milliseconds(5);
      dht::LocalRecords records(env, *in, options);
      AccessRegistry book(env, records);
      co_return co_await of(env, book);
    };
    Status status = world.run(machine, with_book, &partitions, body);
    return status.ok();
  }
};

class ClientKeys final : public ConnectedKeys {
 public:
  ClientKeys(const std::set<std::string>& here, std::set<std::string>& gone) : here_(here), gone_(gone) {}
  std::set<std::string> all() const override { return here_; }
  std::set<std::string> unconfirmed() const override { return {}; }
  void confirm(const std::string& key, std::shared_ptr<const net::AccessRights>) override { confirmed.push_back(key); }
  void close(const std::string& key, const Error&) override { gone_.insert(key); }

  std::vector<std::string> confirmed;

 private:
  const std::set<std::string>& here_;
  std::set<std::string>& gone_;
};

}  // namespace

TEST_CASE("a rule covers its path and everything below, but not names with the same prefix") {
  Rights rights({rule("rw:/photos"), rule("r:/music/old/")});
  EXPECT(rights.allow(Permission::read, "/photos"));
  EXPECT(rights.allow(Permission::write, "/photos/moon.jpg"));
  EXPECT(!rights.allow(Permission::read, "/photos2"));
  EXPECT(!rights.allow(Permission::read, "/"));
  EXPECT(rights.allow(Permission::read, "/music/old"));
  EXPECT(!rights.allow(Permission::write, "/music/old/song"));
  EXPECT(!rights.administer());
  EXPECT(rights.allow_traversal("/"));
  EXPECT(rights.allow_traversal("/music"));
  EXPECT(rights.allow_traversal("/music/old/deep"));
  EXPECT(!rights.allow_traversal("/other"));
  EXPECT(Rights::everything().administer());
  EXPECT(!Rights({}).allow_traversal("/"));
}

TEST_CASE("access rules are parsed, and errors in them are reported") {
  for (const char* text : {"r:/", "rw:/photos", "rwa:/", "w:/drop/box"}) EXPECT_EQ(to_string(rule(text)), text);
  for (const char* wrong : {"", "rw", "x:/", ":/photos", "r:photos", "a:/photos", "rwx:/"})
    EXPECT(parse_access_rule(wrong).is(Code::invalid_argument));
}

TEST_CASE("an access key can be copied as text, and other text is refused") {
  Cluster cluster;
  AccessKeyText key;
  key.cluster = node_number(7);
  key.secret = net::Secret::random(cluster.machine.env().random());
  std::string text = key.to_text();
  auto read = AccessKeyText::parse(" " + text + "\n");
  REQUIRE(read.ok());
  EXPECT(read->cluster == key.cluster);
  EXPECT(read->secret == key.secret);
  std::string changed = text;
  changed[20] = changed[20] == 'a' ? 'b' : 'a';
  for (const std::string& wrong : {changed, std::string("vxjoin1aaaa"), std::string(), text.substr(0, 30)})
    EXPECT(AccessKeyText::parse(wrong).is(Code::invalid_argument));
}

TEST_CASE("a key is valid with its rights until it is revoked") {
  auto body = [](Env&, AccessRegistry& book) -> Task<Status> {
    std::vector<AccessRule> rules = {rule("r:/a"), rule("w:/b")};
    CO_ASSIGN_OR_RETURN(net::Secret secret, co_await book.create_key(rules, "for the camera", kTimeout));
    std::string id = AccessKeyText::id_of(secret);
    CO_ASSIGN_OR_RETURN(net::AccessKey found, co_await book.find_key(id, kTimeout));
    EXPECT(found.secret == secret);
    const auto* rights = dynamic_cast<const Rights*>(found.rights.get());
    EXPECT((rights != nullptr && rights->rules() == rules));
    CO_ASSIGN_OR_RETURN(std::vector<AccessKeyInfo> all, co_await book.keys(kTimeout));
    EXPECT((all.size() == 1 && all[0].id == id && all[0].label == "for the camera"));
    CO_RETURN_IF_ERROR(co_await book.revoke_key(id, kTimeout));
    auto gone = co_await book.find_key(id, kTimeout);
    EXPECT(gone.is(Code::not_found));
    Status again = co_await book.revoke_key(id, kTimeout);
    EXPECT(again.is(Code::not_found));
    auto powerless = co_await book.create_key(std::vector<AccessRule>(), "", kTimeout);
    EXPECT(powerless.is(Code::invalid_argument));
    co_return Status();
  };
  EXPECT(Cluster().run(body));
}

TEST_CASE("the last key that can administer the cluster cannot be revoked, even if all are revoked at the same time") {
  auto body = [](Env& env, AccessRegistry& book) -> Task<Status> {
    auto revoke = [](AccessRegistry& in, std::string id, int& revoked, int& refused) -> Task<void> {
      Status done = co_await in.revoke_key(id, kTimeout);
      revoked += done.ok() ? 1 : 0;
      refused += done.is(Code::precondition_failed) ? 1 : 0;
    };
    std::vector<AccessRule> reads(1, rule("r:/")), administers(1, rule("a:/"));
    CO_ASSIGN_OR_RETURN(net::Secret reader, co_await book.create_key(reads, "", kTimeout));
    CO_ASSIGN_OR_RETURN(net::Secret first, co_await book.create_key(administers, "", kTimeout));
    std::string last = AccessKeyText::id_of(first);
    for (int round = 0; round < 20; ++round) {
      std::vector<std::string> ids(1, last);
      for (int i = 0; i < 3; ++i) {
        CO_ASSIGN_OR_RETURN(net::Secret another, co_await book.create_key(administers, "", kTimeout));
        ids.push_back(AccessKeyText::id_of(another));
      }
      int revoked = 0, refused = 0;
      TaskGroup rivals(env.loop());
      for (const std::string& id : ids) rivals.spawn(revoke(book, id, revoked, refused));
      co_await rivals.join();
      EXPECT_EQ(revoked, 3);
      EXPECT_EQ(refused, 1);
      CO_ASSIGN_OR_RETURN(std::vector<AccessKeyInfo> left, co_await book.keys(kTimeout));
      EXPECT_EQ(left.size(), 2);
      for (const AccessKeyInfo& key : left)
        if (Rights(key.rules).administer()) last = key.id;
    }
    CO_RETURN_IF_ERROR(co_await book.revoke_key(AccessKeyText::id_of(reader), kTimeout));
    co_return Status();
  };
  EXPECT(Cluster().run(body));
}

TEST_CASE("a join token admits a limited number of nodes, and later only those again") {
  auto body = [](Env& env, AccessRegistry& book) -> Task<Status> {
    dht::TokenLimits limits;
    limits.uses = 2;
    net::Secret secret = net::Secret::random(env.random());
    CO_ASSIGN_OR_RETURN(JoinTokenInfo token, co_await book.add_token(secret, limits, kTimeout));
    std::string id = token.id;
    EXPECT_EQ(id, net::JoinToken::id_of(secret));
    for (int number : {1, 1, 2, 1}) {
      Status redeemed = co_await book.redeem(id, node_number(number), kTimeout);
      EXPECT(redeemed.ok());
    }
    Status refused = co_await book.redeem(id, node_number(3), kTimeout);
    EXPECT(refused.is(Code::expired));
    auto remembered = co_await book.find_token(id, kTimeout);
    EXPECT(remembered.ok());
    CO_RETURN_IF_ERROR(co_await book.revoke_token(id, kTimeout));
    auto gone = co_await book.find_token(id, kTimeout);
    EXPECT(gone.is(Code::not_found));
    co_return Status();
  };
  EXPECT(Cluster().run(body));
}

TEST_CASE("a join token expires, but still admits the nodes that used it before") {
  auto body = [](Env& env, AccessRegistry& book) -> Task<Status> {
    dht::TokenLimits limits;
    limits.uses = 5;
    limits.lifetime = std::chrono::minutes(10);
    net::Secret secret = net::Secret::random(env.random());
    CO_ASSIGN_OR_RETURN(JoinTokenInfo token, co_await book.add_token(secret, limits, kTimeout));
    std::string id = token.id;
    EXPECT_EQ(id, net::JoinToken::id_of(secret));
    CO_RETURN_IF_ERROR(co_await book.redeem(id, node_number(1), kTimeout));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, std::chrono::minutes(11)));
    CO_RETURN_IF_ERROR(co_await book.redeem(id, node_number(1), kTimeout));
    Status refused = co_await book.redeem(id, node_number(2), kTimeout);
    EXPECT(refused.is(Code::expired));
    co_return Status();
  };
  EXPECT(Cluster().run(body));
}

TEST_CASE("a spare token admits one node while its maker is a member, and other tokens of machines vanish") {
  auto body = [](Env& env, AccessRegistry& book) -> Task<Status> {
    const NodeId maker = node_number(1);
    CO_ASSIGN_OR_RETURN(net::Secret sibling, co_await book.add_machine_token(maker, seconds(1), kTimeout));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(2)));
    CO_ASSIGN_OR_RETURN(net::Secret spare, co_await book.add_machine_token(maker, std::nullopt, kTimeout));
    const auto removed = co_await book.find_token(net::JoinToken::id_of(sibling), kTimeout);
    EXPECT(removed.is(Code::not_found));
    const std::string id = net::JoinToken::id_of(spare);
    CO_ASSIGN_OR_RETURN(bool kept, co_await book.is_unused_spare(id, maker, kTimeout));
    EXPECT(kept);
    for (int joiner = 2; joiner <= 4; ++joiner) {
      book.set_member_test([joiner](const NodeId&) { return joiner > 2; });
      CO_ASSIGN_OR_RETURN(std::vector<JoinTokenInfo> listed, co_await book.tokens(kTimeout));
      const Status redeemed = co_await book.redeem(id, node_number(joiner), kTimeout);
      EXPECT_EQ(redeemed.ok(), joiner == 3);
      EXPECT_EQ(listed.empty(), joiner != 3);
    }
    co_return Status();
  };
  EXPECT(Cluster().run(body));
}

TEST_CASE("only one of several concurrent attempts gets the last use of a join token") {
  auto body = [](Env& env, AccessRegistry& book) -> Task<Status> {
    auto race = [](AccessRegistry& in, std::string with, NodeId joining, int& let_in) -> Task<void> {
      Status redeemed = co_await in.redeem(with, joining, kTimeout);
      let_in += redeemed.ok() ? 1 : 0;
    };
    for (int round = 0; round < 20; ++round) {
      net::Secret secret = net::Secret::random(env.random());
      CO_ASSIGN_OR_RETURN(JoinTokenInfo token, co_await book.add_token(secret, dht::TokenLimits(), kTimeout));
      std::string id = token.id;
      int let_in = 0;
      TaskGroup rivals(env.loop());
      for (int number = 1; number <= 5; ++number) rivals.spawn(race(book, id, node_number(number), let_in));
      co_await rivals.join();
      EXPECT_EQ(let_in, 1);
    }
    co_return Status();
  };
  EXPECT(Cluster().run(body));
}

TEST_CASE("the path of a rule is normalized like requested paths") {
  EXPECT_EQ(to_string(rule("r://photos")), "r:/photos");
  EXPECT_EQ(to_string(rule("r:/a/./b//")), "r:/a/b");
  EXPECT(!parse_access_rule("r:/a/../b").ok());
}

TEST_CASE("clients of a revoked key are disconnected within a minute, and no others") {
  Cluster cluster;
  EXPECT(cluster.run([](Env& env, AccessRegistry& book) -> Task<Status> {
    std::vector<AccessRule> rules(1, rule("r:/"));
    CO_ASSIGN_OR_RETURN(net::Secret kept, co_await book.create_key(rules, "kept", kTimeout));
    CO_ASSIGN_OR_RETURN(net::Secret revoked, co_await book.create_key(rules, "revoked", kTimeout));
    std::set<std::string> here, gone;
    here.insert(AccessKeyText::id_of(kept));
    here.insert(AccessKeyText::id_of(revoked));
    KnownKeys known;
    ClientKeys clients(here, gone);
    KeyMonitor watch(env, book, known, clients);
    watch.start();
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(60)));
    EXPECT(gone.empty());
    CO_RETURN_IF_ERROR(co_await book.revoke_key(AccessKeyText::id_of(revoked), kTimeout));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(60)));
    EXPECT_EQ(gone.size(), 1);
    EXPECT(gone.contains(AccessKeyText::id_of(revoked)));
    EXPECT(!known.find(AccessKeyText::id_of(revoked)));
    REQUIRE(known.find(AccessKeyText::id_of(kept)));
    EXPECT(known.find(AccessKeyText::id_of(kept))->unconfirmed);
    co_await watch.stop();
    co_return Status();
  }));
}

TEST_CASE("a key whose rules have changed gets its rights before the other connected keys") {
  const Cluster::Body body = [](Env& env, AccessRegistry& book) -> Task<Status> {
    const std::vector<AccessRule> rules(1, rule("rw:/"));
    std::set<std::string> here, gone;
    for (int i = 0; i < 5; ++i) {
      CO_ASSIGN_OR_RETURN(net::Secret secret, co_await book.create_key(rules, "key", kTimeout));
      here.insert(AccessKeyText::id_of(secret));
    }
    KnownKeys known;
    ClientKeys clients(here, gone);
    KeyMonitor monitor(env, book, known, clients);
    EXPECT((co_await monitor.check()).ok());
    const std::string last = *here.rbegin();
    net::KeyChange change;
    change.rules.emplace().push_back("r:/");
    const AccessRegistry::Change reduce = [&](AccessChanges& changes) { return changes.change_key(last, change); };
    const Rights root = Rights::everything();
    EXPECT((co_await book.change(root, reduce, kTimeout)).ok());
    clients.confirmed.clear();
    EXPECT((co_await monitor.check()).ok());
    EXPECT((clients.confirmed.size() == 5 && clients.confirmed.front() == last));
    co_await monitor.stop();
    co_return Status();
  };
  EXPECT(Cluster().run(body));
}

namespace {

net::ChunkToken token_at(const net::ChunkTokens& tokens, std::size_t index) {
  net::ChunkToken token;
  token.level = tokens.level;
  token.expires = tokens.expires;
  token.seal = tokens.chunks.at(index).seal;
  return token;
}

// Holes of different lengths, and as many chunks.
chunker::Manifest manifest_of(std::size_t chunks, std::vector<chunker::ManifestNode>* nodes = nullptr) {
  chunker::ManifestBuilder builder;
  for (std::size_t i = 1; i <= chunks; ++i) {
    chunker::Extent extent;
    extent.chunk = node_number(static_cast<int>(i % 255));
    extent.chunk.bytes[1] = static_cast<std::uint8_t>(1 + i / 255);
    extent.length = 100;
    extent.stored_size = 164;
    builder.add(extent);
    builder.add(chunker::Extent::hole(i));
  }
  chunker::Manifest manifest = builder.finish();
  if (nodes) *nodes = builder.take_nodes();
  return manifest;
}

}  // namespace

TEST_CASE("a token opens one chunk for one access key, until it expires or the secret was replaced twice") {
  Cluster cluster;
  const Clock& clock = cluster.machine.env().clock();
  std::vector<Id> keys(1, ChunkTokenSealer::key_of(as_bytes("secret")));
  const ChunkTokenSealer sealer(clock, [&keys] { return keys; });
  const chunker::Manifest manifest = manifest_of(3);
  const net::ChunkTokens tokens = sealer.issue(manifest, "camera");
  REQUIRE_EQ(tokens.chunks.size(), 3);
  const ChunkId chunk = tokens.chunks[0].chunk;
  const net::ChunkToken token = token_at(tokens, 0);
  EXPECT(sealer.valid(chunk, token, "camera"));
  EXPECT(!sealer.valid(chunk, token, "other"));
  EXPECT(!sealer.valid(tokens.chunks[1].chunk, token, "camera"));
  net::ChunkToken changed = token;
  ++changed.expires;
  EXPECT(!sealer.valid(chunk, changed, "camera"));
  changed = token;
  changed.level = 1;
  EXPECT(!sealer.valid(chunk, changed, "camera"));
  keys.insert(keys.begin(), ChunkTokenSealer::key_of(as_bytes("next")));
  EXPECT(sealer.valid(chunk, token, "camera"));
  keys.pop_back();
  EXPECT(!sealer.valid(chunk, token, "camera"));
  const net::ChunkToken fresh = token_at(sealer.issue(manifest, "camera"), 0);
  cluster.world.run_for(kChunkTokenLife - seconds(1));
  EXPECT(sealer.valid(chunk, fresh, "camera"));
  cluster.world.run_for(seconds(2));
  EXPECT(!sealer.valid(chunk, fresh, "camera"));
  keys.clear();
  EXPECT(sealer.issue(manifest, "camera").chunks.empty());
  EXPECT(!sealer.valid(chunk, fresh, "camera"));
}

TEST_CASE("the token of a manifest node extends to what the node names, and not for longer") {
  Cluster cluster;
  const ChunkTokenSealer sealer(cluster.machine.env().clock(), [] { return std::vector<Id>(1); });
  std::vector<chunker::ManifestNode> nodes;
  const chunker::Manifest manifest = manifest_of(200, &nodes);
  REQUIRE_EQ(manifest.level, 1);
  const net::ChunkTokens tokens = sealer.issue(manifest, "camera");
  REQUIRE_EQ(tokens.chunks.size(), nodes.size());
  cluster.world.run_for(std::chrono::hours(1));
  auto records = chunker::decode_node(nodes[0].bytes, 0);
  REQUIRE(records.ok());
  const net::ChunkTokens below = sealer.extend(token_at(tokens, 0), *records, "camera");
  EXPECT_EQ(below.level, 0);
  EXPECT_EQ(below.expires, tokens.expires);
  REQUIRE(!below.chunks.empty());
  EXPECT(sealer.valid(below.chunks[0].chunk, token_at(below, 0), "camera"));
}
