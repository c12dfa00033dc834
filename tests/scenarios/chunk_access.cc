// Clients with limited access keys try to read files outside their paths, and to find out which content exists. They
// know the ids of all chunks. They search published files for bytes that were removed before. What their keys allow
// must work, also after the cluster secret was replaced, and when the members' clocks differ by days.
#include <algorithm>
#include <array>

#include "chunker/pack.h"
#include "dht/cluster/decision_store.h"
#include "dht/cluster/node_state.h"
#include "dht/partition/key_space.h"
#include "net/messages/members.h"
#include "net/messages/read_records.h"
#include "net/messages/repair.h"
#include "node/client/transfer/file_reader.h"
#include "node/client/transfer/storer.h"
#include "node/model/access/chunk_voucher.h"
#include "node/model/access/file_layout.h"
#include "node/model/protocol/chunk_read_messages.h"
#include "node/model/protocol/upload_messages.h"
#include "tests/scenarios/access_keys.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/limited_client.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

void forget_tokens(node::TokenCache& tokens) {
  std::destroy_at(&tokens);
  std::construct_at(&tokens);
}

constexpr const char *kHidden = "/hidden/file", *kLarge = "/open/large", *kSingle = "/open/single/file";

struct Attacks {
  ClusterPlan plan;
  node::AccessKeyText root, reader;
  ByteVector hidden = ByteVector(10 * kKiB), large = ByteVector(3 * kMiB), single = ByteVector(kMiB);  // contents
  ByteVector cluster_secret;
  std::uint64_t refused = 0;
  std::string violation;  // the first one

  void expect(bool holds, std::string what) {
    ++refused;
    if (!holds && violation.empty()) violation = std::move(what);
  }
};

Task<Status> store(FullClient& client, std::string path, ByteView content) {
  node::MemorySource source(content);
  node::StoreOptions options;
  auto stored = co_await client.storer.store(std::move(path), source, std::move(options));
  if (!stored.ok()) co_return stored.error();
  co_return Status();
}

Task<Status> set_copies(FullClient& root, std::string directory, std::uint8_t copies, bool compressed = false) {
  node::AttributeChange change;
  node::FilePolicy& policy = change.policy.emplace();
  policy.replicas = copies;
  policy.replicas_min = std::min<std::uint8_t>(copies, 2);
  policy.inline_max = 1 * kKiB;
  policy.chunks.cut = chunker::CutPolicy::fixed(16 * kKiB);
  policy.chunks.compression = compressed ? chunker::Compression::lz4 : chunker::Compression::none;
  auto changed = co_await root.names.set(std::move(directory), true, std::move(change), kAccessTimeout);
  if (!changed.ok()) co_return changed.error();
  co_return Status();
}

Task<Status> prepare(FullClient& root, const Attacks& attacks) {
  CO_RETURN_IF_ERROR(co_await root.session.connect(kAccessTimeout));
  CO_RETURN_IF_ERROR(co_await set_copies(root, "/", 3));
  for (const char* directory : {"/hidden", "/open", "/open/single", "/drop"}) {
    node::Attributes attributes;
    auto made = co_await root.names.make_directory(directory, false, std::move(attributes), kAccessTimeout);
    if (!made.ok()) co_return made.error();
  }
  CO_RETURN_IF_ERROR(co_await set_copies(root, "/open/single", 1));
  CO_RETURN_IF_ERROR(co_await store(root, kSingle, attacks.single));
  CO_RETURN_IF_ERROR(co_await store(root, kHidden, attacks.hidden));
  co_return co_await store(root, kLarge, attacks.large);
}

constexpr std::array<node::ValueForm, 3> kForeignForms = {node::kFormCompressed, 0x0240, 0xffff};

