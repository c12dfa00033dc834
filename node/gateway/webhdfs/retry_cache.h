// Recognizes a rename or deletion that Hadoop repeats because the first node has not answered. See README.md.
#pragma once

#include <functional>

#include "base/env.h"
#include "dht/records.h"

namespace vnetfs::gateway::webhdfs {

using CommitRecords = std::function<Task<Result<dht::Commit>>(dht::Batch)>;

// What a request has found before it changes anything.
struct Intent {
  Id file;                   // zero: the path does not exist
  bool moves_into = false;   // the destination is a directory, in which the file keeps its name
  bool target_free = false;  // the new path does not exist
  VORTEX_FIELDS(file, moves_into, target_free, kExtensions)
};

// The record of one request, from before its change until its response is sent.
class RetryCacheEntry {
 public:
  // `commit` must outlive it. If that is empty, every request counts as new.
  RetryCacheEntry(Env& env, const CommitRecords& commit) : env_(env), commit_(commit) {}

  // Waits for an equal request. If that stays unanswered and is about the same file, returns true and its `intent`.
  Task<Result<bool>> begin(Id request, Intent& intent);
  // False if an equal request has taken over the record, and reports the success in place of this one.
  Task<Result<bool>> is_held();
  // After the client was told the outcome.
  Task<void> end();

 private:
  Task<Result<dht::Commit>> replace(dht::Version version, std::optional<ByteVector> value);

  Env& env_;
  const CommitRecords& commit_;
  dht::Key key_;
  ByteVector value_;
  dht::Version version_ = 0;  // 0: the request has no record
  Instant written_;
};

}  // namespace vnetfs::gateway::webhdfs
