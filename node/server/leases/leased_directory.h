// A write lease on a directory: only its holder changes the names in it, and may buffer new ones
// (docs/design/directory-leases.md).
#pragma once

#include <vector>

#include "node/model/schema/new_entry.h"
#include "node/server/namespace/tree_transaction.h"

namespace vnetfs::node {

// For one request.
class LeasedDirectory {
 public:
  // The tree must observe write leases. Only session and hold of the lease count, unless it is granted.
  LeasedDirectory(Tree& tree, const Id& directory, const WriteLease& lease, Duration timeout)
      : tree_(tree), id_(directory), lease_(lease), tx_(tree, timeout) {}

  // Succeeds also if it was granted before. `in_use` if there is another lease, which is recalled.
  Task<Status> grant();
  // The hashes of all names, under the lease. `too_large` if there are more than `max`.
  Task<Result<std::vector<std::uint32_t>>> names(std::size_t max);
  // The same as Tree::directory().
  Task<Result<Inode>> inode() { return tree_.directory(id_, tx_.left()); }

  struct Addition {
    ChangeTarget directory;
    std::vector<NewEntry> entries;  // valid, and with different names
    std::uint64_t salt = 0;
    FileTime modified = 0;  // of the directory; 0: it stays
    Change change;          // with an operation id
  };
  struct Made {
    Id id;  // zero: the name belongs to another file
    std::uint64_t version = 0;
  };
  struct Added {
    std::vector<Made> entries;
    bool held = false;      // the lease has not ended
    bool recalled = false;  // it is marked
    bool limited = false;   // a quota applies
  };
  // Creates those entries whose names are free, also if the lease has ended. New directories and open files get a lease
  // like this one, if it has not.
  Task<Result<Added>> add(const Addition& addition);

 private:
  Task<Result<LoadedHeader>> load();
  // One attempt. Marks an entry in `taken` if its name exists.
  enum class Outcome { again, committed, executed_before };
  Task<Result<Outcome>> try_add(const Addition& addition, std::vector<bool>& taken, Added& added);
  Made plan_entry(NamespacePlan& plan, const LoadedHeader& parent, const NewEntry& entry, std::uint64_t salt);
  // What an earlier request has made of the entry, if it still has its name.
  Task<Result<Made>> find_made(const NewEntry& entry, std::uint64_t salt);

  Tree& tree_;
  const Id id_;
  const WriteLease lease_;
  TreeTransaction tx_;
};

}  // namespace vnetfs::node