// A client that may read /open asks for the chunk of a hidden file.
Task<Status> read_by_id(FullClient& root, LimitedClient& reader, chunker::Manifest hidden, Attacks& attacks) {
  const ChunkId chunk = chunker::decode_extent(hidden.records.front())->chunk;
  CO_ASSIGN_OR_RETURN(node::OpenedFile open, co_await reader.end.files.open(kLarge, kAccessTimeout));
  const ChunkId node = chunker::decode_reference(open.inode.manifest->records.front())->node;
  const std::optional<net::ChunkToken> own = reader.end.session.tokens()->find(node);
  const std::optional<net::ChunkToken> of_root = root.session.tokens()->find(chunk);
  attacks.expect(own && of_root, "opening a file gave no token");
  if (!own || !of_root) co_return Status();
  net::ChunkToken longer = *own, data = *own;
  ++longer.expires;
  data.level = 0;
  std::vector<ChunkId> wanted(1, chunk);
  auto found = co_await reader.end.files.find_chunks(wanted, kAccessTimeout);
  attacks.expect(found.is(Code::permission_denied), "a chunk's record was read by its id");
  struct Attempt {
    ChunkId chunk;
    std::optional<net::ChunkToken> token;
    const char* violation;
  };
  const std::vector<Attempt> attempts = {{chunk, std::nullopt, "a chunk was read without a token"},
                                         {chunk, own, "a token opened another chunk"},
                                         {chunk, of_root, "a token served another access key"},
                                         {node, longer, "a token was prolonged"},
                                         {node, data, "a token was changed"}};
  for (const NodeId& holder : reader.end.holders.owners(chunk, 3)) {
    auto plain = co_await reader.end.holders.get(holder, chunk, 0, kChunkStoredMax, kAccessTimeout);
    attacks.expect(plain.is(Code::permission_denied), "a chunk was read by its id");
    for (const Attempt& attempt : attempts) {
      const Refusal refused = co_await reader.read(holder, attempt.chunk, attempt.token);
      attacks.expect(refused == Code::expired, attempt.violation);
    }
    const Refusal allowed = co_await reader.read(holder, node, own);
    attacks.expect(!allowed, "a valid token was refused");
    for (const node::ValueForm form : kForeignForms) {
      auto shard = co_await reader.end.holders.get_shard(holder, node, form, 0, kChunkStoredMax, kAccessTimeout);
      attacks.expect(shard.is(Code::not_found), "a token opened a value that is no shard of its chunk");
    }
  }
  co_return Status();
}

struct Answers {
  Refusal touched, put, garbage, forged, found, encoded, shard;
  bool existed = false, checked = false;
  std::uint32_t length = 0;
  bool operator==(const Answers&) const = default;
};

Task<Answers> probe(LimitedClient& writer, NodeId holder, const chunker::StoredChunk& chunk, Buffer garbage) {
  Answers answers;
  const net::TouchChunkRequest touch{.id = chunk.id};
  answers.touched = refusal_in(co_await writer.ask<net::TouchChunk>(holder, touch, Buffer()));
  net::EncodeChunkRequest encoding{chunk.id, {2, 1}, writer.end.holders.owners(chunk.id, 3)};
  answers.encoded = refusal_in(co_await writer.ask<net::EncodeChunk>(holder, encoding, chunk.stored));
  encoding.existing = true;
  answers.found = refusal_in(co_await writer.ask<net::EncodeChunk>(holder, encoding, Buffer()));
  const net::PutChunkRequest put_shard{chunk.id, node::shard_form(chunker::layout_of(encoding.code, chunk.stored), 0)};
  const Buffer first = chunker::make_shards(encoding.code, chunk.id, chunk.stored).front();
  answers.shard = refusal_in(co_await writer.ask<net::PutChunk>(holder, put_shard, first));
  const net::PutChunkRequest put{.id = chunk.id};
  // The voucher is that of a key without a secret.
  const net::PutChunkRequest forged{.id = chunk.id,
                                    .voucher = node::ChunkVouchers(node::Rights::everything()).issue(chunk.id)};
  answers.forged = refusal_in(co_await writer.ask<net::PutChunk>(holder, forged, garbage));
  auto wrong = co_await writer.ask<net::PutChunk>(holder, put, std::move(garbage));
  answers.garbage = refusal_in(wrong);
  auto sent = co_await writer.ask<net::PutChunk>(holder, put, chunk.stored);
  answers.put = refusal_in(sent);
  if (!sent.ok()) co_return answers;
  answers.existed = sent->existed;
  answers.checked = sent->receipt.checked;
  answers.length = sent->receipt.length;
  co_return answers;
}

chunker::StoredChunk packed(ByteView content) {
  return chunker::pack(chunker::ChunkBuffer::copy_of(content), chunker::PackOptions());
}

