#include "node/client/mirror/content_copy.h"

#include <algorithm>
#include <map>

#include "base/bounded_tasks.h"
#include "base/hash.h"
#include "chunker/salt.h"
#include "node/client/mirror/mirrored_attributes.h"
#include "node/client/transfer/cached_nodes.h"
#include "node/client/transfer/file_extents.h"
#include "node/client/transfer/storer.h"
#include "node/model/schema/patches.h"
#include "node/model/schema/value_form.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kMirrorWindow = MirrorLink::kMemory / 2;

// One file without a reachable copy must not stop the mirror.
template <class T>
Result<T> from_source(Result<T> read) {
  if (read.ok() || read.is(Code::cancelled)) return read;
  return Error(Code::damaged, "cannot read it: " + std::string(read.error().message()));
}

// Builds the manifest of the copy in an upload. The write log and the patches become ordinary extents.
class ManifestCopy {
 public:
  ManifestCopy(MirrorLink& link, const OpenedFile& source, UploadRun& run, std::uint64_t bytes_max)
      : link_(link),
        source_(source),
        run_(run),
        bytes_max_(bytes_max),
        adding_(link.env.loop(), 1),
        reader_(link.env, link.from.files, link.from.holders, ReadOptions(), ReadFile(source)) {}

  Task<Result<chunker::Manifest>> build();
  // Whether build() has failed because it would have to send more than `bytes_max`.
  bool too_large() const { return missing_ > bytes_max_; }

 private:
  Task<Status> send_patches();
  // Returns whether any of its bytes are used.
  bool add_part(const FilePart& part);
  Task<Status> provide(std::map<ChunkId, chunker::Extent> used);
  Task<Status> copy_chunk(chunker::Extent extent);
  Task<Status> send(chunker::StoredChunk chunk);
  Task<Status> send_once(const chunker::StoredChunk& chunk, std::vector<NodeId> owners);

  MirrorLink& link_;
  const OpenedFile& source_;
  UploadRun& run_;
  const std::uint64_t bytes_max_;
  std::uint64_t missing_ = 0;
  Semaphore adding_;
  Semaphore sending_{link_.env.loop(), kMirrorWindow};
  ChunkReader reader_;
  chunker::ManifestBuilder builder_;
  Patches patches_;
  chunker::Extent patched_;  // one chunk with all patches
  std::uint64_t patched_used_ = 0;
  LruCache<ChunkId, bool> provided_{16 * kReferredAtOnce};
};

// The first owner passes the chunk on to the others, where the upload finds it.
Task<Status> ManifestCopy::send_once(const chunker::StoredChunk& chunk, std::vector<NodeId> owners) {
  ChunkHolders& holders = link_.to.holders;
  const Duration timeout = link_.to.timeout;
  auto staged = co_await holders.touch(owners.front(), chunk.id, timeout);
  if (staged.is(Code::not_found)) {
    CO_RETURN_IF_ERROR(co_await link_.will_send(chunk.stored.size()));
    sending_.set_limit(holders.window(net::Direction::send, kMirrorWindow));
    CO_ASSIGN_OR_RETURN(const Permit permit, co_await sending_.acquire(chunk.stored.size()));
    sending_.set_limit(holders.window(net::Direction::send, kMirrorWindow));
    staged = co_await holders.put(owners.front(), chunk.id, form_of(chunk.header), chunk.stored, timeout);
  }
  CO_RETURN_IF_ERROR(staged);
  net::EncodeChunkRequest forward{.chunk = chunk.id, .targets = {owners.begin() + 1, owners.end()}};
  co_return co_await without_response(holders.encode(owners.front(), std::move(forward), Buffer(), timeout));
}

Task<Status> ManifestCopy::send(chunker::StoredChunk chunk) {
  const FilePolicy& policy = run_.opened().policy;
  std::vector<NodeId> owners =
      link_.to.holders.targets(std::string(policy.classes.at(0)), chunk.id, 2u * policy.copies());
  std::erase_if(owners, std::bind_front(&ChunkHolders::dead, &link_.to.holders));
  owners.resize(std::min<std::size_t>(owners.size(), policy.copies()));
  // Count the copies that the upload sends across the link.
  std::size_t copies = policy.chunks.code.coded() && chunk.stored.size() >= kCodedBytesMin ? 1 : owners.size();
  const bool relayed = copies > 1 && chunk.stored.size() >= SendOptions().probe_from;
  if (relayed && link_.to.holders.single_stream(net::Direction::send)) {
    copies = 1;  // the upload has it relayed
  } else if (relayed) {
    const Status sent = co_await send_once(chunk, std::move(owners));
    if (sent.ok()) copies = 0;
  }
  CO_RETURN_IF_ERROR(co_await link_.will_send(chunk.stored.size() * copies));
  CO_ASSIGN_OR_RETURN(const Permit alone, co_await adding_.acquire(1));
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
  CO_ASSIGN_OR_RETURN(ByteVector plain, from_source(co_await reader_.load(extent.chunk)));
  auto pack = [&plain, &extent] {
    const auto compression = extent.compressed ? chunker::Compression::lz4 : chunker::Compression::none;
    return chunker::pack(chunker::ChunkBuffer::copy_of(plain),
                         {.compression = compression, .salt = chunker::salt_of(extent.chunk, content_hash(plain))});
  };
  chunker::StoredChunk chunk = co_await link_.env.pool().run(pack);
  plain = ByteVector();
  if (chunk.id != extent.chunk) co_return Error(Code::damaged, "one of its chunks does not match its id");
  co_return co_await send(std::move(chunk));
}

