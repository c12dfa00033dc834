#include "node/client/mirror/content_copy.h"

#include <algorithm>
#include <map>

#include "base/hash.h"
#include "chunker/salt.h"
#include "node/client/transfer/cached_nodes.h"
#include "node/client/transfer/file_extents.h"
#include "node/client/transfer/storer.h"
#include "node/model/schema/patches.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kMirrorWindow = MirrorLink::kMemory / 4;

// One file without a reachable copy must not stop the mirror.
template <class T>
Result<T> from_source(Result<T> read) {
  if (read.ok() || read.is(Code::cancelled)) return read;
  return Error(Code::damaged, "cannot read it: " + std::string(read.error().message()));
}

// Builds the manifest of the copy in an upload. The write log and the patches become ordinary extents.
class ManifestCopy {
 public:
  ManifestCopy(MirrorLink& link, const OpenedFile& source, UploadRun& run)
      : link_(link),
        source_(source),
        run_(run),
        reader_(link.env, link.from.files, link.from.holders, ReadOptions(), ReadFile(source)) {}

  Task<Result<chunker::Manifest>> build();

 private:
  Task<Status> send_patches();
  // Returns whether any of its bytes are used.
  bool add_part(const FilePart& part);
  Task<Status> provide(std::map<ChunkId, chunker::Extent> used);
  Task<Status> copy_chunk(chunker::Extent extent);
  Task<Status> send(chunker::StoredChunk chunk);

  MirrorLink& link_;
  const OpenedFile& source_;
  UploadRun& run_;
  ChunkReader reader_;
  chunker::ManifestBuilder builder_;
  Patches patches_;
  chunker::Extent patched_;  // one chunk with all patches
  std::uint64_t patched_used_ = 0;
  LruCache<ChunkId, bool> provided_{16 * kReferredAtOnce};
};

// Each copy crosses the link.
Task<Status> ManifestCopy::send(chunker::StoredChunk chunk) {
  const FilePolicy& policy = run_.opened().policy;
  const bool coded = policy.chunks.code.coded() && chunk.stored.size() >= kCodedBytesMin;
  const std::size_t copies =
      coded ? 1 : std::min<std::size_t>(policy.copies(), link_.to.session.members().members.size());
  CO_RETURN_IF_ERROR(co_await link_.will_send(chunk.stored.size() * copies));
  co_return co_await run_.add(std::move(chunk));
}

Task<Status> ManifestCopy::send_patches() {
  if (source_.inode.patched) {
    CO_ASSIGN_OR_RETURN(patches_, Patches::decode(*source_.content));
  }
  if (source_.inode.small() && source_.inode.size > 0) patches_.write(0, *source_.content);
  if (patches_.empty()) co_return Status();
  ByteVector all;
  for (const auto& patch : patches_.all()) all.insert(all.end(), patch.second.begin(), patch.second.end());
  chunker::StoredChunk chunk = chunker::pack(chunker::ChunkBuffer::copy_of(all), {.salt = run_.opened().policy.salt});
  patched_ = chunker::Extent::of(chunk);
  const std::vector<ChunkId> one(1, chunk.id);
  const Status referred = co_await link_.to.files.refer(run_.opened().upload, one, link_.to.timeout);
  if (referred.ok() || interrupts_mirror(referred.error())) co_return referred;
  co_return co_await send(std::move(chunk));
}

bool ManifestCopy::add_part(const FilePart& part) {
  bool used = false;
  for (std::uint64_t at = part.offset, end = part.offset + part.length; at < end;) {
    const bool patched = patches_.next(at) == at;
    const std::uint64_t count = std::min(end, patched ? patches_.end_at(at) : patches_.next(at)) - at;
    builder_.add(patched ? patched_.part(patched_used_, count) : part.extent().part(at - part.offset, count));
    if (patched) patched_used_ += count;
    used = used || !patched;
    at += count;
  }
  return used;
}

Task<Status> ManifestCopy::copy_chunk(chunker::Extent extent) {
  CO_ASSIGN_OR_RETURN(const ByteVector plain, from_source(co_await reader_.load(extent.chunk)));
  auto pack = [&plain, &extent] {
    const auto compression = extent.compressed ? chunker::Compression::lz4 : chunker::Compression::none;
    return chunker::pack(chunker::ChunkBuffer::copy_of(plain),
                         {.compression = compression, .salt = chunker::salt_of(extent.chunk, sha256(plain))});
  };
  chunker::StoredChunk chunk = co_await link_.env.pool().run(pack);
  if (chunk.id != extent.chunk) co_return Error(Code::damaged, "one of its chunks does not match its id");
  co_return co_await send(std::move(chunk));
}