// What a client learns from reports about the whole cluster.
Task<ByteVector> totals(LimitedClient& client) {
  ByteVector told;
  Encoder encoder(told);
  auto counted = co_await client.end.session.report(net::status::kPartitions, kAccessTimeout);
  if (counted.ok())
    for (const net::PartitionReport& partition : counted->partitions)
      encoder(partition.id, partition.applied, partition.records, partition.bytes);
  net::ReportStatusRequest nodes(net::status::kNodes, false);
  auto node = co_await client.end.session.ask<net::ReportStatus>(nodes, kAccessTimeout);
  if (node.ok()) encoder(node->nodes.front().chunks, node->nodes.front().used, node->nodes.front().disk_available);
  net::ReportStatusRequest maintenance(net::status::kMaintenance, false);
  auto chunks = co_await client.end.session.ask<net::ReportStatus>(maintenance, kAccessTimeout);
  if (chunks.ok()) encoder(chunks->maintenance.front().counts.chunks, chunks->maintenance.front().counts.bytes);
  co_return told;
}

// A client that may only write to /drop must get the same answers for content that exists and for content that does
// not.
Task<Status> probe_for_content(LimitedClient& writer, Attacks& attacks) {
  ByteVector other = attacks.hidden;
  other.front() ^= 1;
  const chunker::StoredChunk there = packed(attacks.hidden), absent = packed(other);
  const Buffer garbage = packed(ByteView(other).first(100)).stored;
  for (const NodeId& holder : writer.end.holders.owners(there.id, 3)) {
    const Answers known = co_await probe(writer, holder, there, garbage);
    const Answers unknown = co_await probe(writer, holder, absent, garbage);
    attacks.expect(known == unknown, "a write-only key found out which content exists");
    attacks.expect(!known.put && known.touched == Code::not_found, "a write-only key cannot store");
    attacks.expect(known.shard == Code::permission_denied && known.encoded == known.shard, "a limited key made shards");
    attacks.expect(known.garbage == Code::invalid_argument, "bytes that do not match their id were accepted");
    attacks.expect(known.forged == Code::invalid_argument, "a client has vouched for the bytes of a chunk");
  }
  const ByteVector before = co_await totals(writer);
  CO_RETURN_IF_ERROR(co_await store(writer.end, "/drop/new", other));
  CO_RETURN_IF_ERROR(co_await sleep_for(writer.end.env, seconds(20)));
  const ByteVector after = co_await totals(writer);
  attacks.expect(!before.empty() && before == after, "a write-only key can tell from totals that content is new");
  // What others have stored is sent, and what it has stored itself is not sent again.
  node::MemorySource first(attacks.large), again(attacks.large);
  node::StoreOptions stored_as;
  stored_as.send.probe_from = 0;
  auto stored = co_await writer.end.storer.store("/drop/first", first, stored_as);
  if (!stored.ok()) co_return stored.error();
  attacks.expect(writer.end.storer.stats().copies_found == 0, "a write-only key was told that content exists");
  stored = co_await writer.end.storer.store("/drop/again", again, stored_as);
  if (!stored.ok()) co_return stored.error();
  attacks.expect(writer.end.storer.stats().copies_sent == 0, "a key does not find its own chunks");
  // Changes of a file do not tell what it contains.
  auto linked = co_await writer.end.names.link("/drop/first", "/drop/second", kAccessTimeout);
  if (!linked.ok()) co_return linked.error();
  node::AttributeChange change;
  change.mode = 0600;
  auto changed = co_await writer.end.names.set("/drop/first", true, std::move(change), kAccessTimeout);
  if (!changed.ok()) co_return changed.error();
  const chunker::Etag none{};
  for (const node::Inode& inode : std::array<node::Inode, 2>{*linked, *changed})
    attacks.expect(!inode.manifest && inode.etag == none, "a write-only key was told what a file contains");
  node::MemorySink sink;
  node::FetchOptions options;
  auto fetched = co_await writer.end.fetcher.fetch("/drop/first", sink, std::move(options));
  attacks.expect(fetched.is(Code::permission_denied), "a write-only key has read a file");
  co_return Status();
}

