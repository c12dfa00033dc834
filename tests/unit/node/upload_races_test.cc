// The races that uploads, receipts and copy numbers resolve.
#include <algorithm>

#include "chunker/pack.h"
#include "node/model/access/rights.h"
#include "tests/unit/node/file_rig.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

struct OpenUpload {
  OpenedUpload upload;
  std::unique_ptr<UploadRun> run;
  CommitRequest order;
};

Task<Status> send_as(FileRig* rig, MetadataClient* files, OpenUpload* begun, ByteView content) {
  CO_ASSIGN_OR_RETURN(begun->upload, co_await files->open_upload("/f", 0, seconds(1)));
  StoreOptions options;
  UploadRun run(rig->machine.env(), *files, rig->holders, begun->upload, options);
  chunker::ManifestBuilder builder;
  MemorySource source(content);
  ByteVector none;
  Status sent = co_await run.add_stream(std::move(none), 0, source, 0, nullptr, &builder);
  begun->order.manifest = builder.finish();
  if (sent.ok()) sent = co_await run.add_nodes(builder.take_nodes());
  if (sent.ok()) sent = co_await run.finish();
  co_await run.stop();
  begun->order.upload = begun->upload.upload;
  co_return sent;
}

Task<Status> send_all(FileRig* rig, OpenUpload* begun, ByteView content) {
  return send_as(rig, &rig->files, begun, content);
}

Result<Inode> commit(FileRig& rig, OpenUpload& begun, const std::string& path = "/f") {
  return rig.run([&](Env&) { return rig.files.commit(path, begun.order, Change()); });
}

}  // namespace

TEST_CASE("the retry of a commit through a symbolic link finds that it was executed") {
  FileRig rig;
  Namespace& names = rig.service.names();
  REQUIRE(rig.run([&](Env&) { return names.mkdir(Caller::root(), "/d", Attributes(), Change()); }).ok());
  REQUIRE(rig.run([&](Env&) { return names.symlink(Caller::root(), "/f", "/d/link", Attributes(), Change()); }).ok());
  const ByteVector content = random_bytes(20'000, 1);
  OpenUpload begun;
  REQUIRE(rig.run([&](Env&) { return send_all(&rig, &begun, content); }).ok());
  Change change;
  change.operation.emplace().fill(7);
  for (const bool is_retry : {false, true}) {
    change.is_retry = is_retry;
    EXPECT(rig.run([&](Env&) { return rig.files.commit("/d/link", begun.order, change); }).ok());
  }
}

TEST_CASE("an upload waits while its chunks cannot be recorded") {
  struct SlowRecords : TenantSpace {
    explicit SlowRecords(Env& its_env) : env(its_env) {}
    Task<Result<Reservation>> reserve(TenantTag, std::uint64_t, SpaceUse) override {
      CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(10)));
      co_return Reservation();
    }
    Env& env;
  };
  auto body = [](Env& env, FileRig* of) -> Task<Result<std::uint64_t>> {
    CO_ASSIGN_OR_RETURN(OpenedUpload opened, co_await of->files.open_upload("/f", 3, seconds(1)));
    SlowRecords slow(env);
    TenantSpace* const usual = std::exchange(of->chunk_records.tenant_space, &slow);
    UploadRun run(env, of->files, of->holders, opened, StoreOptions());
    std::uint64_t added = 0;
    for (const Instant end = env.now() + seconds(5); env.now() < end; ++added) {
      auto chunk = chunker::pack(chunker::ChunkBuffer::copy_of(random_bytes(100, added)), chunker::PackOptions());
      chunk.memory = 4 * kMiB + 100;
      Status done = co_await run.add(std::move(chunk));
      if (done.ok()) done = co_await sleep_for(env, milliseconds(10));
      EXPECT(done.ok());
    }
    co_await run.stop();
    of->chunk_records.tenant_space = usual;
    co_return added;
  };
  FileRig rig(3);
  EXPECT_LT(rig.world.run(rig.machine, body, &rig).value(), 120u);
}

