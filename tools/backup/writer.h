// Writes the objects and entries of a backup, wherever they come from.
#pragma once

#include <set>

#include "base/semaphore.h"
#include "tools/backup/repository.h"

namespace vnetfs::backup {

inline constexpr std::size_t kExtentsInList = 1024;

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

  // Appends an extent to the entry. Long lists of them become objects.
  Task<Status> add_extent(Extent extent, Entry& entry);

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

// An entry as a page has it, and what is needed to count it and to place it.
struct EncodedEntry {
  ByteVector bytes;
  std::uint32_t depth = 0;
  std::string name;
  node::FileType type = node::FileType::regular;
  std::uint64_t size = 0;
  bool ends_page = false;

  static EncodedEntry of(const std::string& path, const Entry& entry, ByteVector bytes);
};

// Collects entries in pages, and adds their totals and the pages to a summary.
class PageWriter {
 public:
  // The arguments must outlive it.
  PageWriter(ObjectWriter& objects, Summary& summary) : objects_(objects), summary_(summary) {}

  // Return whether the page must end. `path`: below the top directory.
  bool append(const EncodedEntry& entry);
  bool append(const std::string& path, const Entry& entry);
  // Stores the current page. Must also be called after the last entry.
  Task<Status> end_page();

 private:
  ObjectWriter& objects_;
  Summary& summary_;
  ByteVector page_;
};

}  // namespace vnetfs::backup
