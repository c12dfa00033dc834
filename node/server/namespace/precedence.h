// An optimistic change that takes several round trips would never succeed beside a program that writes the same file
// without a pause. So a change that has found its file changed several times claims precedence: it reserves the record
// of the inode at its leader, and other changes give way until it has ended.
#pragma once

#include <map>
#include <utility>

#include "base/env.h"
#include "dht/records.h"

namespace vnetfs::node {

// Of one change, over all its attempts. release() must be awaited if is_claimed().
class Precedence {
 public:
  Precedence(Env& env, dht::Records& records) : env_(env), records_(records) {}

  // Most changes need only one attempt, and do not note what they read.
  void note_failed_attempt() { has_failed_ = true; }
  bool has_failed() const { return has_failed_; }
  // The client has made the failed attempts.
  void claim_at_once() { has_failed_ = claims_at_once_ = true; }
  // An attempt has found this version of an inode. Claims precedence if that is due.
  Task<void> note_read(dht::Key inode, dht::Version version, Duration timeout);
  // What the other change does meanwhile is no reason to claim precedence over it.
  void note_gave_way();
  // Whether that has happened since the last call.
  bool take_gave_way() { return std::exchange(gave_way_, false); }

  bool is_claimed() const;
  Task<void> release();

 private:
  struct Seen {
    dht::Version version = 0;
    unsigned changes = 0;
    bool reserved = false;
  };

  Env& env_;
  dht::Records& records_;
  bool has_failed_ = false, claims_at_once_ = false, gave_way_ = false;
  std::map<dht::Key, Seen> inodes_;
};

}  // namespace vnetfs::node