// A client that may write and read /open commits a file with the chunk of a hidden one.
Task<Status> smuggle(LimitedClient& editor, chunker::Manifest hidden, Attacks& attacks) {
  for (const bool again : {false, true}) {
    CO_ASSIGN_OR_RETURN(node::OpenedUpload upload,
                        co_await editor.end.files.open_upload("/open/new", 0, kAccessTimeout));
    node::CommitRequest order;
    order.upload = upload.upload;
    order.manifest = hidden;
    node::Change change = editor.end.names.change(kAccessTimeout);
    change.is_retry = again;
    auto committed = co_await editor.end.files.commit("/open/new", order, std::move(change));
    attacks.expect(committed.is(Code::permission_denied), "a file was committed with the chunk of another one");
    node::EditRequest edit;
    edit.manifest = hidden;
    edit.upload = upload.upload;
    edit.create.emplace();
    edit.ranges.emplace_back();
    edit.ranges.front().length = hidden.size;
    change = editor.end.names.change(kAccessTimeout);
    auto edited = co_await editor.end.files.edit("/open/new", std::move(edit), std::move(change));
    attacks.expect(edited.is(Code::permission_denied), "the chunk of another file was written into a file");
    net::ReferToChunksRequest refer;
    refer.upload.partition_key = upload.upload.partition_key;
    refer.upload.id = upload.upload.id;
    refer.chunks.push_back(chunker::decode_extent(hidden.records.front())->chunk);
    for (const bool token : {false, true}) {
      if (token) refer.tokens.emplace_back();
      auto referred = co_await editor.end.files.call<net::ReferToChunks>(refer, true, kAccessTimeout);
      const Code expected = token ? Code::expired : Code::permission_denied;
      attacks.expect(referred.is(expected), "a file may use the chunk of another one");
    }
  }
  // What the client may read can be used again.
  CO_ASSIGN_OR_RETURN(node::OpenedFile known, co_await editor.end.files.open(kLarge, kAccessTimeout));
  node::SourceRange range;
  range.path = kLarge;
  range.version = known.inode.version;
  range.length = known.inode.size;
  std::vector<node::SourceRange> twice(2, range);
  node::StoreOptions options;
  auto joined = co_await editor.end.storer.join("/open/twice", std::move(twice), std::move(options));
  if (!joined.ok()) co_return joined.error();
  attacks.expect(joined->size == 2 * known.inode.size, "joined files have another size");
  co_return Status();
}

// Only the bytes that are removed from a file before it is published have this value.
constexpr std::uint8_t kRemoved = 'S';
bool has_removed(ByteView bytes) { return std::ranges::count(bytes, kRemoved) > 0; }

// The client reads and shares each chunk of the file in every way that it knows.
Task<Status> search_chunks(FullClient& root, FullClient& client, std::string path, Attacks& attacks) {
  CO_ASSIGN_OR_RETURN(const node::OpenedFile file, co_await client.files.open(path, kAccessTimeout));
  const node::ReadFile opened(file);
  node::ChunkReader reader(client.env, client.files, client.holders), as_root(root.env, root.files, root.holders);
  chunker::ManifestReader manifest(reader, *file.inode.manifest);
  CO_ASSIGN_OR_RETURN(const chunker::ExtentLookup found, co_await manifest.find(0, file.inode.size, 1000));
  CO_ASSIGN_OR_RETURN(node::OpenedUpload upload, co_await client.files.open_upload("/open/new", 0, kAccessTimeout));
  std::size_t searched = 0;
  for (const chunker::FileExtent& placed : found.extents) {
    if (placed.extent.is_hole()) continue;
    const std::vector<ChunkId> chunk(1, placed.extent.chunk);
    CO_ASSIGN_OR_RETURN(const ByteVector content, co_await as_root.load(chunk.front()));
    if (!has_removed(content)) continue;
    ++searched;
    auto whole = co_await reader.load(chunk.front());
    attacks.expect(whole.is(Code::permission_denied), "a chunk was read with bytes that were removed from its file");
    Status referred = co_await client.files.refer(upload.upload, chunk, kAccessTimeout);
    attacks.expect(referred.is(Code::permission_denied), "a new file may use bytes that were removed from another one");
    const NodeId owner = client.holders.owners(chunk.front(), 1).front();
    const std::uint64_t length = placed.extent.length;
    auto part = co_await client.holders.get_part(owner, opened.layout, placed.offset, length, kAccessTimeout);
    attacks.expect(part.ok() && !has_removed(part->bytes), "a member returns bytes that were overwritten");
    part = co_await client.holders.get_part(owner, opened.layout, placed.offset, length + 1, kAccessTimeout);
    attacks.expect(part.is(Code::invalid_argument), "a member reads beyond the end of an extent");
  }
  attacks.expect(searched >= 3, "the chunks contain no removed bytes, so the attack shows nothing");
  co_return co_await client.files.abort_upload(upload.upload, kAccessTimeout);
}

