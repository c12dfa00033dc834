// Adds objects to a backup directory from coroutines. They are made durable in batches, with one sync for each.
#pragma once

#include <set>
#include <vector>

#include "base/semaphore.h"
#include "tools/backup/repository.h"

namespace vnetfs::backup {

class ObjectWriter {
 public:
  // The arguments must outlive it.
  ObjectWriter(Env& env, const Repository& repository) : env_(env), repository_(repository), syncing_(env.loop(), 1) {}

  // Whether the object exists, or will after finish().
  Task<bool> has(ObjectKey key);
  // `key` must be that of `content`, which must outlive the call.
  Task<Status> add(ObjectKey key, ByteView content);
  // Publishes all objects. No other call may be in progress.
  Task<Status> finish();

  // The first failure to write. After it, objects that has() has promised may be missing.
  const Status& status() const { return status_; }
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

}  // namespace vnetfs::backup
