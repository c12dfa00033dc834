#include "node/managers/recovery/reference_restorer.h"

#include <algorithm>

#include "base/log.h"
#include "dht/partition/key_space.h"
#include "node/managers/recovery/call_member.h"
#include "node/model/schema/upload_series.h"

namespace vnetfs::node {

namespace {

constexpr Duration kReferenceTimeout = seconds(10);
constexpr int kKeepChunkTries = 10;

// A manifest node that cannot be read is skipped. Its own record is restored, so that the next pass may find it. The
// chunks below it are erased after the check, so it is `postponed` unless all members report that they have none of it,
// or it was given up.
class ReadableNodes final : public chunker::NodeSource {
 public:
  ReadableNodes(chunker::NodeSource& nodes, ChunkRecords& chunks, ShardFinder& finder, std::uint64_t& postponed)
      : nodes_(nodes), chunks_(chunks), finder_(finder), postponed_(postponed) {}
  Task<Result<ByteVector>> load(ChunkId node) override {
    auto bytes = co_await nodes_.load(node);
    if (bytes.ok() || bytes.is(Code::cancelled) || bytes.is(Code::busy)) co_return bytes;
    CO_ASSIGN_OR_RETURN(const auto record, co_await chunks_.get(node, kReferenceTimeout));
    if (record && record->given_up) co_return Code::not_found;
    CO_ASSIGN_OR_RETURN(const ShardFinder::FoundRemains found, co_await finder_.find_remains(node));
    if (!found.values.empty() || !found.all_asked || !found.trouble.ok()) ++postponed_;
    co_return Code::not_found;
  }