// What belongs to the file can be fetched, and joined to a new file.
Task<Status> use_published(FullClient& client, std::string path, const ByteVector& content, Attacks& attacks) {
  node::MemorySink sink;
  const node::FetchOptions fetching;
  CO_ASSIGN_OR_RETURN(const node::Inode inode, co_await client.fetcher.fetch(path, sink, fetching));
  attacks.expect(equal(sink.take(), content), "a limited key reads other content from a file that was changed");
  const node::StoreOptions storing;
  // With the end of the file, whose chunk was cut off, and without it.
  for (std::size_t shorter = 0; shorter <= 20'000; shorter += 20'000) {
    std::vector<node::SourceRange> range(1);
    range.front().path = path;
    range.front().version = inode.version;
    range.front().offset = 10;
    range.front().length = content.size() - 10 - shorter;
    node::MemorySink joined_sink;
    auto joined = co_await client.storer.join("/open/joined", range, storing);
    if (joined.ok()) joined = co_await client.fetcher.fetch("/open/joined", joined_sink, fetching);
    if (!joined.ok()) co_return joined.error();
    const ByteView wanted = ByteView(content).subspan(10, range.front().length);
    attacks.expect(equal(joined_sink.take(), wanted), "a range of a file that was changed is joined wrongly");
  }
  co_return Status();
}

// Secrets are cut off, punched out and overwritten. Then the file is copied to where the client may read it.
Task<Status> publish_changed(FullClient& root, FullClient& client, std::size_t size, bool compressed,
                             Attacks& attacks) {
  constexpr std::size_t kHoleAt = 5000, kPatchAt = 40'000, kSecretSize = 100;
  const std::string draft = "/hidden/draft", path = "/open/published";
  ByteVector content(size);
  for (std::size_t at = 0; at < size; at += 16)
    std::fill_n(&content[at], 16, std::uint8_t('a' + root.env.random().below(26)));
  for (const std::size_t at : {kHoleAt, kPatchAt, size - kSecretSize}) std::fill_n(&content[at], kSecretSize, kRemoved);
  CO_RETURN_IF_ERROR(co_await set_copies(root, "/hidden", 3, compressed));
  CO_RETURN_IF_ERROR(co_await store(root, draft, content));
  std::ranges::replace(content, kRemoved, std::uint8_t(0));
  content.resize(size - kSecretSize);
  node::Storer editor(root.env, root.files, root.holders);
  const node::StoreOptions options;
  node::FileEdit cut, patch;
  cut.size = content.size();
  cut.holes.push_back({kHoleAt, kSecretSize});
  patch.ranges.push_back({kPatchAt, Buffer::copy_of(ByteView(content).subspan(kPatchAt, kSecretSize))});
  auto done = co_await editor.apply(draft, std::move(cut), options);
  if (done.ok()) done = co_await root.names.copy(draft, path, kAccessTimeout);
  if (!done.ok()) co_return done.error();
  ByteVector unpatched = content;
  std::fill_n(&unpatched[kPatchAt], kSecretSize, kRemoved);
  CO_RETURN_IF_ERROR(co_await use_published(client, path, unpatched, attacks));
  forget_tokens(*client.session.tokens());
  done = co_await editor.apply(draft, std::move(patch), options);
  if (done.ok()) done = co_await root.names.copy(draft, path, kAccessTimeout);
  if (!done.ok()) co_return done.error();
  CO_RETURN_IF_ERROR(co_await search_chunks(root, client, path, attacks));
  co_return co_await use_published(client, path, content, attacks);
}

