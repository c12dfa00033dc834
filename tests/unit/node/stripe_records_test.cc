// Records and references of erasure-coded chunks.
#include "node/managers/recovery/shard_finder.h"
#include "tests/unit/node/file_rig.h"

namespace vnetfs::node {

namespace {

StoredCopies stored_stripe(chunker::CodePolicy code, ChunkId chunk = ChunkId()) {
  const chunker::StripeLayout layout{.code = code, .stored_size = kCodedBytesMin};
  StoredCopies stored{.chunk = chunk, .code = code};
  for (int index = 0; index < code.shards(); ++index)
    stored.receipts.push_back({.node = MemoryHolders::id(stored.receipts.size() + 1),
                               .chunk = chunk,
                               .copy = CopyNumber(1, 1),
                               .form = shard_form(layout, index),
                               .layout = layout,
                               .durable = true});
  return stored;
}

void set_root_code(FileRig& rig, chunker::CodePolicy code) {
  AttributeChange change;
  change.policy = FileRig::small_chunks();
  change.policy->chunks.code = code;
  REQUIRE(rig.run([&](Env&) { return rig.names.set(rig.root, "/", FollowSymlinks::yes, change, Change()); }).ok());
}

Result<PolicyProgress> apply_root_policy(FileRig& rig, const std::string& path) {
  return rig.run([&](Env&) { return rig.service.apply_policy(rig.root, path, seconds(5)); });
}

}  // namespace

TEST_CASE("the shards of a chunk belong to the partition of its record") {
  for (const Receipt& shard : stored_stripe({12, 4}, sha256(as_bytes("moon"))).receipts)
    EXPECT_EQ(dht::partition_of(value_id(shard.chunk, shard.form), dht::kPartitionsMax),
              dht::partition_of(shard.chunk, dht::kPartitionsMax));
}

TEST_CASE("a store counts only whole stripes with its code on different disks") {
  const auto record = with_copies(std::nullopt, stored_stripe({4, 2}), {{3, 3}});
  REQUIRE(record.ok());
  EXPECT((record->checked && record->readable() && record->holders.empty() && record->wanted_code().coded()));
  auto refused = [](auto spoil) {
    StoredCopies stored = stored_stripe({4, 2});
    spoil(stored);
    return with_copies(std::nullopt, stored, {}).is(Code::too_few_nodes);
  };
  EXPECT(refused([](StoredCopies& stored) { stored.receipts.pop_back(); }));
  EXPECT(refused([](StoredCopies& stored) { stored.receipts[1].durable = false; }));
  EXPECT(refused([](StoredCopies& stored) { stored.receipts[1].node = stored.receipts[0].node; }));
  EXPECT(refused([](StoredCopies& stored) { stored.receipts[1].form = stored.receipts[0].form; }));
  EXPECT(refused([](StoredCopies& stored) { stored.receipts[0].form = 0; }));
  EXPECT(refused([](StoredCopies& stored) { stored.receipts[1].layout->variant = 1; }));
  EXPECT(refused([](StoredCopies& stored) { stored.code = {}; }));
  EXPECT(with_copies(*record, stored_stripe({2, 1}), {}).is(Code::too_few_nodes));
}

TEST_CASE("a stripe must survive as much as the required copies") {
  auto in_pairs = [](const NodeId& node) {
    net::FailureDomains domains = net::domains_of(node, {});
    domains.machine = (node.bytes[0] + 1u) / 2;
    return domains;
  };
  EXPECT(with_copies(std::nullopt, stored_stripe({4, 2}), {{2, 2}, in_pairs}).ok());
  EXPECT(with_copies(std::nullopt, stored_stripe({5, 1}), {{2, 2}, in_pairs}).is(Code::too_few_nodes));
  EXPECT(with_copies(std::nullopt, stored_stripe({2, 1}), {{3, 1}}).is(Code::too_few_nodes));
}

TEST_CASE("the drop of a shard rejects its late receipt, but not a copy on the same node") {
  const StoredCopies stored = stored_stripe({2, 1});
  ChunkRecord record = *with_copies(std::nullopt, stored, {});
  for (const Receipt& shard : stored.receipts) {
    EXPECT(begin_drop(record, shard.node, shard.form));
    EXPECT(!add_copy(record, shard));
    EXPECT_EQ(record.readable(), shard_index(shard.form) == 0);
  }
  EXPECT(!record.held());
  EXPECT(add_copy(record, {.node = MemoryHolders::id(1), .copy = CopyNumber(1, 1)}));
}

TEST_CASE("a record with an impossible stripe is damaged") {
  auto refused = [](auto spoil) {
    ChunkRecord record = *with_copies(std::nullopt, stored_stripe({2, 1}), {});
    spoil(*record.stripe);
    return decode_record<ChunkRecord>(encode_record(record)).is(Code::damaged);
  };
  EXPECT(!refused([](Stripe&) {}));
  EXPECT(refused([](Stripe& stripe) { stripe.shards.clear(); }));
  EXPECT(refused([](Stripe& stripe) { stripe.layout.code.data = 0; }));
  EXPECT(refused([](Stripe& stripe) { stripe.shards[1] = stripe.shards[0]; }));
  EXPECT(refused([](Stripe& stripe) { stripe.shards[1].shard = shard_form(stripe.layout, 3); }));
}

TEST_CASE("a recovery prefers a stripe that can be read to more shards of another") {
  std::vector<Receipt> shards = stored_stripe({8, 2}).receipts;
  shards.resize(7);
  std::ranges::copy(stored_stripe({2, 1}).receipts, std::back_inserter(shards));
  EXPECT_EQ(best_stripe(shards).size(), 3);
}

TEST_CASE("a shared chunk gets the strongest code when all its files ask for one") {
  FileRig rig;
  const ByteVector content = random_bytes(4096, 1);
  const auto before = rig.store("/a", content);
  const ChunkId chunk = *rig.chunks_of("/a").begin();
  set_root_code(rig, {4, 3});
  REQUIRE(rig.copy("/a", "/b").ok());
  EXPECT((rig.record(chunk).protection() == Protection{4, {}}));
  set_root_code(rig, {2, 1});
  EXPECT_EQ(apply_root_policy(rig, "/a")->chunks, 1);
  EXPECT((rig.record(chunk).protection() == Protection{4, {4, 3}}));
  REQUIRE(apply_root_policy(rig, "/b").ok());
  EXPECT((rig.record(chunk).protection() == Protection{3, {2, 1}}));
  set_root_code(rig, {});
  REQUIRE(apply_root_policy(rig, "/b").ok());
  EXPECT(!rig.record(chunk).code.coded());
  const auto after = rig.run([&](Env&) { return rig.names.stat(rig.root, "/a", FollowSymlinks::no, seconds(1)); });
  EXPECT_EQ(encode_record(*after), encode_record(*before));
  EXPECT(rig.deep_check().sound());
}

TEST_CASE("a limited key is not told how far the conversion of a chunk is") {
  FileRig rig;
  REQUIRE(rig.store("/a", random_bytes(4096, 1)).ok());
  EXPECT_EQ(apply_root_policy(rig, "/a")->converting, 0);
  const Caller writer{.key = "key", .rights = std::make_shared<Rights>(std::vector{*parse_access_rule("w:/")})};
  const auto told = rig.run([&](Env&) { return rig.service.apply_policy(writer, "/a", seconds(5)); });
  REQUIRE(told.ok());
  EXPECT_EQ(told->converting, 1);
}

TEST_CASE("the garbage collector erases the shards of a removed file") {
  FileRig rig;
  REQUIRE(rig.store("/a", random_bytes(4096, 1)).ok());
  const ChunkId chunk = *rig.chunks_of("/a").begin();
  const std::vector<Receipt> shards = stored_stripe({2, 1}, chunk).receipts;
  for (const Receipt& shard : shards)
    rig.holders.node(shard.node.bytes[0]).copies[value_id(chunk, shard.form)].number = shard.copy;
  REQUIRE(rig.run([&](Env&) { return rig.chunk_records.add_holders(shards, seconds(1)); }).ok());
  REQUIRE(rig.unlink("/a").ok());
  rig.run_background_jobs();
  rig.collect_garbage();
  for (const auto& [id, node] : rig.holders.all()) EXPECT(node.copies.empty());
}

}  // namespace vnetfs::node