 private:
  chunker::NodeSource& nodes_;
  ChunkRecords& chunks_;
  ShardFinder& finder_;
  std::uint64_t& postponed_;
};

bool is_confirmed(const dht::Record& reference) {
  auto decoded = decode_record<Reference>(reference.value);
  return decoded.ok() && decoded->confirmed;
}

}  // namespace

Task<Status> ReferenceRestorer::restore(const dht::Record& record, const Inode& inode, net::RestoredRecords& counts) {
  if (!inode.manifest || inode.uploads.empty()) co_return Status();
  auto visit = [&](ChunkId chunk) { return restore_chunk(&record, &inode, chunk, &counts); };
  co_return co_await walk(inode, visit, counts);
}

Task<Status> ReferenceRestorer::restore(const Snapshot& snapshot, const Inode& inode, net::RestoredRecords& counts) {
  if (!inode.manifest) co_return Status();
  auto visit = [this, &snapshot, &counts](ChunkId chunk) { return keep_chunk(&snapshot, chunk, &counts); };
  co_return co_await walk(inode, visit, counts);
}

Task<void> ReferenceRestorer::release(dht::Key key) {
  ChunkRecords chunks(env_, records_);
  (void)(co_await chunks.process_release(std::move(key), nodes_, kReferenceTimeout)).ok();
}

Task<Status> ReferenceRestorer::walk(const Inode& inode, ChunkVisitor visit, net::RestoredRecords& counts) {
  ChunkRecords chunks(env_, records_);
  ReadableNodes nodes(nodes_, chunks, shards_, counts.postponed);
  ManifestWalk walk(env_, nodes, std::move(visit));
  Status walked = co_await walk.run(*inode.manifest);
  // One invalid manifest must not keep the garbage collector suspended forever.
  if (!walked.is(Code::damaged) && !walked.is(Code::bad_message) && walk.missing() == 0) co_return walked;
  env_.log().warn("recovery", "the list of chunks of a file cannot be read completely", Field("inode", inode.id));
  if (walked.is(Code::damaged) || walked.is(Code::bad_message)) co_return Status();
  co_return walked;
}

Task<Result<std::optional<dht::Record>>> ReferenceRestorer::find_reference(const Inode& inode, ChunkId chunk) {
  std::optional<dht::Record> pending;
  for (const Id& upload : inode.uploads) {
    CO_ASSIGN_OR_RETURN(auto references, co_await references_of(records_, chunk, upload, kReferenceTimeout));
    for (dht::Record& reference : references) {
      const bool confirmed = is_confirmed(reference);
      pending = std::move(reference);
      if (confirmed) co_return pending;
    }
  }
  co_return pending;
}

Task<Status> ReferenceRestorer::find_copy(ChunkId chunk, ChunkRecord& record) {
  std::vector<NodeId> nodes = placement_.owners(chunk, record.replicas);
  for (const dht::Member& member : current_members(membership_))
    if (std::ranges::count(nodes, member.id) == 0) nodes.push_back(member.id);
  Status trouble;
  for (const NodeId& node : nodes) {
    if (placement_.health(node) != HolderState::available) continue;
    std::vector<NodeId> no_sources;
    auto made = co_await copies_.copy(node, chunk, record.stored_size, std::move(no_sources), true);
    if (made.ok() && add_copy(record, made->receipt)) {
      record.stored_size = made->receipt.length;
      record.form = made->receipt.form;
      record.checked = true;
      co_return Status();
    }
    // A node without a copy would have to fetch one.
    if (!made.ok() && !made.is(Code::too_few_nodes) && !made.is(Code::no_space)) trouble = made.error();
  }
  CO_ASSIGN_OR_RETURN(const std::vector<Receipt> shards, co_await shards_.find_stripe(chunk));
  if (record.stripe && !shards.empty() && shards.front().layout != record.stripe->layout) record.stripe.reset();
  for (const Receipt& shard : shards) add_copy(record, shard);
  if (!record.readable() && copies_.tiers) {
    CO_ASSIGN_OR_RETURN(const auto object, co_await copies_.tiers->find(chunk));
    if (object) {
      record.object = object;
      record.stored_size = object->stored_size;
      record.storage_class = object->tier;
    }
  }
  if (record.readable()) co_return Status();
  co_return trouble;
}

Task<Status> ReferenceRestorer::restore_chunk(const dht::Record* file, const Inode* inode, ChunkId chunk,
                                              net::RestoredRecords* counts) {
  CO_ASSIGN_OR_RETURN(auto found, co_await find_reference(*inode, chunk));
  const Reference wanted{.upload = {file->key.partition_key, inode->uploads.back()},
                         .confirmed = true,
                         .inode = inode->id,
                         .tenant = inode->tenant};
  BatchPlan plan;
  plan.require_version(file->key, file->version);
  co_return co_await refer(std::move(plan), chunk, std::move(found), wanted, counts);
}

Task<Status> ReferenceRestorer::keep_chunk(const Snapshot* snapshot, ChunkId chunk, net::RestoredRecords* counts) {
  if (!snapshot->lacking[dht::partition_of(chunk, static_cast<std::uint32_t>(snapshot->lacking.size()))])
    co_return Status();
  const Reference wanted{.upload = snapshot->upload};
  // The record changes while repair adds copies. Beginning the whole snapshot anew for that might never end.
  Status kept = Code::stale;
  for (int tries = 0; tries < kKeepChunkTries && kept.is(Code::stale); ++tries) {
    CO_ASSIGN_OR_RETURN(auto found, co_await records_.get(reference_key(chunk, wanted.upload.id), kReferenceTimeout));
    BatchPlan plan;
    kept = co_await refer(std::move(plan), chunk, std::move(found), wanted, counts);
  }
  co_return kept;
}

Task<Status> ReferenceRestorer::refer(BatchPlan plan, ChunkId chunk, std::optional<dht::Record> found, Reference wanted,
                                      net::RestoredRecords* counts) {
  CO_ASSIGN_OR_RETURN(const auto stored, co_await records_.get(chunk_key(chunk), kReferenceTimeout));
  ChunkRecord record{.replicas = static_cast<std::uint8_t>(membership_.settings().replicas), .checked = true};
  if (stored) {
    CO_ASSIGN_OR_RETURN(record, decode_record<ChunkRecord>(stored->value));
  }
  const bool in_use = stored && record.unreferenced_since == 0;
  if (in_use && found && is_confirmed(*found) == wanted.confirmed) co_return Status();

  // Without a copy the record is written all the same: then the copies of nodes that return are used, not erased.
  if (!record.readable()) CO_RETURN_IF_ERROR(co_await find_copy(chunk, record));
  // Its age and what a lost reference asked for are unknown, so the chunk stays as it is.
  if (!stored && !record.object) record.stored_at = env_.clock().wall_now().time_since_epoch().count();
  if (!in_use && record.stripe) record.code = record.stripe->layout.code;
  FilePolicy assumed{.replicas = std::max(record.replicas, static_cast<std::uint8_t>(membership_.settings().replicas))};
  assumed.chunks.code = record.code;
  Reference reference = wanted;
  reference.replicas = assumed.copies();
  reference.code = record.code;
  reference.classes = ClassPolicy::always(record.storage_class);
  if (found) {
    CO_ASSIGN_OR_RETURN(reference, decode_record<Reference>(found->value));
  }
  reference.confirmed = wanted.confirmed;
  reference.inode = wanted.inode;
  record.protect(combine(record.protection(), reference.protection()));
  record.unreferenced_since = 0;
  record.overwritten_in.reset();
  const dht::Key key = reference_key(chunk, reference.upload.id);
  plan.require_version(chunk_key(chunk), stored ? stored->version : 0);
  plan.require_version(key, found ? found->version : 0);
  plan.write(chunk_key(chunk), encode_record(record));
  plan.write(key, encode_record(reference));
  CO_ASSIGN_OR_RETURN(const dht::Commit commit, co_await records_.commit(plan.take(), kReferenceTimeout));
  if (!commit.done) co_return Code::stale;
  // The references of a file that was stored a moment ago are pending, too.
  if (!in_use || !found) ++counts->references;
  if (!in_use && !record.readable()) ++counts->lost_chunks;
  co_return Status();
}

}  // namespace vnetfs::node
