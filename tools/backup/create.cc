#include "tools/backup/create.h"

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "base/event.h"
#include "base/hash.h"
#include "base/join_or_cancel.h"
#include "base/pending_result.h"
#include "base/semaphore.h"
#include "base/token_bucket.h"
#include "chunker/salt.h"
#include "node/client/remote/directory_cursor.h"
#include "node/client/transfer/cached_nodes.h"
#include "node/client/transfer/file_extents.h"
#include "node/model/protocol/directory_address.h"
#include "node/model/protocol/trash_messages.h"
#include "node/model/schema/patches.h"
#include "tools/backup/accounts.h"
#include "tools/backup/entry_reader.h"
#include "tools/backup/saved_ledger.h"
#include "tools/remote/file_text.h"

namespace vnetfs::backup {
namespace {

constexpr std::size_t kSavedAtOnce = 64;
// A page ends after one in so many names. So a change leaves the other pages as they are.
constexpr std::uint64_t kPageEntriesMean = 128;
constexpr std::size_t kPageBytesMax = 512 * kKiB;
// So many files in a row that cannot be reached mean that the cluster has failed, not the files.
constexpr unsigned kUnreachableInRowMax = 16;

// Adds objects to a backup directory from coroutines. They are made durable in batches, with one sync for each.
class ObjectWriter {
 public:
  // The arguments must outlive it.
  ObjectWriter(Env& env, const Repository& repository) : env_(env), repository_(repository), syncing_(env.loop(), 1) {}

  // Whether the object exists, or will after finish().
  Task<bool> has(ObjectKey key) {
    const Id name = repository_.name_of(key);
    if (pending_.contains(name)) co_return true;
    auto look = [this, &name] { return repository_.has(name); };
    co_return co_await env_.pool().run(look);
  }

  // `key` must be that of `content`, which must outlive the call.
  Task<Status> add(ObjectKey key, ByteView content, std::uint64_t id_salt = 0) {
    const Id name = repository_.name_of(key), salt = env_.random().id();
    if (!status_.ok() || !pending_.insert(name).second) co_return status_;
    auto stage = [&]() -> Result<std::uint64_t> {
      if (repository_.has(name)) return std::uint64_t(0);
      return repository_.stage(name, key.kind, content, salt, id_salt);
    };
    auto size = co_await env_.pool().run(stage);
    if (!size.ok() && status_.ok()) status_ = size.error();
    if (!size.ok() || *size == 0) {
      pending_.erase(name);
      co_return status_;
    }
    staged_.push_back(name);
    staged_bytes_ += *size;
    bytes_written_ += *size;
    if (staged_.size() < kBatchObjects && staged_bytes_ < kBatchBytes) co_return status_;
    co_return co_await finish();
  }

  // Publishes all objects. No other call may be in progress.
  Task<Status> finish() {
    const std::vector<Id> names = std::exchange(staged_, std::vector<Id>());
    staged_bytes_ = 0;
    CO_ASSIGN_OR_RETURN(const Permit lock, co_await syncing_.acquire(1));
    auto publish = [this, &names] { return repository_.publish(names); };
    const Status published = co_await env_.pool().run(publish);
    if (status_.ok()) status_ = published;
    for (const Id& name : names) pending_.erase(name);
    co_return status_;
  }

  // The first failure to write. After it, objects that has() has promised may be missing.
  const Status& status() const { return status_; }
  const Repository& repository() const { return repository_; }
  std::uint64_t bytes_written() const { return bytes_written_; }

 private:
  // A power cut costs at most about so much work.
  static constexpr std::size_t kBatchObjects = 16 * 1024, kBatchBytes = 256 * kMiB;

  Env& env_;
  const Repository& repository_;
  std::set<Id> pending_;    // being written, or not published yet
  std::vector<Id> staged_;  // written
  std::uint64_t staged_bytes_ = 0, bytes_written_ = 0;
  Semaphore syncing_;
  Status status_;
};

// Copies the content of files from a cluster into a backup directory, except for what is there already.
// Several files may be saved at once. They share one limit for the chunks in memory.
class FileSaver {
 public:
  // The references must outlive it. `rate`: bytes per second that are read; 0: no limit.
  FileSaver(remote::Remote& from, ObjectWriter& objects, remote::Progress& progress, std::uint64_t rate);

  // Takes an entry with the inode from a listing, and completes it for the backup. If the file has changed since, its
  // present version is saved. `not_found` if it is gone.
  Task<Status> save(std::string path, Entry& entry);
  std::uint64_t bytes_read() const { return bytes_read_; }

