// One pass of a mirror: makes the changed parts of the target equal to the source. It compares before it writes, so it
// can be repeated at any time. What changes meanwhile is left to a later pass.
#pragma once

#include <deque>
#include <set>

#include "node/client/mirror/mirror_link.h"
#include "node/client/remote/changed_paths.h"

namespace vnetfs::node {

// Relative paths that need another pass. In place of too many, it has the whole tree.
class PendingPaths {
 public:
  static constexpr std::size_t kBytesMax = 32 * kKiB;
  bool fits(const std::string& path) const { return bytes_ + path.size() <= kBytesMax; }
  void add(const std::string& path);
  const std::set<std::string>& all() const { return paths_; }

 private:
  std::set<std::string> paths_;
  std::size_t bytes_ = 0;
};

struct SyncResult {
  PendingPaths deferred, failed;
  std::string failure;          // the first one
  std::set<std::string> large;  // files that were postponed
};

enum class SyncMode {
  everything,
  postpone_large,
  only_small,  // beside another pass: also leaves out files with several names
};

struct SyncOptions {
  std::string source;    // a directory, or its snapshot
  bool is_copy = false;  // that is a snapshot of the target
  // A directory that has appeared or vanished without a change in the feed is deferred, since its rename may follow,
  // unless it is in these. Null: none is deferred.
  const ChangedPaths* due = nullptr;
  SyncMode mode = SyncMode::everything;
};

class TreeSync {
 public:
  // The references must outlive it.
  TreeSync(MirrorLink& link, SyncOptions options, const ChangedPaths& changed, SyncResult& result);
  // Fails only if the whole pass must be repeated.
  Task<Status> run();

 private:
  struct Name {
    std::string path;                       // relative
    std::string from, to;                   // its addresses
    std::optional<Inode> source, copy;      // none: the name does not exist
    const ChangedPaths* changed = nullptr;  // null if the feed has named nothing at or below it
    bool whole = false;                     // as in ChangedPaths
    bool listed = false;                    // the inodes are known
  };
  // The first copy of a file with several names, and how many names have not been linked to that.
  struct Linked {
    std::string path, address;
    std::size_t left = 0;
  };
  class SortedNames;

  Name below(const Name& directory, const std::string& name) const;
  // Runs it concurrently if a slot is free. Waiting for one could deadlock with the directories above.
  Task<void> start(TaskGroup& group, Name name);
  Task<void> sync_or_note(Name name, Permit);
  Task<Status> sync(Name& name);
  Task<Status> sync_directory(Name& name);
  Task<Status> start_all_entries(TaskGroup& group, const Name& directory, bool is_new);
  Task<Status> sync_links(Name& name);
  Task<Status> sync_file(Name& name);
  Task<Status> sync_attributes(const Name& name);
  Task<Status> remove(Name& name);

  MirrorLink& link_;
  const SyncOptions options_;
  const ChangedPaths& changed_;
  SyncResult& result_;
  Semaphore slots_;
  std::deque<Semaphore> link_mutexes_;  // by the id of the source
  std::map<Id, Linked> linked_;
  Status status_;
};

}  // namespace vnetfs::node