TEST_CASE("a store that is slower than the garbage collector fails, leaves nothing behind, and can be repeated") {
  FileRig rig;
  ByteVector content = random_bytes(20'000, 1);
  OpenUpload begun;
  REQUIRE(rig.run([&](Env&) { return send_all(&rig, &begun, content); }).ok());
  rig.collect_garbage();
  auto late = commit(rig, begun);
  CAPTURE(late.ok());
  EXPECT(late.is(Code::expired));
  EXPECT(rig.fetch("/f").is(Code::not_found));
  EXPECT_EQ(rig.deep_check().chunks, 0);
  REQUIRE(rig.store("/f", content).ok());
  rig.collect_garbage();
  EXPECT(*rig.fetch("/f") == content);
  EXPECT_EQ(rig.deep_check().defects, 0);
}

TEST_CASE("a receipt authenticated with a newer secret is accepted as soon as this node knows that secret") {
  for (bool ever : {true, false}) {
    FileRig rig;
    auto opened = rig.run([&](Env&) { return rig.service.open_upload(rig.root, "/f", 0, seconds(1)); });
    REQUIRE(opened.ok());
    const Id newer = ReceiptSealer::key_of(as_bytes("the next secret"));
    const ReceiptSealer ahead([newer] { return std::vector<Id>(1, newer); });
    StoredCopies stored;
    stored.chunk.bytes[0] = 7;
    stored.stored_size = 1000;
    for (std::size_t node = 1; node <= 3; ++node) {
      Receipt& receipt = stored.receipts.emplace_back();
      receipt.node = MemoryHolders::id(node);
      receipt.chunk = stored.chunk;
      receipt.copy = CopyNumber(1, 1);
      receipt.length = 1000;
      receipt.durable = true;
      ahead.seal(receipt);
    }
    if (ever) rig.world.after(milliseconds(700), [&rig, newer] { rig.seal_keys.push_back(newer); });
    std::vector<StoredCopies> copies(1, stored);
    auto added = rig.run([&](Env&) { return rig.service.copies().add_copies(opened->upload, copies, seconds(5)); });
    EXPECT_EQ(added.ok(), ever);
    if (!ever) EXPECT(added.is(Code::busy));
  }
}

TEST_CASE("garbage collection at any moment between upload and commit: either it or the commit succeeds") {
  for (int steps = 0; steps < 6; ++steps) {
    FileRig rig;
    ByteVector content = random_bytes(9000, 1);
    OpenUpload begun;
    REQUIRE(rig.run([&](Env&) { return send_all(&rig, &begun, content); }).ok());
    if (steps > 0) {
      // The state that a scan has read, of this record or of an older one.
      const UploadKey name = begun.upload.upload;
      auto record = rig.run([&](Env&) {
        return rig.records.get(key_of(name.partition_key, RecordKind::upload, name.id.bytes), seconds(1));
      });
      REQUIRE(record.ok());
      REQUIRE(record->has_value());
      const dht::Version seen = (*record)->version - (steps % 2 == 0 ? 1 : 0);
      auto resolved =
          rig.run([&](Env&) { return rig.chunk_records.resolve_upload(name, seen, false, rig.reader, seconds(1)); });
      REQUIRE(resolved.ok());
    }
    auto committed = commit(rig, begun);
    EXPECT_EQ(committed.ok(), steps % 2 == 0);
    rig.collect_garbage();
    if (committed.ok()) {
      EXPECT(*rig.fetch("/f") == content);
    } else {
      EXPECT(rig.fetch("/f").is(Code::not_found));
    }
    EXPECT_EQ(rig.deep_check().pending_cleanups, 0);
  }
}

TEST_CASE("a rename between commit and confirmation loses no reference") {
  FileRig rig;
  ByteVector content = random_bytes(20'000, 1);
  OpenUpload begun;
  REQUIRE(rig.run([&](Env&) { return send_all(&rig, &begun, content); }).ok());
  // The service dies before it confirms the references.
  auto stop = [](Env&, FileService* service) -> Task<Status> {
    co_await service->stop();
    co_return Status();
  };
  REQUIRE(rig.world.run(rig.machine, stop, &rig.service).ok());
  REQUIRE(commit(rig, begun).ok());
  REQUIRE(rig.run([&](Env&) { return rig.names.mkdir(rig.root, "/d", Attributes(), Change()); }).ok());
  REQUIRE(rig.rename("/f", "/d/g").ok());
  rig.collect_garbage();
  EXPECT(*rig.fetch("/d/g") == content);
  ConsistencyReport report = rig.deep_check();
  EXPECT_EQ(report.pending_cleanups, 0);
  EXPECT_EQ(report.chunks, rig.chunks_of("/d/g").size());
}

namespace {

// Processes the releases of an edit, and removes chunks without references at once.
Task<Status> release_now(FileRig* rig, Id partition_key, std::set<ChunkId> chunks) {
  const Duration timeout = seconds(1);
  ChunkRecords& records = rig->chunk_records;
  CO_ASSIGN_OR_RETURN(std::vector<dht::Key> releases, co_await records.releases(partition_key, 10, timeout));
  for (const dht::Key& release : releases)
    CO_RETURN_IF_ERROR(co_await records.process_release(release, rig->reader, timeout));
  ChunkRecords::Erase erase = [rig](NodeId node, ChunkId chunk, CopyNumber up_to) {
    return rig->holders.erase(node, chunk, up_to);
  };
  for (const ChunkId& chunk : chunks) {
    CO_ASSIGN_OR_RETURN(std::optional<ChunkRecord> record, co_await records.get(chunk, timeout));
    DropProgress progress = record ? DropProgress::more : DropProgress::gone;
    while (progress == DropProgress::more) {
      CO_ASSIGN_OR_RETURN(progress, co_await records.drop_step(chunk, record->unreferenced_since, erase, timeout));
    }
  }
  co_return Status();
}

std::set<ChunkId> manifest_nodes(FileRig& rig, const Inode& inode) {
  auto nodes = rig.run([&](Env&) { return nodes_of(rig.reader, *inode.manifest); });
  REQUIRE(nodes.ok());
  return *nodes;
}

}  // namespace

TEST_CASE("an upload that stays unconfirmed for days keeps its chunks, even if a part of its manifest is gone") {
  FileRig rig;
  ByteVector content = random_bytes(200 * 4096, 1);
  OpenUpload begun;
  REQUIRE(rig.run([&](Env&) { return send_all(&rig, &begun, content); }).ok());
  // The service dies before it confirms the references.
  auto stop = [](Env&, FileService* service) -> Task<Status> {
    co_await service->stop();
    co_return Status();
  };
  REQUIRE(rig.world.run(rig.machine, stop, &rig.service).ok());
  auto stored = commit(rig, begun);
  REQUIRE(stored.ok());
  // A change replaces a manifest node. Most chunks below it stay in use.
  const ByteVector changed = random_bytes(70'000, 2);
  auto edited = rig.write("/f", 0, changed);
  REQUIRE(edited.ok());
  std::copy(changed.begin(), changed.end(), content.begin());
  std::set<ChunkId> gone = manifest_nodes(rig, *stored);
  for (const ChunkId& node : manifest_nodes(rig, *edited)) gone.erase(node);
  REQUIRE(!gone.empty());
  const Id partition_key = begun.upload.upload.partition_key;
  REQUIRE(rig.run([&](Env&) { return release_now(&rig, partition_key, gone); }).ok());
  for (const ChunkId& node : gone) EXPECT_EQ(rig.holders.copies_of(node), 0);
  rig.collect_garbage();
  auto read = rig.fetch("/f");
  REQUIRE(read.ok());
  EXPECT(*read == content);
  EXPECT_EQ(rig.deep_check().defects, 0);
}

TEST_CASE("a file can only be committed with chunks that were stored with it, unless its writer may read everything") {
  FileRig rig;
  const ByteVector content = random_bytes(100 * 4096, 1);
  auto hidden = rig.store("/hidden", content);
  REQUIRE(hidden.ok());
  REQUIRE(hidden->manifest->level > 0);
  auto commit_as = [&rig](const char* rule, const chunker::Manifest& manifest, bool stores) {
    Caller caller;
    caller.key = "limited";
    caller.rights = std::make_shared<const Rights>(std::vector<AccessRule>(1, *parse_access_rule(rule)));
    OpenUpload begun;
    const ByteVector own = random_bytes(90 * 4096, 2);
    LocalMetadataClient client(rig.service, caller);
    REQUIRE(rig.run([&](Env&) { return send_as(&rig, &client, &begun, own); }).ok());
    if (!stores) begun.order.manifest = manifest;
    return rig.run([&](Env&) { return rig.service.commit(caller, "/f", begun.order, Change()); });
  };
  EXPECT(commit_as("rw:/f", *hidden->manifest, false).is(Code::permission_denied));
  // The same for one of its nodes, or an unknown one.
  chunker::Manifest part = *hidden->manifest;
  part.records.resize(1);
  part.size = chunker::record_length(part.level, part.records.front());
  part.update_etag();
  EXPECT(commit_as("w:/f", part, false).is(Code::permission_denied));
  chunker::NodeReference unknown = *chunker::decode_reference(part.records.front());
  unknown.node.bytes[0] ^= 1;
  part.records.front() = chunker::encode_reference(unknown);
  part.update_etag();
  EXPECT(commit_as("w:/f", part, false).is(Code::permission_denied));
  EXPECT(rig.fetch("/f").is(Code::not_found));
  EXPECT(commit_as("w:/f", part, true).ok());
  EXPECT(commit_as("rw:/", *hidden->manifest, false).ok());
}

TEST_CASE("the space of a file that is removed between commit and confirmation is released") {
  FileRig rig;
  OpenUpload begun;
  ByteVector content = random_bytes(20'000, 1);
  REQUIRE(rig.run([&](Env&) { return send_all(&rig, &begun, content); }).ok());
  auto stop = [](Env&, FileService* service) -> Task<Status> {
    co_await service->stop();
    co_return Status();
  };
  REQUIRE(rig.world.run(rig.machine, stop, &rig.service).ok());
  REQUIRE(commit(rig, begun).ok());
  REQUIRE(rig.unlink("/f").ok());
  rig.collect_garbage();
  EXPECT_EQ(rig.deep_check().chunks, 0);
}

TEST_CASE("a copy is not considered durable if its holder restarted between staging and sync") {
  FileRig rig(3);
  rig.holders.before_sync = [&] {
    rig.holders.restart(1);
    rig.holders.restart(2);
  };
  ByteVector content = random_bytes(20'000, 1);
  REQUIRE(rig.store("/f", content).ok());
  // All nodes lose power: only durable data is left.
  for (std::size_t node = 1; node <= 3; ++node) rig.holders.restart(node);
  for (const ChunkId& chunk : rig.chunks_of("/f")) {
    ChunkRecord record = rig.record(chunk);
    EXPECT_GE(record.holders.size(), 2);
    for (const Holder& holder : record.holders)
      for (std::size_t node = 1; node <= 3; ++node)
        if (holder.node == MemoryHolders::id(node)) EXPECT(rig.holders.node(node).copies.contains(chunk));
  }
  EXPECT(*rig.fetch("/f") == content);
}

TEST_CASE("a delayed erasure does not affect a newer copy of the same bytes") {
  FileRig rig;
  ByteVector content = random_bytes(4000, 1);
  REQUIRE(rig.store("/f", content).ok());
  ChunkId chunk = *rig.chunks_of("/f").begin();
  REQUIRE(rig.unlink("/f").ok());
  rig.run_background_jobs();
  std::vector<std::pair<NodeId, CopyNumber>> late;
  // The erasures are recorded and sent, but delayed by the network.
  FileTime condemned = rig.record(chunk).unreferenced_since;
  ChunkRecords::Erase lost = [&late](NodeId node, ChunkId, CopyNumber up_to) -> Task<Status> {
    late.emplace_back(node, up_to);
    return []() -> Task<Status> { co_return Code::timed_out; }();
  };
  REQUIRE(rig.run([&](Env&) { return rig.chunk_records.drop_step(chunk, condemned, lost, seconds(1)); }).ok());
  EXPECT(rig.run([&](Env&) { return rig.chunk_records.drop_step(chunk, condemned, lost, seconds(1)); })
             .is(Code::timed_out));
  REQUIRE_EQ(late.size(), 3);
  REQUIRE(rig.store("/g", content).ok());
  for (const auto& [node, up_to] : late)
    REQUIRE(rig.run([&](Env&) { return rig.holders.erase(node, chunk, up_to); }).ok());
  EXPECT_EQ(rig.holders.copies_of(chunk), 3);
  rig.collect_garbage();
  EXPECT_EQ(rig.holders.copies_of(chunk), 3);
  EXPECT(*rig.fetch("/g") == content);
  EXPECT_EQ(rig.deep_check().defects, 0);
}

TEST_CASE("a receipt for a copy that may be erased is refused") {
  StoredCopies stored;
  stored.chunk.bytes[0] = 9;
  Receipt receipt;
  receipt.chunk = stored.chunk;
  receipt.durable = true;
  receipt.node.bytes[0] = 1;
  receipt.copy = CopyNumber(1, 5);
  stored.receipts.push_back(receipt);
  auto record = with_copies(std::nullopt, stored, {});
  REQUIRE(record.ok());
  REQUIRE(begin_drop(*record, receipt.node));
  EXPECT(with_copies(*record, stored, {}).is(Code::too_few_nodes));
  stored.receipts[0].copy = CopyNumber(1, 6);
  auto again = with_copies(*record, stored, {});
  REQUIRE(again.ok());
  EXPECT_EQ(again->drops.size(), 1);
  EXPECT(!end_drop(*again, {receipt.node, CopyNumber(1, 4)}));
  EXPECT(end_drop(*again, {receipt.node, CopyNumber(1, 5)}));
  EXPECT_EQ(again->holders.size(), 1);
}

TEST_CASE("two stores of the same bytes and one removal leave the other file complete") {
  FileRig rig;
  ByteVector content = random_bytes(12'000, 1);
  OpenUpload second;
  REQUIRE(rig.store("/a", content).ok());
  REQUIRE(rig.run([&](Env&) { return send_all(&rig, &second, content); }).ok());
  REQUIRE(rig.unlink("/a").ok());
  rig.run_background_jobs();
  REQUIRE(commit(rig, second).ok());
  rig.run_background_jobs();
  rig.collect_garbage();
  EXPECT(*rig.fetch("/f") == content);
  EXPECT_EQ(rig.deep_check().pending_cleanups, 0);
}

TEST_CASE("copies that were never compared with the id are not shared with another access key") {
  StoredCopies stored;
  stored.stored_by.bytes[0] = 1;
  Receipt receipt;
  receipt.durable = true;
  receipt.node.bytes[0] = 1;
  receipt.copy = CopyNumber(1, 5);
  stored.receipts.push_back(receipt);
  auto record = with_copies(std::nullopt, stored, {});
  REQUIRE(record.ok());
  EXPECT(!record->checked);
  EXPECT(with_copies(*record, stored, {}).ok());
  stored.stored_by.bytes[0] = 2;
  EXPECT(with_copies(*record, stored, {}).is(Code::permission_denied));
  record->checked = true;
  EXPECT(with_copies(*record, stored, {}).is(Code::permission_denied));
  stored.receipts[0].checked = true;
  EXPECT(with_copies(*record, stored, {}).ok());
  auto anew = with_copies(std::nullopt, stored, {});
  REQUIRE(anew.ok());
  EXPECT(anew->checked);
}

namespace {

// Stores one chunk with another access key, with copies on these nodes; those on the last ones have wrong bytes.
Status plant(FileRig& rig, const chunker::StoredChunk& chunk, std::size_t true_ones, std::size_t false_ones,
             StoredCopies* also = nullptr) {
  auto body = [](Env&, FileRig* of, const chunker::StoredChunk* of_chunk, std::size_t sound, std::size_t planted,
                 StoredCopies* out) -> Task<Status> {
    StoredCopies stored;
    stored.chunk = of_chunk->id;
    stored.stored_by.bytes[0] = 77;
    const chunker::StoredChunk wrong =
        chunker::pack(chunker::ChunkBuffer::copy_of(random_bytes(4096, 99)), chunker::PackOptions());
    for (std::size_t number = 1; number <= sound + planted; ++number) {
      NodeId node = MemoryHolders::id(number);
      Buffer bytes = number <= sound ? of_chunk->stored : wrong.stored;
      CO_ASSIGN_OR_RETURN(Receipt staged, co_await of->holders.put(node, stored.chunk, 0, bytes, seconds(1)));
      std::vector<Receipt> one(1, std::move(staged));
      CO_ASSIGN_OR_RETURN(std::vector<Receipt> durable, co_await of->holders.sync(node, one, seconds(1)));
      stored.receipts.push_back(durable.at(0));
    }
    Upload terms;
    terms.stored_by = stored.stored_by;
    CO_ASSIGN_OR_RETURN(UploadKey upload, co_await of->chunk_records.open_upload(Id(), terms, seconds(1)));
    stored.stored_size = stored.receipts[0].length;
    if (out) *out = stored;
    const CopyRequirement one_copy;
    co_return co_await of->chunk_records.add_copies(std::move(stored), upload, one_copy, seconds(1));
  };
  return rig.world.run(rig.machine, body, &rig, &chunk, true_ones, false_ones, also);
}

std::size_t sound_copies(FileRig& rig, const ChunkId& chunk) {
  std::size_t sound = 0;
  for (const Holder& holder : rig.record(chunk).holders) {
    const auto& copies = rig.holders.all().at(holder.node).copies;
    auto copy = copies.find(chunk);
    if (copy != copies.end() && is_chunk(chunk, copy->second.form, copy->second.stored.view())) ++sound;
  }
  return sound;
}

}  // namespace

TEST_CASE("wrong copies that another client recorded are ignored when the correct bytes are stored") {
  FileRig rig;
  const ByteVector content = random_bytes(4096, 1);
  const chunker::StoredChunk chunk = chunker::pack(chunker::ChunkBuffer::copy_of(content), chunker::PackOptions());
  REQUIRE(plant(rig, chunk, 1, 3).ok());
  REQUIRE(rig.store("/f", content).ok());
  EXPECT_GE(sound_copies(rig, chunk.id), 2);
  EXPECT_EQ(rig.record(chunk.id).holders.size(), sound_copies(rig, chunk.id));
  EXPECT(rig.record(chunk.id).checked);
  EXPECT(*rig.fetch("/f") == content);
}

TEST_CASE("no client can add wrong copies to a chunk that others use") {
  FileRig rig;
  const ByteVector content = random_bytes(4096, 1);
  const chunker::StoredChunk chunk = chunker::pack(chunker::ChunkBuffer::copy_of(content), chunker::PackOptions());
  REQUIRE(rig.store("/f", content).ok());
  rig.run_background_jobs();
  std::vector<NodeId> holders;
  for (const Holder& holder : rig.record(chunk.id).holders) holders.push_back(holder.node);
  REQUIRE_EQ(holders.size(), 3);
  // The node that has no copy yet.
  auto body = [](Env&, FileRig* of, ChunkId id, std::vector<NodeId> has) -> Task<Status> {
    NodeId free = MemoryHolders::id(1);
    for (std::size_t number = 1; std::ranges::contains(has, free); ++number) free = MemoryHolders::id(number);
    const chunker::StoredChunk wrong =
        chunker::pack(chunker::ChunkBuffer::copy_of(random_bytes(4096, 99)), chunker::PackOptions());
    CO_ASSIGN_OR_RETURN(Receipt staged, co_await of->holders.put(free, id, 0, wrong.stored, seconds(1)));
    std::vector<Receipt> one(1, std::move(staged));
    StoredCopies stored;
    stored.chunk = id;
    CO_ASSIGN_OR_RETURN(stored.receipts, co_await of->holders.sync(free, one, seconds(1)));
    Upload terms;
    terms.stored_by.bytes[0] = 77;
    CO_ASSIGN_OR_RETURN(UploadKey upload, co_await of->chunk_records.open_upload(Id(), terms, seconds(1)));
    std::vector<StoredCopies> copies(1, stored);
    co_return co_await of->service.copies().add_copies(upload, std::move(copies), seconds(1));
  };
  EXPECT(rig.world.run(rig.machine, body, &rig, chunk.id, holders).is(Code::too_few_nodes));
  EXPECT_EQ(rig.record(chunk.id).holders.size(), 3);
}

TEST_CASE("size, form and code of a chunk are taken from the holders, not from the client") {
  FileRig rig;
  auto store = [](Env&, FileRig* of) -> Task<Status> {
    const chunker::StoredChunk chunk =
        chunker::pack(chunker::ChunkBuffer::copy_of(random_bytes(4096, 5)), chunker::PackOptions());
    CO_ASSIGN_OR_RETURN(OpenedUpload opened, co_await of->service.open_upload(of->root, "/f", 0, seconds(1)));
    StoredCopies stored;
    stored.chunk = chunk.id;
    stored.stored_size = UINT32_MAX;
    stored.form = UINT16_MAX;
    stored.code = {4, 2};
    for (std::size_t number = 1; number <= 3; ++number) {
      NodeId node = MemoryHolders::id(number);
      CO_ASSIGN_OR_RETURN(Receipt staged, co_await of->holders.put(node, chunk.id, 0, chunk.stored, seconds(1)));
      std::vector<Receipt> one(1, std::move(staged));
      CO_ASSIGN_OR_RETURN(std::vector<Receipt> durable, co_await of->holders.sync(node, one, seconds(1)));
      stored.receipts.push_back(durable.at(0));
    }
    std::vector<StoredCopies> copies(1, stored);
    CO_RETURN_IF_ERROR(co_await of->service.copies().add_copies(opened.upload, std::move(copies), seconds(1)));
    CO_ASSIGN_OR_RETURN(std::optional<ChunkRecord> record, co_await of->chunk_records.get(chunk.id, seconds(1)));
    if (!record || record->stored_size != chunk.stored.size() || record->form != 0 || record->code.coded())
      co_return Code::damaged;
    co_return Status();
  };
  EXPECT(rig.world.run(rig.machine, store, &rig).ok());
}
