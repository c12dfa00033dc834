// Garbage collection removes what was left behind, and nothing that is still needed.
#include <algorithm>

#include "tests/unit/node/file_rig.h"

namespace vnetfs::node {

namespace {

std::size_t copies(FileRig& rig) {
  std::size_t count = 0;
  for (const auto& [id, node] : rig.holders.all()) count += node.copies.size();
  return count;
}

std::size_t records_of(FileRig& rig, RecordKind kind) {
  std::size_t count = 0;
  for (dht::PartitionNumber partition : rig.led.led()) {
    auto take = [&](const dht::PackedRecord& record) {
      count += record.key().name[0] == static_cast<std::uint8_t>(kind) ? 1 : 0;
      return true;
    };
    dht::Key first;
    rig.partitions.partition(partition).records().visit(first, take);
  }
  return count;
}

}  // namespace

TEST_CASE("the space of a deleted file is released after the grace period, not before") {
  FileRig rig;
  REQUIRE(rig.store("/f", random_bytes(20'000, 1)).ok());
  REQUIRE(copies(rig) > 0);
  REQUIRE(rig.unlink("/f").ok());
  rig.run_background_jobs();
  rig.look(std::chrono::minutes(50), true);
  EXPECT_GT(copies(rig), 0);
  rig.look(std::chrono::minutes(70), true);
  EXPECT_EQ(copies(rig), 0);
  EXPECT_EQ(rig.look(Duration(0), false).condemned, 0);
  EXPECT_EQ(rig.deep_check().chunks, 0);
}

TEST_CASE("an upload without activity is aborted, an active one is not") {
  FileRig rig;
  auto begin = [](Env&, FileRig* of) -> Task<Result<OpenedUpload>> {
    CO_ASSIGN_OR_RETURN(OpenedUpload opened, co_await of->service.open_upload(of->root, "/f", 0, seconds(1)));
    Buffer bytes = Buffer::copy_of(random_bytes(1000, 1));
    StoredCopies stored;
    stored.chunk = sha256(bytes.view());
    stored.stored_size = 1000;
    for (std::size_t node = 1; node <= 3; ++node) {
      CO_ASSIGN_OR_RETURN(Receipt receipt,
                          co_await of->holders.put(MemoryHolders::id(node), stored.chunk, 0, bytes, seconds(1)));
      std::vector<Receipt> staged(1, receipt);
      CO_ASSIGN_OR_RETURN(std::vector<Receipt> durable,
                          co_await of->holders.sync(MemoryHolders::id(node), staged, seconds(1)));
      stored.receipts.push_back(durable[0]);
    }
    std::vector<StoredCopies> copies(1, stored);
    CO_RETURN_IF_ERROR(co_await of->service.copies().add_copies(opened.upload, copies, seconds(1)));
    co_return opened;
  };
  auto opened = rig.world.run(rig.machine, begin, &rig);
  REQUIRE(opened.ok());
  PartitionScanOptions scan_options;
  scan_options.upload_silence = std::chrono::minutes(10);
  rig.look(std::chrono::minutes(5), true, scan_options);
  EXPECT_EQ(records_of(rig, RecordKind::reference), 1);
  EXPECT_EQ(records_of(rig, RecordKind::upload), 1);
  // Aborted; its references found to be unused; forgotten.
  for (int round = 0; round < 3; ++round) rig.look(std::chrono::minutes(11), true, scan_options);
  EXPECT_EQ(records_of(rig, RecordKind::reference), 0);
  EXPECT_EQ(records_of(rig, RecordKind::upload), 0);
  EXPECT_EQ(copies(rig), 3);
  rig.look(std::chrono::hours(3), true);
  EXPECT_EQ(copies(rig), 0);
  EXPECT_EQ(rig.deep_check().defects, 0);
}

TEST_CASE("an absent holder delays no other, and erases its copy when it returns") {
  FileRig rig;
  REQUIRE(rig.store("/f", random_bytes(4000, 1)).ok());
  ChunkId chunk = *rig.chunks_of("/f").begin();
  NodeId away = rig.record(chunk).holders[0].node;
  REQUIRE(rig.unlink("/f").ok());
  rig.run_background_jobs();
  rig.placement.other_health[away] = HolderState::unavailable;
  rig.look(std::chrono::hours(2), true);
  EXPECT_EQ(rig.holders.copies_of(chunk), 1);
  auto waits = [](const Drop& drop) { return !drop.erased; };
  EXPECT_EQ(std::ranges::count_if(rig.record(chunk).drops, waits), 1);
  // The same bytes are stored again: the pending erasure applies only to the old copy.
  REQUIRE(rig.store("/g", random_bytes(4000, 1)).ok());
  rig.placement.other_health.clear();
  rig.look(Duration(0), true);
  EXPECT(rig.record(chunk).drops.empty());
  EXPECT_EQ(rig.holders.copies_of(chunk), 3);
  EXPECT(*rig.fetch("/g") == random_bytes(4000, 1));
  EXPECT_EQ(rig.deep_check().defects, 0);
}

TEST_CASE("a holder that is lost for good is not waited for") {
  FileRig rig;
  REQUIRE(rig.store("/f", random_bytes(4000, 1)).ok());
  ChunkId chunk = *rig.chunks_of("/f").begin();
  NodeId gone = rig.record(chunk).holders[0].node;
  REQUIRE(rig.unlink("/f").ok());
  rig.run_background_jobs();
  rig.placement.other_health[gone] = HolderState::gone;
  rig.look(std::chrono::hours(2), true);
  EXPECT_EQ(rig.deep_check().chunks, 0);
}

TEST_CASE("bytes that are stored again while their record is being removed are adopted by the new upload") {
  FileRig rig;
  StoredCopies stored;
  stored.chunk.bytes[0] = 9;
  stored.stored_size = 77;
  stored.stored_by.bytes[0] = 5;
  Receipt receipt;
  receipt.chunk = stored.chunk;
  receipt.durable = true;
  receipt.node.bytes[0] = 1;
  receipt.copy = CopyNumber(1, 6);
  stored.receipts.push_back(receipt);
  ChunkRecord stray;
  stray.unreferenced_since = 1;
  EXPECT(begin_orphan_drop(stray, {receipt.node, CopyNumber(1, 5)}));
  auto taken = with_copies(stray, stored, {});
  REQUIRE(taken.ok());
  EXPECT_EQ(taken->stored_size, 77);
  EXPECT_EQ(taken->unreferenced_since, 0);
  EXPECT_EQ(taken->drops.size(), 1);
  stored.receipts[0].copy = CopyNumber(1, 5);
  EXPECT(with_copies(stray, stored, {}).is(Code::too_few_nodes));
}

TEST_CASE("a jump of the wall clock by years ends no grace period") {
  FileRig rig;
  REQUIRE(rig.store("/f", random_bytes(20'000, 1)).ok());
  REQUIRE(rig.unlink("/f").ok());
  rig.run_background_jobs();
  auto open = rig.run([&](Env&) { return rig.service.open_upload(rig.root, "/g", 0, seconds(1)); });
  REQUIRE(open.ok());
  const std::size_t before = copies(rig);
  for (int hours : {24 * 365 * 3, -24 * 365 * 6}) {
    rig.machine.jump_wall_clock(std::chrono::hours(hours));
    for (int round = 0; round < 3; ++round) rig.look(seconds(5), true);
    EXPECT_EQ(copies(rig), before);
    EXPECT(rig.run([&](Env&) { return rig.chunk_records.open_upload_record(open->upload, seconds(1)); }).ok());
  }
  // And it does not extend one either.
  rig.look(std::chrono::minutes(70), true);
  EXPECT_EQ(copies(rig), 0);
}

TEST_CASE("findings above the limit of one scan are processed in the next one, even if the others cannot be resolved") {
  FileRig rig;
  const std::size_t many = 3 * kFindingsMax + 7;
  dht::PartitionNumber partition = 0;
  for (std::size_t i = 0; i < many; ++i) {
    dht::Key key;
    key.partition_key = sha256(as_bytes("one directory"));
    key.name = begin_of(RecordKind::operation);
    for (int shift = 24; shift >= 0; shift -= 8) key.name.push_back(static_cast<std::uint8_t>(i >> shift));
    dht::Batch batch;
    BatchPlan plan;
    plan.write(key, encode_record(OperationRecord()));
    partition = dht::partition_of(key.partition_key, rig.partitions.count());
    REQUIRE(rig.partitions.commit(plan.take()).done);
  }
  rig.look(Duration(0), false);
  std::set<dht::Key> met;
  std::size_t looks = 0;
  // None of the findings is ever resolved.
  for (bool more = true; more && looks < 10; ++looks) {
    auto look = [](Env& env, FileRig* of, dht::PartitionNumber in) -> Task<Result<ScanResult>> {
      PartitionScanOptions scan_options;
      scan_options.now = env.now() + std::chrono::hours(1);
      scan_options.history = &of->ages[in];
      co_return co_await scan_partition(env, of->led, in, of->placement, scan_options, of->looked[in]);
    };
    auto found = rig.world.run(rig.machine, look, &rig, partition);
    REQUIRE(found.ok());
    EXPECT_LE(found->garbage.operations.size(), kFindingsMax);
    for (const VersionedKey& operation : found->garbage.operations) met.insert(operation.key);
    more = met.size() < many;
  }
  EXPECT_EQ(met.size(), many);
  EXPECT_EQ(looks, 4);
}

TEST_CASE("the ids of old operations are forgotten") {
  FileRig rig;
  Change change;
  change.operation = OperationId();
  change.operation->fill(7);
  REQUIRE(
      rig.run([&](Env&) { return rig.service.store_small(rig.root, "/small", ByteVector(10), Attributes(), change); })
          .ok());
  REQUIRE_EQ(records_of(rig, RecordKind::operation), 1);
  rig.look(std::chrono::minutes(10), true);
  EXPECT_EQ(records_of(rig, RecordKind::operation), 1);
  rig.look(std::chrono::minutes(16), true);
  EXPECT_EQ(records_of(rig, RecordKind::operation), 0);
}

TEST_CASE("the number of copies decreases to the highest one that a remaining file requires") {
  FileRig rig;
  REQUIRE(rig.store("/a", random_bytes(4000, 1)).ok());
  ChunkId chunk = *rig.chunks_of("/a").begin();
  auto refer = [](Env&, FileRig* of, ChunkId to) -> Task<Result<UploadKey>> {
    CO_ASSIGN_OR_RETURN(OpenedUpload opened, co_await of->service.open_upload(of->root, "/b", 0, seconds(1)));
    const Protection four{.replicas = 4};
    CO_RETURN_IF_ERROR(co_await of->chunk_records.add_reference(to, opened.upload, four, Id(), seconds(1)));
    co_return opened.upload;
  };
  auto upload = rig.world.run(rig.machine, refer, &rig, chunk);
  REQUIRE(upload.ok());
  EXPECT_EQ(rig.record(chunk).replicas, 4);
  EXPECT_EQ(rig.look(Duration(0), true).under, 1);
  REQUIRE(rig.run([&](Env&) { return rig.chunk_records.abort_upload(*upload, seconds(1)); }).ok());
  for (int round = 0; round < 3; ++round) rig.look(std::chrono::minutes(2), true);
  EXPECT_EQ(rig.record(chunk).replicas, 3);
  EXPECT_EQ(rig.look(Duration(0), true).under, 0);
}

TEST_CASE("an unreferenced chunk can only be used again by storing it again") {
  FileRig rig;
  const ByteVector content = random_bytes(4000, 1);
  REQUIRE(rig.store("/a", content).ok());
  const ChunkId chunk = *rig.chunks_of("/a").begin();
  REQUIRE(rig.unlink("/a").ok());
  rig.run_background_jobs();
  REQUIRE(rig.record(chunk).unreferenced_since != 0);
  auto refer = [](Env&, FileRig* of, ChunkId to) -> Task<Status> {
    CO_ASSIGN_OR_RETURN(OpenedUpload opened, co_await of->service.open_upload(of->root, "/b", 0, seconds(1)));
    co_return co_await of->chunk_records.add_reference(to, opened.upload, Protection(), Id(), seconds(1));
  };
  EXPECT(rig.world.run(rig.machine, refer, &rig, chunk).is(Code::not_found));
  REQUIRE(rig.store("/b", content).ok());
  EXPECT(rig.record(chunk).unreferenced_since == 0);
}

TEST_CASE("a receipt for a copy that was just erased as orphaned is refused") {
  FileRig rig;
  ChunkId chunk;
  chunk.bytes[0] = 9;
  const NodeId node = MemoryHolders::id(1);
  auto drop = [](Env&, FileRig* of, ChunkId id, NodeId holder) -> Task<Status> {
    ChunkRecords::Versioned nothing;
    const Holder orphan{holder, CopyNumber(1, 5)};
    co_return co_await of->chunk_records.drop_orphan(id, nothing, orphan, seconds(1));
  };
  REQUIRE(rig.world.run(rig.machine, drop, &rig, chunk, node).ok());
  rig.look(seconds(1), true);
  StoredCopies stored;
  stored.chunk = chunk;
  Receipt receipt;
  receipt.chunk = chunk;
  receipt.node = node;
  receipt.durable = true;
  receipt.copy = CopyNumber(1, 5);
  stored.receipts.push_back(receipt);
  auto record = [](Env&, FileRig* of, StoredCopies copies) -> Task<Status> {
    Upload scan_options;
    CO_ASSIGN_OR_RETURN(UploadKey upload, co_await of->chunk_records.open_upload(Id(), scan_options, seconds(1)));
    const CopyRequirement one_copy;
    co_return co_await of->chunk_records.add_copies(std::move(copies), upload, one_copy, seconds(1));
  };
  EXPECT(rig.world.run(rig.machine, record, &rig, stored).is(Code::too_few_nodes));
  // A newer copy is not affected.
  stored.receipts[0].copy = CopyNumber(1, 6);
  EXPECT(rig.world.run(rig.machine, record, &rig, stored).ok());
}

TEST_CASE("the traces of an erased orphaned copy are removed after the grace period") {
  FileRig rig;
  ChunkId chunk;
  chunk.bytes[0] = 9;
  auto drop = [](Env&, FileRig* of, ChunkId id) -> Task<Status> {
    ChunkRecords::Versioned nothing;
    const Holder orphan{MemoryHolders::id(1), CopyNumber(1, 5)};
    co_return co_await of->chunk_records.drop_orphan(id, nothing, orphan, seconds(1));
  };
  REQUIRE(rig.world.run(rig.machine, drop, &rig, chunk).ok());
  rig.look(seconds(1), true);
  EXPECT_EQ(rig.deep_check().chunks, 1);
  rig.look(std::chrono::hours(2), true);
  EXPECT_EQ(rig.deep_check().chunks, 0);
}

TEST_CASE("where space is scarce, chunks are erased sooner, but late receipts are rejected for as long as usual") {
  FileRig rig;
  REQUIRE(rig.store("/f", random_bytes(4000, 1)).ok());
  const ChunkId chunk = *rig.chunks_of("/f").begin();
  const Holder holder = rig.record(chunk).holders[0];
  REQUIRE(rig.unlink("/f").ok());
  rig.run_background_jobs();
  FreeSpace free_space(rig.machine.env().clock());
  PartitionScanOptions scan_options;
  scan_options.free_space = &free_space;
  free_space.note(holder.node, 190);
  rig.look(std::chrono::minutes(40), true, scan_options);
  EXPECT_EQ(rig.holders.copies_of(chunk), 3);
  EXPECT_EQ(rig.look(Duration(0), false, scan_options).bytes_condemned, 3 * rig.record(chunk).stored_size);
  free_space.note(holder.node, 40);
  rig.look(seconds(20), true, scan_options);
  EXPECT_EQ(rig.holders.copies_of(chunk), 3);
  rig.look(seconds(40), true, scan_options);
  EXPECT_EQ(rig.holders.copies_of(chunk), 0);
  // A slow client that sent the same chunk before it was erased.
  rig.look(std::chrono::minutes(50), true, scan_options);
  StoredCopies stored;
  stored.chunk = chunk;
  Receipt receipt;
  receipt.chunk = chunk;
  receipt.node = holder.node;
  receipt.durable = true;
  receipt.copy = holder.copy;
  stored.receipts.push_back(receipt);
  auto record = [](Env&, FileRig* of, StoredCopies copies) -> Task<Status> {
    Upload upload;
    CO_ASSIGN_OR_RETURN(UploadKey name, co_await of->chunk_records.open_upload(Id(), upload, seconds(1)));
    const CopyRequirement one_copy;
    co_return co_await of->chunk_records.add_copies(std::move(copies), name, one_copy, seconds(1));
  };
  EXPECT(rig.world.run(rig.machine, record, &rig, stored).is(Code::too_few_nodes));
  rig.look(std::chrono::minutes(70), true, scan_options);
  EXPECT_EQ(rig.deep_check().chunks, 0);
}

TEST_CASE("the grace period shrinks steadily from a fifth of free space on") {
  const Duration hour = std::chrono::hours(1);
  EXPECT(shortened_grace(hour, 200) == hour);
  EXPECT(shortened_grace(hour, 125) == kShortestGrace + (hour - kShortestGrace) / 2);
  EXPECT(shortened_grace(hour, 50) == kShortestGrace);
  EXPECT(shortened_grace(hour, 0) == kShortestGrace);
  EXPECT(shortened_grace(seconds(6), 0) == seconds(6));
}

}  // namespace vnetfs::node
