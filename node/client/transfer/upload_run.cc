#include <algorithm>

#include "base/deadline.h"
#include "base/join_or_cancel.h"
#include "chunker/salt.h"
#include "node/client/transfer/storer.h"
#include "node/model/protocol/kill_points.h"
#include "node/model/schema/quota.h"

namespace vnetfs::node {

namespace {

// Chunks recorded by one request.
constexpr std::size_t kCopiesPerRequest = 64;
// While syncs are quick, a batch ends at this size, so that little remains to be synced at the end of the file.
// Otherwise it grows to half of the window, and a slow disk has fewer of them.
constexpr std::size_t kPromptBatchBytes = 12 * kMiB;
// Durable chunks wait until so many can be recorded together. The time is far less than a holder needs to leave the
// cluster: these chunks could not be sent again.
constexpr std::size_t kGatheredChunks = 32;
constexpr Duration kGatherTimeMax = seconds(2);
// With more batches outside the window, recording does not keep up. Then the next ones stay in it until they are
// recorded.
constexpr std::ptrdiff_t kUnrecordedBatchesMax = 3;

Task<Status> set_chunk_id(chunker::StoredChunk& chunk, ChunkHashes& hashes, std::uint64_t salt) {
  CO_ASSIGN_OR_RETURN(const Id hash, co_await hashes.next_hash(chunk.header.plain_size));
  chunk.id = chunker::salted(hash, salt);
  co_return Status();
}

}  // namespace

// Chunks that become durable and are recorded together.
struct UploadRun::Batch {
  explicit Batch(Env& env) : begun(env.now()), staging(env.loop()) {}
  std::vector<std::unique_ptr<PendingChunk>> pending_chunks;
  std::vector<Permit> permits;
  std::size_t held = 0;  // bytes of the window
  Instant begun, staged;
  Instant prompt_from;  // until then, the holders have spent more time on the previous sync than without one
  bool gathers = false, awaited = false;
  TaskGroup staging;
};

UploadRun::UploadRun(Env& env, MetadataClient& files, ChunkHolders& holders, OpenedUpload upload,
                     const StoreOptions& options)
    : env_(env),
      files_(files),
      upload_(std::move(upload)),
      options_(options),
      sender_(env, holders, options.send.for_upload(upload_)),
      window_(env.loop(), options.window_bytes),
      batch_(std::make_unique<Batch>(env)),
      changed_(env.loop()),
      renewing_(env.loop()),
      group_(env.loop()) {
  renewing_.spawn(renew());
}

UploadRun::~UploadRun() = default;

void UploadRun::fail(Error error) {
  if (status_.ok()) status_ = std::move(error);
  changed_.notify_all();
}

// Renews the upload, so that the garbage collector does not abort it.
Task<void> UploadRun::renew() {
  while (true) {
    Status slept = co_await sleep_for(env_, options_.renew_every);
    if (!slept.ok()) co_return;
    Status renewed = co_await files_.renew_upload(upload_.upload, options_.record_timeout);
    if (renewed.is(Code::expired)) fail(renewed.error());
    // Holders erase copies that are not recorded in time.
    const bool old = !batch_->pending_chunks.empty() && env_.now() - batch_->begun >= options_.batch_lasts;
    if (old) (void)close_batch().ok();
  }
}

Task<void> UploadRun::stage(PendingChunk& pending) {
  Status staged = co_await sender_.stage(pending);
  kill_point(env_, kill_points::kClientStaged);
  if (!staged.ok()) fail(staged.error());
}

Task<Status> UploadRun::add(chunker::StoredChunk chunk) {
  if (!status_.ok()) co_return status_;
  if (known_.find(chunk.id)) co_return Status();
  const std::size_t held = std::max(chunk.memory, chunk.stored.size());
  std::optional<Permit> reservation = window_.try_acquire(held);
  if (!reservation) {
    // The current batch frees its part of the window only after it is closed. A small one waits for the earlier ones
    // instead. Otherwise the batch that takes its place would be as small, and so on.
    if (batch_->held + held > options_.window_bytes / 2) CO_RETURN_IF_ERROR(close_batch());
    CO_ASSIGN_OR_RETURN(reservation, co_await window_.acquire(held));
  }
  if (!status_.ok()) co_return status_;
  known_.put(chunk.id, true);
  batch_->held += held;
  batch_->permits.push_back(std::move(*reservation));
  PendingChunk& sent = *batch_->pending_chunks.emplace_back(std::make_unique<PendingChunk>());
  sent = {.chunk = chunk.id, .form = form_of(chunk.header), .stored = std::move(chunk.stored)};
  batch_->staging.spawn(stage(sent));
  const bool old = env_.now() - batch_->begun >= options_.batch_lasts;
  const bool full = batch_->held >= sender_.window(options_.window_bytes / 2);
  const bool holders_wait = std::ranges::none_of(closed_batches_, &Batch::held) && env_.now() >= batch_->prompt_from;
  if (old || full || (holders_wait && batch_->held >= kPromptBatchBytes)) CO_RETURN_IF_ERROR(close_batch());
  co_return Status();
}

Status UploadRun::close_batch() {
  if (batch_->pending_chunks.empty()) return Status();
  closed_batches_.insert(batch_.get());
  group_.spawn(record_batch(std::exchange(batch_, std::make_unique<Batch>(env_))));
  return status_;
}

Task<Status> UploadRun::record(const Batch& batch) {
  for (std::size_t at = 0; at < batch.pending_chunks.size(); at += kCopiesPerRequest) {
    std::vector<StoredCopies> copies;
    for (std::size_t i = at; i < std::min(at + kCopiesPerRequest, batch.pending_chunks.size()); ++i) {
      const PendingChunk& pending = *batch.pending_chunks[i];
      CHECK_MSG(pending.durable.size() >= upload_.required.disks,
                "only chunks with enough durable copies are recorded");
      // The member takes all else from the receipts and the upload.
      copies.push_back({.chunk = pending.chunk, .receipts = pending.durable});
    }
    CO_RETURN_IF_ERROR(co_await files_.add_copies(upload_.upload, std::move(copies), options_.record_timeout));
    kill_point(env_, kill_points::kClientRecorded);
  }
  co_return Status();
}

void UploadRun::leave_window(Batch& batch) {
  if (std::exchange(batch.held, 0) == 0) return;
  for (const auto& pending : batch.pending_chunks) pending->stored = Buffer();
  batch.permits.clear();
  batch_->prompt_from = env_.now() + (env_.now() - batch.staged);
  if (options_.memory && pipeline_) try_hold_memory();
  changed_.notify_all();
}

// Each recording costs a hard disk as much as writing several MiB. So a durable batch passes its chunks to an earlier
// one that waits for more, or else waits itself.
Task<Status> UploadRun::gather(Batch& batch) {
  if (std::ranges::count(closed_batches_, std::size_t(0), &Batch::held) >= kUnrecordedBatchesMax) co_return Status();
  leave_window(batch);
  if (const auto earlier = std::ranges::find_if(closed_batches_, &Batch::gathers); earlier != closed_batches_.end()) {
    std::ranges::move(batch.pending_chunks, std::back_inserter((*earlier)->pending_chunks));
    batch.pending_chunks.clear();
    co_return Status();
  }
  const Instant latest = batch.begun + kGatherTimeMax;
  Status waited;
  batch.gathers = true;
  while (waited.ok() && !batch.awaited && batch.pending_chunks.size() < kGatheredChunks && env_.now() < latest)
    waited = co_await with_deadline(env_, latest, changed_.notified());
  batch.gathers = false;
  co_return waited.is(Code::timed_out) ? Status() : waited;
}

Task<Status> UploadRun::sync_and_record(Batch& batch) {
  CO_RETURN_IF_ERROR(co_await sender_.make_durable(batch.pending_chunks));
  kill_point(env_, kill_points::kClientSynced);
  const bool coded = std::ranges::any_of(batch.pending_chunks, &PendingChunk::coded);
  // Shards may have to be sent again, and a tenant's quota does not count all chunks before they are recorded.
  if (!coded && !upload_.bytes_max) CO_RETURN_IF_ERROR(co_await gather(batch));
  Status recorded = co_await record(batch);
  // A stripe is refused if the chunk has another one, or if one of its nodes has left.
  if (!recorded.is(Code::too_few_nodes) || !coded) co_return recorded;
  CO_RETURN_IF_ERROR(co_await sender_.replace_stripes(batch.pending_chunks));
  co_return co_await record(batch);
}

Task<void> UploadRun::record_batch(std::unique_ptr<Batch> batch) {
  co_await join_or_cancel(batch->staging);
  batch->staged = env_.now();
  Status recorded = status_;
  if (recorded.ok()) recorded = co_await sync_and_record(*batch);
  if (!recorded.ok()) fail(recorded.error());
  leave_window(*batch);
  closed_batches_.erase(batch.get());
  changed_.notify_all();
}

Task<Status> UploadRun::finish() {
  CO_RETURN_IF_ERROR(close_batch());
  for (Batch* batch : closed_batches_) batch->awaited = true;
  changed_.notify_all();
  while (!closed_batches_.empty()) CO_RETURN_IF_ERROR(co_await changed_.notified());
  co_return status_;
}

Task<void> UploadRun::stop() {
  co_await renewing_.stop();
  // A closed batch waits for its chunks even when it is cancelled, so these must be cancelled first.
  for (Batch* batch : closed_batches_) batch->staging.cancel();
  co_await batch_->staging.stop();
  co_await group_.stop();
}

Task<Status> UploadRun::add_nodes(std::vector<chunker::ManifestNode> nodes) {
  for (chunker::ManifestNode& node : nodes) {
    chunker::StoredChunk packed = chunker::pack(chunker::ChunkBuffer::copy_of(node.bytes), chunker::PackOptions());
    CO_RETURN_IF_ERROR(co_await add(std::move(packed)));
  }
  co_return Status();
}

Task<Result<chunker::Manifest>> UploadRun::add_all(StreamPrefix prefix, ByteSource& source, std::uint64_t offset) {
  chunker::ManifestBuilder builder;
  CO_RETURN_IF_ERROR(co_await add_stream(std::move(prefix.bytes), prefix.hole, source, offset, nullptr, &builder));
  chunker::Manifest manifest = builder.finish();
  CO_RETURN_IF_ERROR(co_await add_nodes(builder.take_nodes()));
  CO_RETURN_IF_ERROR(co_await finish());
  co_return manifest;
}

bool UploadRun::try_hold_memory() {
  const std::size_t bytes = pipeline_->buffer_memory() + pipeline_->window_memory() + window_.used();
  return options_.memory->try_hold(bytes, TransferMemory::Term::brief);
}

// Returns when the pipeline may fill a chunk. Without memory to spare, all earlier ones must be durable first.
Task<Status> UploadRun::wait_for_memory() {
  while (pipeline_->window_memory() + window_.used() > 0) {
    if (try_hold_memory()) co_return Status();
    CO_RETURN_IF_ERROR(close_batch());
    CO_RETURN_IF_ERROR(co_await changed_.notified());
  }
  co_return co_await options_.memory->reserve(pipeline_->buffer_memory());
}

// Feeds the pipeline up to the next hole or the end of the source.
Task<Status> UploadRun::feed(chunker::Pipeline& pipeline, ByteVector first, ByteSource& source, std::uint64_t& hole) {
  if (options_.memory) CO_RETURN_IF_ERROR(co_await wait_for_memory());
  CO_RETURN_IF_ERROR(co_await pipeline.write(first));
  while (hole == 0) {
    if (options_.memory) CO_RETURN_IF_ERROR(co_await wait_for_memory());
    CO_ASSIGN_OR_RETURN(Piece piece, co_await source.read_shared(pipeline.space()));
    hole = piece.hole;
    if (piece.bytes == 0) break;
    CO_RETURN_IF_ERROR(co_await pipeline.commit(piece.bytes));
  }
  co_return co_await pipeline.finish();
}

Task<void> UploadRun::produce(chunker::Pipeline& pipeline, ByteVector first, ByteSource& source, std::uint64_t& hole,
                              Status& status) {
  status = co_await feed(pipeline, std::move(first), source, hole);
  // Wakes the consumer, which would wait for the next chunk.
  if (!status.ok()) pipeline.abandon();
}

Task<Status> UploadRun::add_stream(ByteVector first, std::uint64_t hole, ByteSource& source, std::uint64_t begin,
                                   std::vector<chunker::Extent>* extents, chunker::ManifestBuilder* builder) {
  std::uint64_t offset = begin;
  auto take = [this, extents, builder, &offset](const chunker::Extent& extent) -> Status {
    if (extent.length > chunker::kFileSizeMax - offset)
      return Error(Code::too_large, "the file would exceed the maximum file size");
    // An edit may overwrite a file that exceeds the quota already.
    if (builder && upload_.bytes_max && offset + extent.length > *upload_.bytes_max)
      return quota_exceeded("its tree", TreeUsage{*upload_.bytes_max, 0}, true);
    if (extents) extents->push_back(extent);
    if (builder) builder->add(extent);
    offset += extent.length;
    return {};
  };
  if (begin > chunker::kFileSizeMax) co_return Error(Code::too_large, "the file would exceed the maximum file size");
  const chunker::CutPolicy& cut = upload_.policy.chunks.cut;
  ChunkHashes* hashes = nullptr;
  if (cut.kind == chunker::Cutting::fixed && hole == 0) hashes = co_await source.hash_chunks(first, cut.average);
  while (true) {
    chunker::Pipeline::Options settings;
    settings.computes_ids = hashes == nullptr;
    settings.file_offset = offset;
    settings.salt = upload_.policy.salt;
    settings.window = options_.pipeline_bytes;
    settings.expected_bytes = std::min<std::uint64_t>(options_.expected_bytes, kChunkSizeMax);
    chunker::Pipeline pipeline(env_.loop(), env_.pool(), upload_.policy.chunks, settings);
    pipeline_ = &pipeline;
    TaskGroup producer(env_.loop());
    Status produced, consumed;
    producer.spawn(produce(pipeline, std::exchange(first, ByteVector()), source, hole, produced));
    while (consumed.ok()) {
      auto ready = co_await pipeline.next();
      if (!ready.ok()) consumed = ready.error();
      if (!ready.ok() || !ready->has_value()) break;
      chunker::StoredChunk& chunk = (*ready)->chunk;
      if (hashes) consumed = co_await set_chunk_id(chunk, *hashes, upload_.policy.salt);
      if (consumed.ok()) consumed = take(chunker::Extent::of(chunk));
      if (consumed.ok()) consumed = co_await add(std::move(chunk));
      if (consumed.ok() && builder) consumed = co_await add_nodes(builder->take_nodes());
      (*ready)->share.release();
      changed_.notify_all();
    }
    co_await producer.stop();
    co_await pipeline.stop();
    pipeline_ = nullptr;
    // After a failed read the consumer only sees `cancelled`: return the producer's error.
    if (consumed.ok() || consumed.is(Code::cancelled)) CO_RETURN_IF_ERROR(std::move(produced));
    CO_RETURN_IF_ERROR(std::move(consumed));
    if (hole == 0) co_return Status();
    CO_RETURN_IF_ERROR(take(chunker::Extent::hole(std::exchange(hole, 0))));
  }
}

}  // namespace vnetfs::node
