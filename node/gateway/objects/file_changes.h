// Changes of files that are made only if a file still has the version that the caller has seen.
#pragma once

#include <string>

#include "base/backoff.h"
#include "node/client/remote/client_parts.h"

namespace vnetfs::gateway {

// A file as it was when it was read.
struct ObjectFile {
  std::string path;
  node::Inode inode;

  ObjectFile() {}
  ObjectFile(std::string at, node::Inode found) : path(std::move(at)), inode(std::move(found)) {}
};

// Paces an operation that reads again and repeats its change because another client has interfered.
class ConflictLoop {
 public:
  // kBrief is for a conflict that a permanent condition can look like, such as a dangling symbolic link.
  static constexpr Duration kBrief = seconds(2), kLong = seconds(15);

  explicit ConflictLoop(Env& env, Duration limit = kLong) : env_(env), limit_(limit) {}
  // Precedes an attempt. The pauses and the time limit begin with the third call. `busy` after the limit.
  Task<Status> next(const char* message = "other clients change the object all the time; try again");
  unsigned calls() const { return calls_; }
  // See node::Change::contended.
  bool is_contended() const { return calls_ > kContendedAfter; }
  void restart() { calls_ = 0; }

 private:
  static constexpr unsigned kContendedAfter = 4;

  Env& env_;
  const Duration limit_;
  unsigned calls_ = 0;
  std::optional<Backoff> backoff_;
};

// These fail with `precondition_failed` if the file has changed or is gone.
Task<Status> remove_unchanged(node::ClientParts& client, const ObjectFile& file);
Task<Status> set_unchanged(node::ClientParts& client, const ObjectFile& file, node::AttributeChange attributes,
                           bool contended = false);
// This one also if the directory of `to` is missing.
Task<Status> move_unchanged(node::ClientParts& client, const ObjectFile& file, std::string to);

}  // namespace vnetfs::gateway