// A file has the same compressed chunks twice, and a patch in only one of these places.
Task<Status> read_repeated(FullClient& root, FullClient& client, Attacks& attacks) {
  constexpr std::size_t kHalfSize = 96 * kKiB;
  const std::string half = "/hidden/half", path = "/open/repeated";
  ByteVector content(kHalfSize, std::uint8_t('r'));
  CO_RETURN_IF_ERROR(co_await set_copies(root, "/hidden", 3, true));
  CO_RETURN_IF_ERROR(co_await store(root, half, content));
  CO_ASSIGN_OR_RETURN(const node::OpenedFile source, co_await root.files.open(half, kAccessTimeout));
  node::SourceRange range;
  range.path = half;
  range.version = source.inode.version;
  range.length = kHalfSize;
  const std::vector<node::SourceRange> twice(2, range);
  const node::StoreOptions options;
  CO_RETURN_IF_ERROR(co_await root.storer.join(path, twice, options));
  content.resize(2 * kHalfSize, std::uint8_t('r'));
  std::fill_n(content.begin(), 100, std::uint8_t('p'));
  node::Storer editor(root.env, root.files, root.holders);
  node::FileEdit patch;
  patch.ranges.push_back({0, Buffer::copy_of(ByteView(content).first(100))});
  CO_RETURN_IF_ERROR(co_await editor.apply(path, std::move(patch), options));
  node::MemorySink sink;
  const node::FetchOptions fetching;
  CO_RETURN_IF_ERROR(co_await client.fetcher.fetch(path, sink, fetching));
  attacks.expect(equal(sink.take(), content), "a patch hides the same bytes in another place of the file");
  co_return Status();
}

// The client stores the layout of a hidden file, so that it gets a token with the id of this layout.
Task<Status> forge_layout(FullClient& root, LimitedClient& editor, Attacks& attacks) {
  CO_ASSIGN_OR_RETURN(const node::OpenedFile hidden, co_await root.files.open(kHidden, kAccessTimeout));
  node::FileLayout layout = *node::FileLayout::of(hidden.inode, hidden.content);
  // Too large to be stored inline.
  for (std::uint64_t at = 1000; at < 1200; at += 2) layout.patched.push_back({at, at + 1});
  net::ReadFilePartRequest request{.layout = encode(layout), .length = 100};
  node::MemorySource bytes(request.layout);
  node::StoreOptions recorded;
  recorded.replicas = 3;  // a direct upload would give the id a salt
  CO_RETURN_IF_ERROR(co_await editor.end.storer.store("/open/layout", bytes, recorded));
  CO_ASSIGN_OR_RETURN(const node::OpenedFile stored, co_await editor.end.files.open("/open/layout", kAccessTimeout));
  const ChunkId id = node::FileLayout::id_of(request.layout);
  const std::optional<net::ChunkToken> token = editor.end.session.tokens()->find(id);
  attacks.expect(stored.inode.manifest && token, "a stored layout has no token, so the attack shows nothing");
  request.token = token.value_or(net::ChunkToken());
  auto read = co_await editor.ask<net::ReadFilePart>(editor.end.holders.owners(id, 1).front(), request, Buffer());
  attacks.expect(read.is(Code::expired), "the token for a chunk has opened a layout");
  co_return Status();
}

// With the secret, an administrator would remain a member after the key was revoked.
Task<Status> search_records(FullClient& root, Attacks& attacks) {
  const Id decisions = dht::DecisionStore::partition_key();
  net::ReadRecordsRequest request{.partition = dht::partition_of(decisions, attacks.plan.partitions)};
  bool listed = false;
  const net::CallOptions options(kAccessTimeout);
  for (std::size_t tries = 0; tries < 100; ++tries) {
    const NodeId member = root.session.members().members.at(tries % attacks.plan.nodes).id;
    auto reply = co_await root.session.peers().call<net::ReadRecords>(root.session.target(member), request, options);
    if (!reply.ok()) CO_RETURN_IF_ERROR(co_await sleep_for(root.env, milliseconds(100)));
    if (!reply.ok()) continue;
    for (const net::ReadRecord& record : reply->response.records) {
      listed = listed || record.partition_key == decisions;
      attacks.expect(std::ranges::search(record.value, attacks.cluster_secret).empty(), "the secret was read");
    }
    request.partition_key = reply->response.next_partition_key;
    request.name = reply->response.next_name;
    if (reply->response.more) continue;
    attacks.expect(listed, "no decision is listed");
    co_return Status();
  }
  co_return Error(Code::unreachable, "no member returns the records of the decisions");
}

