#include "node/server/service/copy_recorder.h"

#include <algorithm>

#include "base/backoff.h"
#include "base/bounded_tasks.h"
#include "node/model/protocol/kill_points.h"
#include "node/model/schema/footprint.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kChunksAtOnce = 32;
constexpr Duration kBusyHolderAwaited = seconds(2);
constexpr int kSealTries = 20;
constexpr Duration kSealPause = milliseconds(200);
// Every member knows of an eviction after this time.
constexpr Duration kKnownWithin = seconds(10);
constexpr Duration kFilePollPeriod = milliseconds(20);

// A holder that is busy has not disproved its copy.
Task<Result<Receipt>> prove_copy(Env& env, const FileServiceOptions& options, NodeId holder, ChunkId chunk,
                                 Duration timeout) {
  Backoff backoff(env, env.now() + std::min(timeout, kBusyHolderAwaited), kFilePollPeriod, kSealPause);
  while (true) {
    auto proven = co_await options.prove(holder, chunk, timeout);
    if (!proven.is(Code::busy) || backoff.expired()) co_return proven;
    CO_RETURN_IF_ERROR(co_await backoff.pause(proven.error().retry_after_ms()));
  }
}

// Has the holders verify all unverified copies, so that different access keys can share the chunk.
Task<Status> prove_all(Env& env, ChunkRecords& chunks, const FileServiceOptions& options, StoredCopies& stored,
                       Duration timeout) {
  std::vector<NodeId> proven;
  std::vector<Receipt> receipts;
  for (Receipt& receipt : stored.receipts) {
    if (!receipt.verified()) {
      auto compared = co_await prove_copy(env, options, receipt.node, stored.chunk, timeout);
      if (compared.is(Code::cancelled)) co_return Code::cancelled;
      if (!compared.ok()) continue;
      receipt = std::move(*compared);
    }
    // A shard says nothing about a copy on the same node.
    if (!is_shard(receipt.form)) proven.push_back(receipt.node);
    receipts.push_back(std::move(receipt));
  }
  stored.receipts = std::move(receipts);
  CO_ASSIGN_OR_RETURN(std::optional<ChunkRecord> record, co_await chunks.get(stored.chunk, timeout));
  if (!record || record->checked || record->stored_by == stored.stored_by) co_return Status();
  for (const Holder& holder : record->holders) {
    if (std::ranges::contains(proven, holder.node)) continue;
    auto compared = co_await prove_copy(env, options, holder.node, stored.chunk, timeout);
    if (compared.is(Code::cancelled)) co_return Code::cancelled;
    if (compared.ok()) proven.push_back(holder.node);
  }
  co_return co_await chunks.mark_checked(stored.chunk, std::move(proven), timeout);
}

Task<Status> add_checked(Env& env, ChunkRecords& chunks, const FileServiceOptions& options, StoredCopies stored,
                         UploadKey upload, CopyRequirement rule, Duration timeout) {
  Status added = co_await chunks.add_copies(stored, upload, rule, timeout);
  if (!added.is(Code::permission_denied) || !options.prove) co_return added;
  CO_RETURN_IF_ERROR(co_await prove_all(env, chunks, options, stored, timeout));
  co_return co_await chunks.add_copies(std::move(stored), upload, rule, timeout);
}

// Size and form are taken from a receipt, since the client's own statement is not trusted. The layout of shards
// replaces them in the record.
Status take_facts(StoredCopies& stored) {
  auto counts = [&stored](const Receipt& receipt) { return receipt.durable && receipt.chunk == stored.chunk; };
  auto first = std::ranges::find_if(stored.receipts, counts);
  if (first == stored.receipts.end())
    return Error(Code::too_few_nodes, "no durable copy of chunk " + stored.chunk.short_hex() + " was reported");
  stored.stored_size = first->length;
  stored.form = first->form;
  return Status();
}

// A recorded chunk counts fully. The nodes that have taken copies from a client have counted their shares already.
std::uint64_t growth_by_recording(std::span<const StoredCopies> copies, const FileServiceOptions& options) {
  const std::uint64_t usual =
      std::min<std::uint64_t>(options.replicas ? options.replicas() : 1, options.active().disks);
  std::uint64_t bytes = 0;
  for (const StoredCopies& stored : copies) {
    std::set<NodeId> counted;
    for (const Receipt& receipt : stored.receipts)
      if (!stored.by_member && receipt.chunk == stored.chunk) counted.insert(receipt.node);
    bytes += 2 * kRecordFootprint;
    if (counted.size() < usual) bytes += stored.stored_size * (usual - counted.size()) / usual;
  }
  return bytes;
}

}  // namespace

bool CopyRecorder::counts(const NodeId& holder) const {
  auto leaving = leaving_.find(holder);
  if (leaving != leaving_.end() && env_.now() < leaving->second) return false;
  return !options_.member || options_.member(holder);
}

Task<Status> CopyRecorder::refuse_copies_on(NodeId node, Instant decided_by, Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  std::erase_if(leaving_, [this](const auto& known) { return known.second <= env_.now(); });
  Instant& until = leaving_[node];
  until = std::max(until, decided_by + kKnownWithin);
  const std::uint64_t last = last_adding_;
  while (!adding_.empty() && *adding_.begin() <= last) {
    if (env_.now() >= deadline) co_return Error(Code::busy, "clients are still storing files there");
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kFilePollPeriod));
  }
  co_return Status();
}

Task<Status> CopyRecorder::add_copies(UploadKey upload, std::vector<StoredCopies> copies, Duration timeout) {
  const Instant begun = env_.now();
  const std::uint64_t number = ++last_adding_;
  adding_.insert(number);
  Status recorded = co_await record_copies(upload, std::move(copies), timeout);
  adding_.erase(number);
  if (recorded.ok() && env_.now() - begun >= kAddingMax)
    co_return Error(Code::busy, "recording the copies took too long, try again");
  co_return recorded;
}

