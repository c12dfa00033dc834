#include "node/client/transfer/direct_upload.h"

#include <algorithm>

#include "base/pool.h"
#include "chunker/salt.h"
#include "chunker/unpack.h"
#include "dht/partition/key_space.h"
#include "node/model/protocol/kill_points.h"

namespace vnetfs::node {

namespace {

// The second one has fresh terms.
constexpr int kDirectAttempts = 2;
// A commit whose outcome is unknown after a longer time has met an outage.
constexpr Duration kCommittedAgainWithin = seconds(10);

// Content-defined chunks are chosen for their deduplication, which must not depend on the directory.
bool is_one_chunk(const chunker::CutPolicy& cut, std::uint64_t size) {
  return cut.kind == chunker::Cutting::fixed && size <= cut.average;
}

// A recorded upload can make directories, or take another path.
bool may_help_to_record(const Error& refusal) {
  return refusal.is(Code::not_found) || refusal.is(Code::not_directory) || refusal.is(Code::is_directory) ||
         refusal.is(Code::unsupported);
}

Result<ByteVector> content_of(const chunker::StoredChunk& chunk) {
  const chunker::FileExtent whole{.extent = chunker::Extent::of(chunk)};
  ASSIGN_OR_RETURN(const Buffer plain, chunker::unpack(whole, chunk.stored, chunker::AlreadyVerified::checksums));
  return to_vector(plain.view());
}

}  // namespace

chunker::StoredChunk pack_in_place(chunker::ChunkBuffer plain, const std::optional<Id>& hash,
                                   const OpenedUpload& upload) {
  const FilePolicy& policy = upload.policy;
  chunker::StoredChunk chunk =
      pack(std::move(plain), {.compression = policy.chunks.compression, .salt = policy.salt, .computes_id = !hash});
  if (hash) chunk.id = chunker::salted(*hash, policy.salt);
  const ChunkId anywhere = chunk.id;
  for (std::uint64_t salt = 1; dht::partition_of(chunk.id, upload.direct->partitions) != upload.direct->partition;
       ++salt)
    chunk.id = chunker::salted(anywhere, salt);
  return chunk;
}

Task<Result<std::optional<Inode>>> DirectUpload::store(std::string path, StreamPrefix& prefix, ByteSource& source) {
  const std::uint64_t size = prefix.ended ? prefix.bytes.size() : options_.expected_bytes;
  // An explicit number of copies is kept in the upload record.
  if (size > kChunkSizeMax || options_.replicas != 0) co_return std::nullopt;
  std::optional<std::pair<DirectTerms, Error>> unsent;
  for (int attempt = 0; attempt < kDirectAttempts; ++attempt) {
    const auto upload =
        co_await files_.open_direct(path, UploadKind::direct_file, attempt > 0, options_.record_timeout);
    // The holders have refused a key that was revoked after its terms were cached.
    if (upload.is(Code::unauthenticated) || upload.is(Code::permission_denied)) co_return upload.error();
    if (unsent && (!upload.ok() || upload->direct->terms.policy == unsent->first.policy)) co_return unsent->second;
    if (!upload.ok() && !may_help_to_record(upload.error())) co_return upload.error();
    if (!upload.ok() || !is_one_chunk(upload->policy.chunks.cut, size)) break;
    const DirectTerms terms = upload->direct->terms;
    kill_point(env_, kill_points::kClientBegins);
    ChunkHashes* hashes = co_await source.hash_chunks(prefix.bytes, upload->policy.chunks.cut.average);
    CO_ASSIGN_OR_RETURN(std::optional<chunker::ChunkBuffer> plain, co_await read(size, prefix, source));
    if (!plain) break;
    std::optional<Id> hash;
    if (hashes) {
      CO_ASSIGN_OR_RETURN(hash, co_await hashes->next_hash(plain->size()));
    }
    auto packing = [&plain, &hash, &upload] { return pack_in_place(std::move(*plain), hash, *upload); };
    const chunker::StoredChunk chunk = co_await env_.pool().run(packing);
    auto receipts = co_await send(*upload, chunk);
    if (receipts.ok()) {
      DirectCopies copies{terms, std::move(*receipts)};
      const Instant begun = env_.now();
      auto stored = co_await commit(path, chunk, std::move(copies));
      if (stored.ok()) co_return std::optional(std::move(*stored));
      if (stored.is(Code::outcome_unknown)) {
        std::optional<Inode> again = co_await commit_again(path, chunk, terms, begun);
        if (again) co_return again;
      }
      if (!stored.is(Code::forgotten)) co_return stored.error();
    } else {
      // The present policy may ask for fewer copies, or for other disks.
      if (attempt > 0 || receipts.is(Code::cancelled)) co_return receipts.error();
      unsent.emplace(terms, receipts.error());
    }
    CO_ASSIGN_OR_RETURN(prefix.bytes, content_of(chunk));
  }
  co_return std::nullopt;
}

Task<Result<std::optional<chunker::ChunkBuffer>>> DirectUpload::read(std::size_t size, StreamPrefix& prefix,
                                                                     ByteSource& source) {
  if (prefix.hole != 0 || prefix.bytes.empty() || prefix.bytes.size() > size) co_return std::nullopt;
  // Only a read with room for another byte finds the end.
  if (options_.memory) CO_RETURN_IF_ERROR(co_await options_.memory->reserve(size + 1));
  chunker::ChunkBuffer plain(size + 1);
  plain.append(std::exchange(prefix.bytes, ByteVector()));
  while (!prefix.ended && prefix.hole == 0 && plain.size() <= size) {
    CO_ASSIGN_OR_RETURN(const Piece piece, co_await source.read_shared(plain.free_part(chunker::Pipeline::kPieceMax)));
    plain.append(piece.bytes);
    prefix.hole = piece.hole;
    prefix.ended = piece.bytes == 0 && piece.hole == 0;
  }
  if (prefix.ended) co_return std::optional(std::move(plain));
  prefix.bytes = to_vector(plain.plain());
  co_return std::nullopt;
}

Task<Result<std::vector<Receipt>>> DirectUpload::send(const OpenedUpload& upload, const chunker::StoredChunk& chunk) {
  SendOptions options = options_.send.for_upload(upload);
  options.sync_each = true;
  ChunkSender sender(env_, holders_, options);
  std::vector<std::unique_ptr<PendingChunk>> batch;
  PendingChunk& pending = *batch.emplace_back(std::make_unique<PendingChunk>());
  pending = {.chunk = chunk.id, .form = form_of(chunk.header), .stored = chunk.stored};
  Status sent = co_await sender.stage(pending);
  kill_point(env_, kill_points::kClientStaged);
  if (sent.ok()) sent = co_await sender.make_durable(batch);
  stats_ = sender.stats();
  CO_RETURN_IF_ERROR(std::move(sent));
  kill_point(env_, kill_points::kClientSynced);
  co_return std::move(pending.durable);
}

Task<Result<Inode>> DirectUpload::commit(std::string path, const chunker::StoredChunk& chunk, DirectCopies copies,
                                         bool is_retry) {
  chunker::ManifestBuilder builder;
  builder.add(chunker::Extent::of(chunk));
  CommitRequest request{.manifest = builder.finish(), .attributes = options_.attributes, .direct = std::move(copies)};
  kill_point(env_, kill_points::kClientUploaded);
  Change change = options_.change;
  change.is_retry = change.is_retry || is_retry;
  auto committed = co_await files_.commit(std::move(path), std::move(request), std::move(change));
  kill_point(env_, kill_points::kClientCommitted);
  co_return committed;
}

// The eviction of the node that has the request both loses its response and moves the fence, so that the repeated
// request is refused. With the same operation id, the new commit finds the first one if that has succeeded.
Task<std::optional<Inode>> DirectUpload::commit_again(std::string path, const chunker::StoredChunk& chunk,
                                                      DirectTerms terms, Instant begun) {
  if (env_.now() - begun >= std::min(kCommittedAgainWithin, options_.change.timeout / 2)) co_return std::nullopt;
  const auto upload = co_await files_.open_direct(path, UploadKind::direct_file, true, options_.record_timeout);
  if (!upload.ok()) co_return std::nullopt;
  const DirectTerms& present = upload->direct->terms;
  if (present.fence == terms.fence || present.policy != terms.policy) co_return std::nullopt;
  auto receipts = co_await send(*upload, chunk);
  if (!receipts.ok() || env_.now() - begun >= kOperationsKept / 3) co_return std::nullopt;
  DirectCopies copies{present, std::move(*receipts)};
  auto stored = co_await commit(std::move(path), chunk, std::move(copies), true);
  if (!stored.ok()) co_return std::nullopt;
  co_return std::move(*stored);
}

}  // namespace vnetfs::node