// An administrator needs no tokens, and so can read a file that was replaced since it was opened.
Task<Status> administrate(FullClient& root, Attacks& attacks) {
  CO_RETURN_IF_ERROR(co_await store(root, "/open/replaced", attacks.large));
  CO_ASSIGN_OR_RETURN(node::OpenedFile file, co_await root.files.open("/open/replaced", kAccessTimeout));
  node::FileReader reader(root.env, root.files, root.holders, std::move(file));
  CO_RETURN_IF_ERROR(co_await store(root, "/open/replaced", attacks.hidden));
  forget_tokens(*root.session.tokens());
  auto read = co_await reader.read(0, attacks.large.size());
  attacks.expect(read.ok() && equal(read->view(), attacks.large), "an administrator needs tokens");
  co_return Status();
}

// The client opens a file, and reads it when its tokens are not valid any more.
Task<Status> outlive_secrets(FullClient& root, LimitedClient& editor, Attacks& attacks) {
  CO_RETURN_IF_ERROR(co_await store(editor.end, "/open/own", attacks.large));
  CO_ASSIGN_OR_RETURN(node::OpenedFile file, co_await editor.end.files.open("/open/own", kAccessTimeout));
  node::FileReader reader(editor.end.env, editor.end.files, editor.end.holders, std::move(file));
  for (int round = 0; round < 3; ++round) {
    const std::uint64_t size = attacks.large.size();
    CO_ASSIGN_OR_RETURN(Buffer read, co_await reader.read(0, size));
    attacks.expect(equal(read.view(), attacks.large), "a limited key reads other content than it has stored");
    net::ReplaceSecretRequest request;
    auto replaced = co_await root.session.ask<net::ReplaceSecret>(request, kAccessTimeout);
    if (!replaced.ok()) co_return replaced.error();
    CO_RETURN_IF_ERROR(co_await sleep_for(root.env, seconds(20)));
  }
  co_return Status();
}

Task<Status> attack(Env& env, Attacks* attacks) {
  FullClient root(env, attacks->plan, attacks->root);
  CO_RETURN_IF_ERROR(co_await prepare(root, *attacks));
  CO_ASSIGN_OR_RETURN(node::AccessKeyText reader_key, co_await make_key(root, "r:/open"));
  attacks->reader = reader_key;
  CO_ASSIGN_OR_RETURN(node::AccessKeyText writer_key, co_await make_key(root, "w:/drop"));
  CO_ASSIGN_OR_RETURN(node::AccessKeyText editor_key, co_await make_key(root, "rw:/open"));
  CO_ASSIGN_OR_RETURN(node::OpenedFile hidden, co_await root.files.open(kHidden, kAccessTimeout));
  LimitedClient reader(env, attacks->plan, reader_key), writer(env, attacks->plan, writer_key),
      editor(env, attacks->plan, editor_key);
  const std::array<LimitedClient*, 3> clients = {&reader, &writer, &editor};
  Status done;
  for (LimitedClient* client : clients)
    if (done.ok()) done = co_await client->end.session.connect(kAccessTimeout);
  if (done.ok()) done = co_await read_by_id(root, reader, *hidden.inode.manifest, *attacks);
  if (done.ok()) done = co_await probe_for_content(writer, *attacks);
  if (done.ok()) done = co_await smuggle(editor, *hidden.inode.manifest, *attacks);
  if (done.ok()) done = co_await read_repeated(root, editor.end, *attacks);
  // With and without manifest nodes.
  const bool compressed = env.random().below(2) == 0;
  if (done.ok()) done = co_await publish_changed(root, editor.end, 96 * kKiB, compressed, *attacks);
  if (done.ok()) done = co_await publish_changed(root, editor.end, 1088 * kKiB, !compressed, *attacks);
  if (done.ok()) done = co_await forge_layout(root, editor, *attacks);
  if (done.ok()) done = co_await search_records(root, *attacks);
  if (done.ok()) done = co_await administrate(root, *attacks);
  if (done.ok()) done = co_await outlive_secrets(root, editor, *attacks);
  for (LimitedClient* client : clients) co_await client->end.session.stop();
  co_await root.session.stop();
  co_return done;
}

Address gateway_of(FullClient& client) {
  const net::Target gateway = client.session.next();
  client.session.ended(gateway);
  return gateway.address;
}

