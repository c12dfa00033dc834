// Copies the contents of files into a backup directory.
#pragma once

#include <set>

#include "base/event.h"
#include "base/semaphore.h"
#include "base/token_bucket.h"
#include "node/client/transfer/file_extents.h"
#include "tools/backup/repository.h"
#include "tools/remote/progress.h"
#include "tools/remote/remote.h"

namespace vnetfs::backup {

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

}  // namespace vnetfs::backup