 private:
  static constexpr std::size_t kChunksAtOnce = 12;
  static constexpr std::size_t kExtentsInList = 1024;
  static constexpr unsigned kAttemptsMax = 5;
  class Transfers;

  // `stale` if the file must be opened (again).
  Task<Status> save_version(node::OpenedFile& file, bool opened, Entry& entry);
  Task<Status> save_small(node::OpenedFile& file, bool opened);
  // Without `transfers`, only the bytes that the file uses are saved, for one extent after another.
  Task<Status> save_extents(node::FileExtents& extents, std::uint64_t size, node::ChunkReader& reader,
                            Transfers* transfers, Entry& entry);
  Task<Result<Extent>> copy_extent(node::ChunkReader& reader, node::FilePart part);
  Task<Status> add_extent(Extent extent, Entry& entry);
  Task<Status> save_chunk(node::ChunkReader& reader, chunker::FileExtent placed);
  Task<Status> copy_chunk(node::ChunkReader& reader, chunker::FileExtent placed);
  Task<Status> count_read(std::size_t bytes);

  remote::Remote& from_;
  ObjectWriter& objects_;
  remote::Progress& progress_;
  Semaphore chunks_;
  std::set<ChunkId> copying_;
  Event copied_;
  TokenBucket rate_;
  std::uint64_t bytes_read_ = 0;
};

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
      CO_RETURN_IF_ERROR(co_await add_extent(extent, entry));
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
  auto hash = [&bytes] { return sha256(bytes); };
  const Id id = co_await from_.env.pool().run(hash);
  const ObjectKey key{ObjectKind::chunk, id};
  const bool known = co_await objects_.has(key);
  if (!known) CO_RETURN_IF_ERROR(co_await objects_.add(key, bytes));
  CO_RETURN_IF_ERROR(co_await count_read(bytes.size()));
  co_return Extent{id, 0, part.length};
}

Task<Status> FileSaver::add_extent(Extent extent, Entry& entry) {
  entry.extents.push_back(extent);
  if (entry.first_chunk.is_zero()) entry.first_chunk = extent.chunk;
  if (entry.extents.size() < kExtentsInList) co_return Status();
  const ByteVector list = encode(entry.extents);
  const ObjectKey key = key_of_content(ObjectKind::extents, list);
  entry.extents.clear();
  entry.extent_lists.push_back(key.hash);
  co_return co_await objects_.add(key, list);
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
    auto hash = [&bytes] { return sha256(bytes); };
    const Id id = co_await from_.env.pool().run(hash);
    if (chunker::is_id_of(extent.chunk, id)) {
      CO_RETURN_IF_ERROR(co_await objects_.add(key, bytes, chunker::salt_of(extent.chunk, id)));
      co_return co_await count_read(bytes.size());
    }
  }
  CO_ASSIGN_OR_RETURN(const ByteVector whole, co_await reader.load(extent.chunk));
  // Holders do not hash all that they are sent. An object with a wrong name would also be taken for the right chunk.
  auto hash_whole = [&whole] { return sha256(whole); };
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

// The quotas and retention policies, which a listing does not contain, as they are now.
// By the ids of all directories that the access key may read.
Task<Result<std::map<Id, DirectoryPolicies>>> read_policies(remote::Remote& from) {
  std::map<Id, DirectoryPolicies> all;
  net::ListPoliciesRequest request;
  while (true) {
    CO_ASSIGN_OR_RETURN(auto page, co_await from.files.call<net::ListPolicies>(request, true, from.timeout));
    for (const net::ListedPolicy& listed : page.policies) {
      DirectoryPolicies& own = all[listed.directory];
      if (const auto* quota = std::get_if<node::QuotaRecord>(&listed.record)) own.quota = *quota;
      if (const auto* retention = std::get_if<node::RetentionPolicy>(&listed.record)) own.retention = *retention;
    }
    if (!page.next) co_return all;
    request.from = std::move(*page.next);
  }
}

// Gives the saved entry a policy if its first chunk is to have another number of copies than `usual`. Does nothing if
// the cluster does not tell that, as for keys that may not read everything.
Task<void> note_replicas(remote::Remote& from, std::string path, std::uint8_t usual, Entry& entry) {
  if (entry.first_chunk.is_zero()) co_return;
  const std::vector<ChunkId> chunks(1, entry.first_chunk);
  auto found = co_await from.files.find_chunks(chunks, from.timeout);
  if (found.is(Code::permission_denied) || found.is(Code::expired)) {
    // That returns the token for the chunk.
    auto opened = co_await from.files.open(std::move(path), from.timeout);
    if (opened.ok()) found = co_await from.files.find_chunks(chunks, from.timeout);
  }
  if (!found.ok() || !found->front()) co_return;
  const node::ChunkRecord& record = *found->front();
  // Without a size, the record has only the holders. A number of copies would turn off the code of the restored file.
  if (record.stored_size == 0 || record.code.coded() || record.replicas == usual) co_return;
  entry.inode.policy.emplace().replicas = record.replicas;
}

// Lists the tree in order, saves several files at once, and writes their entries in the order of the listing.
class TreeSaver {
 public:
  TreeSaver(remote::Remote& from, const Repository& repository, CreateOptions options, remote::Progress& progress,
            Created& created)
      : from_(from),
        options_(std::move(options)),
        progress_(progress),
        created_(created),
        summary_(created.summary),
        objects_(from.env, repository),
        files_(from, objects_, progress, options_.rate),
        tasks_(from.env.loop()) {}