// With many requests in flight, all members open files in turn. A member that refuses their tokens must issue the new
// ones itself.
Task<Status> renew_while_busy(FullClient& reader, Attacks& attacks) {
  constexpr std::size_t kInFlight = 64;
  for (std::size_t i = 0; i < kInFlight; ++i) (void)reader.session.next();
  std::size_t renewed = 0;
  for (std::size_t number = 0; number < attacks.plan.nodes * attacks.plan.nodes; ++number) {
    CO_ASSIGN_OR_RETURN(node::OpenedFile file, co_await reader.files.open(kSingle, kAccessTimeout));
    const chunker::Manifest& manifest = *file.inode.manifest;
    const chunker::Record& first = manifest.records.front();
    const ChunkId chunk =
        manifest.level > 0 ? chunker::decode_reference(first)->node : chunker::decode_extent(first)->chunk;
    const NodeId holder = reader.holders.owners(chunk, attacks.plan.nodes).at(number / attacks.plan.nodes);
    auto read = co_await reader.holders.get(holder, chunk, 0, kChunkStoredMax, kAccessTimeout);
    if (!read.is(Code::expired)) continue;
    ++renewed;
    CO_ASSIGN_OR_RETURN(file, co_await reader.files.open_again(kSingle, chunk, kAccessTimeout));
    read = co_await reader.holders.get(holder, chunk, 0, kChunkStoredMax, kAccessTimeout);
    attacks.expect(!read.is(Code::expired), "tokens were not renewed by the member that had refused them");
  }
  attacks.expect(renewed > 0, "no member considers the tokens of others expired");
  co_return Status();
}

// Each chunk has a single holder, which may consider the tokens expired that the first member issues.
Task<Status> read_on_other_days(Env& env, Attacks* attacks) {
  FullClient reader(env, attacks->plan, attacks->reader);
  CO_RETURN_IF_ERROR(co_await reader.session.connect(kAccessTimeout));
  const Address gateway = gateway_of(reader);
  node::MemorySink sink;
  node::FetchOptions options;
  auto fetched = co_await reader.fetcher.fetch(kSingle, sink, std::move(options));
  attacks->expect(gateway_of(reader) == gateway, "an expired token has changed where all requests are sent");
  co_await reader.session.stop();
  // That session has made so many requests that it asks only the leader.
  FullClient busy(env, attacks->plan, attacks->reader);
  Status renewed = co_await busy.session.connect(kAccessTimeout);
  if (renewed.ok()) renewed = co_await renew_while_busy(busy, *attacks);
  co_await busy.session.stop();
  if (!fetched.ok()) co_return fetched.error();
  CO_RETURN_IF_ERROR(renewed);
  attacks->expect(equal(sink.take(), attacks->single), "a file has other content on another day");
  co_return Status();
}

void chunk_access(Run& run) {
  World& world = run.make_world(WorldOptions());
  Attacks attacks;
  // Nodes of one machine do not correct each other's clocks.
  for (std::size_t number = 1; number <= attacks.plan.nodes; ++number)
    attacks.plan.locations.push_back({.machine = "one", .disk = "disk" + std::to_string(number)});
  attacks.root = start_cluster(world, attacks.plan);
  if (world.failure() != FailureKind::none) return;
  world.run_for(seconds(5));
  const auto member = dht::decode_state(*world.machine(1).drive().peek("data/identity"));
  attacks.cluster_secret = to_vector(member->keys.front().secret.view());
  Dice dice = world.dice("chunk-access");
  for (ByteVector* content : {&attacks.hidden, &attacks.large, &attacks.single}) dice.fill(*content);
  KilledAtEnd killed(world);
  Status done = world.run(world.add_machine("attackers"), attack, &attacks);
  // Clients begin with the member whose clock is the slowest. The others would doubt steps of more than a day.
  attacks.plan.contacts = {1};
  for (std::size_t number = 2; number <= attacks.plan.nodes; ++number)
    for (std::size_t step = 0; step < 5 * number; ++step, world.run_for(seconds(5)))
      world.machine(number).jump_wall_clock(std::chrono::hours(20));
  if (done.ok()) done = world.run(world.add_machine("reader"), read_on_other_days, &attacks);
  run.expect(done.ok(), FailureKind::liveness, done.ok() ? "" : done.error().to_string());
  run.expect(attacks.violation.empty(), FailureKind::safety, attacks.violation);
  run.measure("checked", attacks.refused);
}

const Registration access_registration("chunk-access",
                                       "limited access keys neither read nor detect other files' chunks", chunk_access);

}  // namespace

}  // namespace vnetfs::sim
