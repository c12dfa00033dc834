#include "tools/backup/file_saver.h"

#include <algorithm>

#include "base/hash.h"
#include "base/join_or_cancel.h"
#include "chunker/salt.h"
#include "node/client/transfer/cached_nodes.h"
#include "node/model/schema/patches.h"

namespace vnetfs::backup {

// The chunks of one file that are being saved.
class FileSaver::Transfers {
 public:
  explicit Transfers(Loop& loop) : tasks_(loop) {}
  bool running(const ChunkId& chunk) const { return running_.contains(chunk); }
  void start(const ChunkId& chunk, Task<Status> task, Permit permit) {
    running_.insert(chunk);
    tasks_.spawn(follow(chunk, std::move(task), std::move(permit)));
  }
  const Status& status() const { return status_; }
  Task<void> join() { return join_or_cancel(tasks_); }

 private:
  Task<void> follow(ChunkId chunk, Task<Status> task, Permit) {
    const Status done = co_await std::move(task);
    if (status_.ok()) status_ = done;
    running_.erase(chunk);
  }

  std::set<ChunkId> running_;
  Status status_;
  TaskGroup tasks_;
};

FileSaver::FileSaver(remote::Remote& from, ObjectWriter& objects, remote::Progress& progress, std::uint64_t rate)
    : from_(from),
      objects_(objects),
      progress_(progress),
      chunks_(from.env.loop(), kChunksAtOnce),
      copied_(from.env.loop()),
      rate_(from.env, static_cast<double>(rate), std::max(static_cast<double>(rate), 1.0)) {}

Task<Status> FileSaver::save(std::string path, Entry& entry) {
  node::OpenedFile file{.inode = entry.inode, .path = path};
  Status saved = co_await save_version(file, false, entry);
  for (unsigned attempt = 1; saved.is(Code::stale) && attempt < kAttemptsMax; ++attempt) {
    CO_ASSIGN_OR_RETURN(file, co_await from_.files.open(path, from_.timeout));
    if (file.inode.type != node::FileType::regular) co_return Code::not_found;
    saved = co_await save_version(file, true, entry);
  }
  if (saved.is(Code::stale)) co_return Error(Code::damaged, "its chunks are missing, or it is replaced all the time");
  entry.inode = portable(std::move(file.inode));
  co_return saved;
}

Task<Status> FileSaver::save_version(node::OpenedFile& file, bool opened, Entry& entry) {
  entry.extent_lists.clear();
  entry.extents.clear();
  entry.patches.clear();
  entry.first_chunk = ChunkId();
  if (file.inode.size == 0) co_return Status();
  if (file.inode.small()) co_return co_await save_small(file, opened);
  if (file.inode.patched && !opened) co_return Code::stale;
  if (file.inode.patched && !file.content) co_return Error(Code::internal, "the response lacks the file's patches");
  // A backup has no write log: its extents are in their places.
  std::optional<node::WriteLog> log;
  if (file.inode.patched) {
    CO_ASSIGN_OR_RETURN(node::Patches patches, node::Patches::decode(*file.content));
    log.swap(patches.log);
    entry.patches = patches.encode();
  }
  CO_RETURN_IF_ERROR(chunker::validate(*file.inode.manifest));
  node::ChunkReader reader(from_.env, from_.files, from_.holders, node::ReadOptions(), node::ReadFile(file));
  node::CachedNodes nodes(reader);
  node::FileExtents extents(from_.env.loop(), reader, nodes, *file.inode.manifest, std::move(log));
  Transfers transfers(from_.env.loop());
  Status saved = co_await save_extents(extents, file.inode.size, reader, &transfers, entry);
  co_await transfers.join();
  if (saved.ok()) saved = transfers.status();
  // A key that may not read everything gets no chunks of which the file uses only a part.
  if (saved.is(Code::permission_denied)) {
    entry.extent_lists.clear();
    entry.extents.clear();
    entry.first_chunk = ChunkId();
    saved = co_await save_extents(extents, file.inode.size, reader, nullptr, entry);
  }
  // The content was replaced since the file was listed or opened.
  if (saved.is(Code::not_found)) co_return Code::stale;
  co_return saved;
}

Task<Status> FileSaver::save_small(node::OpenedFile& file, bool opened) {
  if (!opened) {
    const bool known = co_await objects_.has(key_of_small_file(file.inode.etag));
    if (!known) co_return Code::stale;
    co_return Status();
  }
  if (!file.content || file.content->size() != file.inode.size)
    co_return Error(Code::damaged, "its content does not match its recorded size");
  file.inode.etag = chunker::etag_of_inline(*file.content);
  CO_RETURN_IF_ERROR(co_await objects_.add(key_of_small_file(file.inode.etag), *file.content));
  co_return co_await count_read(file.content->size());
}

Task<Status> FileSaver::save_extents(node::FileExtents& extents, std::uint64_t size, node::ChunkReader& reader,
                                     Transfers* transfers, Entry& entry) {
  for (std::uint64_t at = 0; at < size;) {
    CO_ASSIGN_OR_RETURN(const std::vector<node::FilePart> found, co_await extents.find(at, size, kExtentsInList));
    for (const node::FilePart& placed : found) {
      at += placed.length;
      const chunker::Extent part = placed.extent();
      Extent extent{part.chunk, part.chunk_offset, part.length};
      const ObjectKey key{ObjectKind::chunk, part.chunk};
      bool known = part.is_hole() || (transfers && transfers->running(part.chunk));
      if (!known) known = co_await objects_.has(key);
      if (!known && !transfers) {
        CO_ASSIGN_OR_RETURN(extent, co_await copy_extent(reader, placed));
      }
      CO_RETURN_IF_ERROR(co_await objects_.add_extent(extent, entry));
      if (known || !transfers) continue;
      CO_ASSIGN_OR_RETURN(Permit permit, co_await chunks_.acquire(1));
      CO_RETURN_IF_ERROR(transfers->status());
      transfers->start(part.chunk, save_chunk(reader, placed.stored), std::move(permit));
    }
  }
  co_return Status();
}

// Saves the bytes of an extent like a chunk of their own.
Task<Result<Extent>> FileSaver::copy_extent(node::ChunkReader& reader, node::FilePart part) {
  CO_ASSIGN_OR_RETURN(const Buffer bytes,
                      co_await reader.read(part.stored.extent, part.stored.offset, part.from, part.length));
  auto hash = [&bytes] { return content_hash(bytes); };
  const Id id = co_await from_.env.pool().run(hash);
  const ObjectKey key{ObjectKind::chunk, id};
  const bool known = co_await objects_.has(key);
  if (!known) CO_RETURN_IF_ERROR(co_await objects_.add(key, bytes));
  CO_RETURN_IF_ERROR(co_await count_read(bytes.size()));
  co_return Extent{id, 0, part.length};
}

// Files that share a chunk take turns, so that it is read once, and each of them learns if that fails.
Task<Status> FileSaver::save_chunk(node::ChunkReader& reader, chunker::FileExtent placed) {
  const ObjectKey key{ObjectKind::chunk, placed.extent.chunk};
  while (!copying_.insert(key.hash).second) {
    const bool woken = co_await copied_.wait();
    if (!woken) co_return Code::cancelled;
  }
  Status copied;
  const bool known = co_await objects_.has(key);
  if (!known) copied = co_await copy_chunk(reader, placed);
  copying_.erase(key.hash);
  copied_.notify_all();
  co_return copied;
}

// Copies the whole chunk, so that it need not be read again when a change divides the extent.
Task<Status> FileSaver::copy_chunk(node::ChunkReader& reader, chunker::FileExtent placed) {
  const chunker::Extent& extent = placed.extent;
  const ObjectKey key{ObjectKind::chunk, extent.chunk};
  // Most extents are whole chunks, and are read faster as extents. For a compressed one, only its hash tells.
  const bool may_be_whole = extent.compressed || extent.stored_size == chunker::kHeaderSize + extent.length;
  if (extent.chunk_offset == 0 && may_be_whole) {
    CO_ASSIGN_OR_RETURN(const Buffer bytes, co_await reader.read(extent, placed.offset, 0, extent.length));
    auto hash = [&bytes] { return content_hash(bytes); };
    const Id id = co_await from_.env.pool().run(hash);
    if (chunker::is_id_of(extent.chunk, id)) {
      CO_RETURN_IF_ERROR(co_await objects_.add(key, bytes, chunker::salt_of(extent.chunk, id)));
      co_return co_await count_read(bytes.size());
    }
  }
  CO_ASSIGN_OR_RETURN(const ByteVector whole, co_await reader.load(extent.chunk));
  // Holders do not hash all that they are sent. An object with a wrong name would also be taken for the right chunk.
  auto hash_whole = [&whole] { return content_hash(whole); };
  const Id found = co_await from_.env.pool().run(hash_whole);
  if (!chunker::is_id_of(extent.chunk, found))
    co_return Error(Code::damaged, "one of its chunks does not match its id");
  CO_RETURN_IF_ERROR(co_await objects_.add(key, whole, chunker::salt_of(extent.chunk, found)));
  co_return co_await count_read(whole.size());
}

Task<Status> FileSaver::count_read(std::size_t bytes) {
  bytes_read_ += bytes;
  progress_.moved(bytes);
  return rate_.take(static_cast<double>(bytes));
}

}  // namespace vnetfs::backup