Task<Status> CopyRecorder::check_seals(const std::vector<StoredCopies>& copies) {
  auto sealed = [this](const Receipt& receipt) { return sealer_.sealed(receipt); };
  auto all_sealed = [&sealed](const StoredCopies& stored) { return std::ranges::all_of(stored.receipts, sealed); };
  // After a change of the cluster secret, a holder may use the new one before this node knows it.
  for (int tries = 0; !std::ranges::all_of(copies, all_sealed); ++tries) {
    // This node cannot tell that from a forgery, and another one may know the secret.
    if (tries == kSealTries)
      co_return Error(Code::busy, "cannot verify a receipt: the cluster secret may have changed; try again");
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kSealPause));
  }
  co_return Status();
}

Status CopyRecorder::complete(StoredCopies& stored, const Upload& upload) const {
  std::erase_if(stored.receipts, [this](const Receipt& receipt) { return !counts(receipt.node); });
  stored.stored_by = upload.stored_by;
  stored.tenant = upload.tenant;
  stored.replicas = upload.wanted.replicas;
  stored.code = upload.wanted.code;
  stored.classes = upload.wanted.classes;
  return take_facts(stored);
}

CopyRequirement CopyRecorder::rule_of(const Upload& upload) const {
  CopyRequirement rule{upload.required};
  if (options_.holders) rule.domains = std::bind_front(&ChunkHolders::domains, options_.holders);
  return rule;
}

Task<Status> CopyRecorder::record_copies(UploadKey upload, std::vector<StoredCopies> copies, Duration timeout) {
  CO_RETURN_IF_ERROR(co_await check_seals(copies));
  CO_ASSIGN_OR_RETURN(Upload upload_record, co_await chunks_.open_upload_record(upload, timeout));
  for (StoredCopies& stored : copies) CO_RETURN_IF_ERROR(complete(stored, upload_record));
  const std::uint64_t growth = upload_record.tenant ? growth_by_recording(copies, options_) : 0;
  const auto space = co_await chunks_.tenant_space->reserve(upload_record.limited_tenant(), growth);
  // What a member has stored would stay uncounted without a record.
  if (!space.ok() && (space.is(Code::cancelled) || !copies.front().by_member)) co_return space.error();
  const CopyRequirement rule = rule_of(upload_record);
  kill_point(env_, kill_points::kAddingCopies);
  BoundedTasks tasks(env_.loop(), kChunksAtOnce);
  for (StoredCopies& stored : copies)
    co_await tasks.start(add_checked(env_, chunks_, options_, std::move(stored), upload, rule, timeout));
  const Status status = co_await tasks.join();
  kill_point(env_, kill_points::kCopiesAdded);
  co_return status;
}

Task<Result<std::uint64_t>> CopyRecorder::plan_copies(BatchPlan& plan, StoredCopies stored, const Direct& direct,
                                                      Duration timeout) {
  const Upload& upload = direct.committed;
  const std::optional<dht::Key> fence = chunks_.fence_near(stored.chunk);
  if (!fence) co_return Error(Code::busy, "the node is starting");
  plan.require_version(*fence, direct.fence);
  ChunkRecords::Versioned known;
  if (!direct.seems_new) {
    CO_ASSIGN_OR_RETURN(const dht::Version version, co_await chunks_.fence_version(stored.chunk, timeout));
    if (version != direct.fence) co_return Error(Code::forgotten, "the receipts have expired; send the chunk again");
    CO_ASSIGN_OR_RETURN(known, co_await chunks_.read(stored.chunk, timeout));
  }
  const CopyRequirement rule = rule_of(upload);
  Status planned = complete(stored, upload);
  if (planned.ok()) planned = chunks_.plan_copies(plan, known, stored, direct.upload, upload, rule);
  if (planned.is(Code::permission_denied) && options_.prove) {
    CO_RETURN_IF_ERROR(co_await prove_all(env_, chunks_, options_, stored, timeout));
    CO_ASSIGN_OR_RETURN(known, co_await chunks_.read(stored.chunk, timeout));
    planned = chunks_.plan_copies(plan, known, stored, direct.upload, upload, rule);
  }
  if (!planned.ok()) co_return Error(Code::forgotten, std::string(planned.error().message()));
  kill_point(env_, kill_points::kAddingCopies);
  co_return upload.tenant ? growth_by_recording(std::span(&stored, 1), options_) : 0;
}

Task<Status> CopyRecorder::abandon(StoredCopies stored, Direct direct, Duration timeout) {
  CO_RETURN_IF_ERROR(complete(stored, direct.committed));
  if (const auto& layout = stored.receipts.front().layout) stored.code = layout->code;
  co_return co_await chunks_.add_garbage(std::move(stored), direct.fence, timeout);
}

Task<Status> CopyRecorder::refer(UploadKey upload, std::vector<ChunkId> chunks, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const Upload upload_record, co_await chunks_.open_upload_record(upload, timeout));
  // Work that a member has begun by itself is not refused.
  const TenantTag limited = upload_record.stored_by.is_zero() ? TenantTag() : upload_record.limited_tenant();
  CO_ASSIGN_OR_RETURN(const auto space,
                      co_await chunks_.tenant_space->reserve(limited, chunks.size() * kRecordFootprint));
  BoundedTasks tasks(env_.loop(), kChunksAtOnce);
  for (const ChunkId& chunk : chunks)
    co_await tasks.start(chunks_.add_reference(chunk, upload, upload_record.wanted, upload_record.stored_by, timeout,
                                               upload_record.tenant));
  co_return co_await tasks.join();
}

}  // namespace vnetfs::node