  Task<Status> run();

 private:
  struct Slot {
    explicit Slot(Loop& loop) : saved(loop) {}
    std::string path;  // below the top directory
    std::string address;
    Entry entry;
    std::uint8_t usual_replicas = 0;  // of its directory
    PendingResult<> saved;
  };

  Task<Status> walk();
  Task<Status> save_administration();
  Task<Status> add(std::string address, std::uint32_t depth, node::ListedInode named, std::uint8_t replicas);
  Task<Status> add_entries(std::string address, Id directory, std::uint32_t depth, std::uint8_t replicas);
  Task<void> save(Slot& slot);
  Task<Status> write_first();
  // Fails unless the backup can continue without this file or directory.
  Status leave_out(const std::string& path, const Error& error);
  Task<Status> end_page();

  remote::Remote& from_;
  const CreateOptions options_;
  remote::Progress& progress_;
  Created& created_;
  Summary& summary_;
  ObjectWriter objects_;
  FileSaver files_;
  std::map<Id, DirectoryPolicies> policies_;
  std::deque<std::unique_ptr<Slot>> slots_;
  std::string path_;  // of the entry that is being added, below the top directory
  ByteVector page_;
  unsigned unreachable_in_row_ = 0;
  TaskGroup tasks_;
};

Task<Status> TreeSaver::run() {
  Status done = co_await walk();
  co_await tasks_.stop();
  if (done.ok()) done = co_await objects_.finish();
  created_.bytes_read = files_.bytes_read();
  created_.bytes_written = objects_.bytes_written();
  summary_.left_out = created_.left_out.count;
  co_return done;
}

Task<Status> TreeSaver::save_administration() {
  auto access = co_await read_access(from_, summary_.path);
  summary_.administration.access_unknown = !access.ok();
  if (access.is(Code::permission_denied)) co_return Status();
  Status saved;
  if (!access.ok()) saved = remote::about("cannot read the accounts", access.error());
  if (access.ok()) summary_.administration.access = std::move(access->records);
  if (access.ok() && access->has_ledger) {
    const AddChunk add_chunk = [this](ObjectKey key, ByteView content) { return objects_.add(key, content); };
    saved = co_await save_ledger(from_, objects_.repository(), add_chunk, summary_);
    if (!saved.ok()) saved = remote::about("cannot read the ledger", saved.error());
  }
  if (saved.is(Code::cancelled)) co_return saved;
  if (!saved.ok()) created_.left_out.add(summary_.path, saved.error());
  co_return objects_.status();
}

Task<Status> TreeSaver::walk() {
  auto top = co_await from_.names.stat(options_.read_at, true, from_.timeout);
  if (!top.ok()) co_return from_.failed(remote::Attempt::read, summary_.path, top.error());
  auto policies = co_await read_policies(from_);
  if (policies.is(Code::cancelled)) co_return policies.error();
  // The files matter more, and may be readable although a partition is not.
  if (!policies.ok()) created_.left_out.add(summary_.path, remote::about("cannot read the policies", policies.error()));
  if (policies.ok()) policies_ = std::move(*policies);
  CO_RETURN_IF_ERROR(co_await save_administration());
  node::ListedInode named{.inode = std::move(*top)};
  CO_RETURN_IF_ERROR(co_await add(options_.read_at, 0, std::move(named), 0));
  while (!slots_.empty()) CO_RETURN_IF_ERROR(co_await write_first());
  // If the directory has disappeared, so have files that would be missed otherwise.
  top = co_await from_.names.stat(options_.read_at, true, from_.timeout);
  if (top.is(Code::not_found) && summary_.from_snapshot) co_return Code::stale;
  if (!top.ok()) co_return from_.failed(remote::Attempt::read, summary_.path, top.error());
  co_return co_await end_page();
}

Task<Status> TreeSaver::add(std::string address, std::uint32_t depth, node::ListedInode named, std::uint8_t replicas) {
  if (slots_.size() == kSavedAtOnce) CO_RETURN_IF_ERROR(co_await write_first());
  const node::FileType type = named.inode.type;
  Slot& slot = *slots_.emplace_back(std::make_unique<Slot>(from_.env.loop()));
  slot.path = path_;
  slot.address = address;
  slot.usual_replicas = replicas;
  slot.entry.depth = depth;
  slot.entry.name = std::move(named.name);
  slot.entry.inode = std::move(named.inode);
  if (type == node::FileType::regular) {
    tasks_.spawn(save(slot));
    co_return Status();
  }
  const Id id = slot.entry.inode.id;
  if (const auto own = policies_.find(id); own != policies_.end()) summary_.policies[path_] = own->second;
  slot.entry.inode = portable(std::move(slot.entry.inode));
  slot.saved.set(Status());
  if (type != node::FileType::directory) co_return Status();
  replicas = slot.entry.inode.policy.value_or(node::FilePolicy()).copies();
  co_return co_await add_entries(std::move(address), id, depth + 1, replicas);
}

Task<Status> TreeSaver::add_entries(std::string address, Id directory, std::uint32_t depth, std::uint8_t replicas) {
  const std::size_t length = path_.size();
  node::DirectoryCursor cursor(from_.names, address, from_.timeout);
  while (cursor.more()) {
    auto page = co_await cursor.next();
    if (!page.ok()) {
      if (!code_info(page.error().code()).retry_may_help) co_return leave_out(path_, page.error());
      co_return from_.failed(remote::Attempt::list, path_below(summary_.path, path_), page.error());
    }
    for (node::ListedInode& named : *page) {
      const std::string name = named.name;
      path_.append("/").append(name);
      CO_RETURN_IF_ERROR(
          co_await add(node::address_below(address, directory, name), depth, std::move(named), replicas));
      path_.resize(length);
    }
  }
  co_return Status();
}

Task<void> TreeSaver::save(Slot& slot) {
  Status saved = co_await files_.save(slot.address, slot.entry);
  if (saved.ok()) co_await note_replicas(from_, slot.address, slot.usual_replicas, slot.entry);
  slot.saved.set(std::move(saved));
}

Status TreeSaver::leave_out(const std::string& path, const Error& error) {
  RETURN_IF_ERROR(objects_.status());
  const bool gone = error.is(Code::not_found) || error.is(Code::not_directory) || error.is(Code::is_directory);
  if (gone && !summary_.from_snapshot) return Status();
  const bool unreachable = error.is(Code::unreachable) && ++unreachable_in_row_ < kUnreachableInRowMax;
  if (!gone && !unreachable && !error.is(Code::damaged) && !error.is(Code::invalid_path))
    return from_.failed(remote::Attempt::read, path_below(summary_.path, path), error);
  created_.left_out.add(path_below(summary_.path, path), error);
  return Status();
}

Task<Status> TreeSaver::write_first() {
  const Status saved = co_await slots_.front()->saved.wait();
  if (saved.is(Code::cancelled)) co_return saved;
  const std::unique_ptr<Slot> slot = std::move(slots_.front());
  slots_.pop_front();
  if (!saved.ok()) co_return leave_out(slot->path, saved.error());
  const node::Inode& inode = slot->entry.inode;
  ++(inode.type == node::FileType::directory ? summary_.directories : summary_.files);
  if (inode.type == node::FileType::regular) {
    unreachable_in_row_ = 0;
    summary_.bytes += inode.size;
    progress_.file(slot->path, 0);
  }
  append_entry(slot->entry, page_);
  if (page_.size() < kPageBytesMax && xxh3(as_bytes(slot->path)) % kPageEntriesMean != 0) co_return Status();
  co_return co_await end_page();
}

Task<Status> TreeSaver::end_page() {
  if (page_.empty()) co_return Status();
  const ObjectKey key = key_of_content(ObjectKind::page, page_);
  summary_.pages.push_back(key.hash);
  CO_RETURN_IF_ERROR(co_await objects_.add(key, page_));
  page_.clear();
  co_return Status();
}

}  // namespace

Task<Status> create_backup(remote::Remote& from, const Repository& repository, CreateOptions options,
                           remote::Progress& progress, Created& created) {
  TreeSaver saver(from, repository, std::move(options), progress, created);
  CO_RETURN_IF_ERROR(co_await saver.run());
  const Id salt = from.env.random().id();
  auto add = [&] { return repository.add(created.summary, salt); };
  co_return co_await from.env.pool().run(add);
}

}  // namespace vnetfs::backup