Task<Status> ManifestCopy::provide(std::map<ChunkId, chunker::Extent> used) {
  std::vector<ChunkId> chunks, known;
  for (const auto& each : used) chunks.push_back(each.first);
  CO_ASSIGN_OR_RETURN(const auto records, co_await link_.to.files.find_chunks(chunks, link_.to.timeout));
  for (std::size_t i = 0; i < chunks.size(); ++i) {
    provided_.put(chunks[i], true);
    if (records[i] && records[i]->readable() && records[i]->unreferenced_since == 0) known.push_back(chunks[i]);
  }
  if (!known.empty()) {
    const Status referred = co_await link_.to.files.refer(run_.opened().upload, known, link_.to.timeout);
    if (!referred.ok() && interrupts_mirror(referred.error())) co_return referred;
    // One of them was erased meanwhile.
    if (!referred.ok()) known.clear();
  }
  for (const auto& each : used)
    if (!std::ranges::binary_search(known, each.first)) CO_RETURN_IF_ERROR(co_await copy_chunk(each.second));
  co_return Status();
}

Task<Result<chunker::Manifest>> ManifestCopy::build() {
  CO_RETURN_IF_ERROR(co_await send_patches());
  const chunker::Manifest original = source_.inode.manifest.value_or(chunker::Manifest());
  CO_RETURN_IF_ERROR(chunker::validate(original));
  CachedNodes nodes(reader_);
  FileExtents extents(link_.env.loop(), reader_, nodes, original, patches_.log);
  for (std::uint64_t at = 0, size = source_.inode.size; at < size;) {
    CO_ASSIGN_OR_RETURN(const auto parts, from_source(co_await extents.find(at, size, kReferredAtOnce)));
    std::map<ChunkId, chunker::Extent> used;
    for (const FilePart& part : parts) {
      const chunker::Extent& extent = part.stored.extent;
      if (add_part(part) && !extent.is_hole() && !provided_.find(extent.chunk)) used.emplace(extent.chunk, extent);
      at += part.length;
    }
    if (!used.empty()) CO_RETURN_IF_ERROR(co_await provide(std::move(used)));
    CO_RETURN_IF_ERROR(co_await run_.add_nodes(builder_.take_nodes()));
  }
  chunker::Manifest manifest = builder_.finish();
  CO_RETURN_IF_ERROR(co_await run_.add_nodes(builder_.take_nodes()));
  CO_RETURN_IF_ERROR(co_await run_.finish());
  co_return manifest;
}

}  // namespace

Task<Result<Inode>> copy_content(MirrorLink& link, const OpenedFile& source, std::string path, Attributes attributes,
                                 std::optional<Inode> present) {
  if (source.inode.has_content_record() && !source.content) co_return Error(Code::damaged, "its content is missing");
  if (source.inode.small()) {
    CO_RETURN_IF_ERROR(co_await link.will_send(source.inode.size));
    FileOperation store = op::Store{source.content.value_or(ByteVector()), attributes, std::nullopt};
    auto stored = co_await link.apply(path, std::move(store));
    // Otherwise the policy of the target demands chunks.
    if (!stored.is(Code::too_large)) co_return stored;
  }
  const std::size_t needed = std::clamp<std::uint64_t>(source.inode.size, kMiB, kMirrorWindow);
  CO_ASSIGN_OR_RETURN(const Permit memory, co_await link.memory.acquire(needed));
  CO_ASSIGN_OR_RETURN(const OpenedUpload upload, co_await link.to.files.open_upload(path, 0, link.to.timeout));
  StoreOptions options;
  options.window_bytes = kMirrorWindow;
  // Many chunks share a link that may be slow. Substitutes would only add to that.
  options.send.put_timeout = 10 * link.to.timeout;
  options.send.slow_after = link.to.timeout;
  UploadRun run(link.env, link.to.files, link.to.holders, upload, options);
  ManifestCopy copy(link, source, run);
  auto manifest = co_await copy.build();
  co_await run.stop();
  // The upload stays open, so that the next attempt finds its chunks.
  if (!manifest.ok()) co_return manifest.error();
  if (present && present->etag == manifest->etag) {
    CO_RETURN_IF_ERROR(co_await link.to.files.abort_upload(upload.upload, link.to.timeout));
    co_return std::move(*present);
  }
  FileOperation commit =
      CommitRequest{.upload = upload.upload, .manifest = std::move(*manifest), .attributes = std::move(attributes)};
  co_return co_await link.apply(std::move(path), std::move(commit));
}

}  // namespace vnetfs::node
