// The lock of a command on backups in an S3 store (docs/formats/backup.md).
#pragma once

#include "net/s3/bucket.h"
#include "tools/backup/storage.h"

namespace vnetfs::backup {

class S3Lock {
 public:
  static constexpr const char* kPrefix = "locks/";
  // The upper limit of the timeout of a request, and of the time for its retries.
  static constexpr Duration kRequestTimeMax = seconds(60);

  // The arguments must outlive it.
  S3Lock(Env& env, s3_client::Bucket& bucket) : env_(env), bucket_(bucket) {}

  // `in_use` if another command is in the way. Call release() also then.
  Task<Status> acquire(Storage::Use use);
  // Renews the lock periodically until it is cancelled.
  Task<void> keep_renewed();
  // Fails if other commands might ignore the lock before a request that begins now has ended.
  Status check() const;
  // Like check(), but also asks the store, since the clock of a paused machine stands still, and that of the store may
  // jump.
  Task<Status> confirm();
  Task<void> release();

 private:
  Task<Status> write();

  Env& env_;
  s3_client::Bucket& bucket_;
  std::string key_;
  std::optional<Instant> renewed_;
  bool taken_ = false;
};

}  // namespace vnetfs::backup