Task<Status> ManifestCopy::provide(std::map<ChunkId, chunker::Extent> used) {
  std::vector<ChunkId> chunks, known;
  for (const auto& each : used) chunks.push_back(each.first);
  CO_ASSIGN_OR_RETURN(const auto records, co_await link_.to.files.find_chunks(chunks, link_.to.timeout));
  for (std::size_t i = 0; i < chunks.size(); ++i) {
    provided_.put(chunks[i], true);
    if (records[i] && records[i]->readable() && records[i]->unreferenced_since == 0) {
      known.push_back(chunks[i]);
    } else {
      missing_ += used[chunks[i]].stored_size;
    }
  }
  if (too_large()) co_return Code::too_large;
  if (!known.empty()) {
    const Status referred = co_await link_.to.files.refer(run_.opened().upload, known, link_.to.timeout);
    if (!referred.ok() && interrupts_mirror(referred.error())) co_return referred;
    // One of them was erased meanwhile.
    if (!referred.ok()) known.clear();
  }
  BoundedTasks tasks(link_.env.loop(), kMirrorWindow);
  for (const auto& each : used) {
    const std::size_t bytes = std::max<std::size_t>({each.second.stored_size, each.second.length, kMiB});
    if (!std::ranges::binary_search(known, each.first)) co_await tasks.start(copy_chunk(each.second), bytes);
  }
  co_return co_await tasks.join();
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

Task<Result<std::optional<Inode>>> copy_content(MirrorLink& link, const OpenedFile& source, std::string path,
                                                Attributes attributes, std::optional<Inode> present, bool only_small) {
  if (source.inode.has_content_record() && !source.content) co_return Error(Code::damaged, "its content is missing");
  // Its other names get the content, too, as in the source.
  const bool in_place = present && present->links > 1;
  if (source.inode.small()) {
    CO_RETURN_IF_ERROR(co_await link.will_send(source.inode.size));
    FileOperation store = op::Store{source.content.value_or(ByteVector()), attributes, std::nullopt};
    auto stored = co_await link.apply(path, std::move(store), in_place);
    if (stored.ok()) co_return std::optional(std::move(*stored));
    // Otherwise the policy of the target demands chunks.
    if (!stored.is(Code::too_large)) co_return stored.error();
  }
  const std::uint64_t bytes_max = only_small ? link.small_bytes_max() : UINT64_MAX;
  const std::size_t needed =
      std::clamp<std::uint64_t>(std::min(source.inode.size, bytes_max), 256 * kKiB, kMirrorWindow);
  Semaphore& memory = only_small ? link.small_memory : link.large_memory;
  CO_ASSIGN_OR_RETURN(const Permit reserved, co_await memory.acquire(needed));
  CO_ASSIGN_OR_RETURN(const OpenedUpload upload, co_await link.to.files.open_upload(path, 0, link.to.timeout));
  StoreOptions options;
  options.window_bytes = kMirrorWindow;
  UploadRun run(link.env, link.to.files, link.to.holders, upload, options);
  ManifestCopy copy(link, source, run, bytes_max);
  auto manifest = co_await copy.build();
  co_await run.stop();
  // The upload stays open, so that the next attempt finds its chunks.
  if (!manifest.ok() && !copy.too_large()) co_return manifest.error();
  if (!manifest.ok()) present.reset();
  if (!manifest.ok() ||
      (present && present->etag == manifest->file_etag() && is_same_object(present->attributes, attributes))) {
    CO_RETURN_IF_ERROR(co_await link.to.files.abort_upload(upload.upload, link.to.timeout));
    co_return present;
  }
  FileOperation commit =
      CommitRequest{.upload = upload.upload, .manifest = std::move(*manifest), .attributes = std::move(attributes)};
  CO_ASSIGN_OR_RETURN(present, co_await link.apply(std::move(path), std::move(commit), in_place));
  co_return present;
}

}  // namespace vnetfs::node
