// A write lease on a directory: only its holder changes the names in it, and may buffer that
// (docs/design/directory-leases.md).
#pragma once

#include <map>
#include <set>
#include <vector>

#include "node/model/protocol/client_lease_messages.h"
#include "node/server/namespace/tree_transaction.h"

namespace vnetfs::node {

class DirectCommit;

// A LeasedDirectory serves one request.
class LeasedDirectory {
 public:
  // The tree must observe write leases. Only session and hold of the lease count, unless it is granted.
  LeasedDirectory(Tree& tree, const Id& directory, const WriteLease& lease, Duration timeout)
      : tree_(tree), id_(directory), lease_(lease), tx_(tree, timeout) {}

  // It is in a bucket with versions. Then the lease covers only the files that its holder creates.
  bool versioned = false;

  // Succeeds also if it was granted before. `in_use` if there is another lease, which is recalled.
  Task<Status> grant();
  // A page of the names, and the inodes that the lease covers. `busy` if it was recalled.
  Task<Status> list(std::string after, net::LeaseDirectoryResponse& into);

  struct Addition {
    ChangeTarget directory;
    std::vector<NewEntry> entries;    // valid, and with different names
    std::vector<NameChange> changes;  // with different names
    std::vector<DirectoryRemoval> directories;
    DirectCommit* chunks = nullptr;  // has those of the entries
    Tree::Trash trash;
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
    std::uint32_t lost = 0;  // changes
    bool held = false;       // the lease has not ended
    bool recalled = false;   // it is marked
    bool limited = false;    // a quota applies
  };
  // Applies what finds its names as expected, also if the lease has ended. New directories and open files get a lease
  // like this one, if it has not; theirs is not exclusive.
  Task<Result<Added>> add(const Addition& addition);

 private:
  Task<Result<LoadedHeader>> load();
  // One attempt. Marks an entry in `taken` if its name exists.
  enum class Outcome { again, committed, executed_before };
  Task<Result<Outcome>> try_add(const Addition& addition, std::vector<bool>& taken, Added& added);
  Task<Result<Outcome>> executed_before(const Addition& addition, Added& added);
  // The entries whose files are removed, renamed or replaced.
  using Slots = std::map<std::string, Slot>;
  Task<Result<Slots>> read_expected(const Addition& addition);
  Task<Status> read_slot(std::string name, Slot& into);
  // Returns false if the change is left out. Its names are erased from `slots`.
  Task<Result<bool>> plan_change(NamespacePlan& plan, const NameChange& change, const Tree::Trash& trash, Slots& slots);
  struct Subdirectory {
    std::optional<LoadedHeader> loaded;      // unless the name belongs to another one
    std::optional<std::vector<Slot>> files;  // if it can be removed with them
    Tree::Trash trash;                       // for these
  };
  Task<Status> read_subdirectory(const DirectoryRemoval& removal, const Slot& slot, Subdirectory& into);
  Task<Status> plan_subdirectory(NamespacePlan& plan, const Slot& slot, const Subdirectory& found,
                                 const Tree::Trash& trash);
  // Plans all removals and renames. Returns the names that they make free.
  Task<Result<std::set<std::string>>> plan_changes(NamespacePlan& plan, const Addition& addition, Slots& slots,
                                                   Added& added);
  // False if more than its entries could stand in the way of removing the directory.
  Task<Result<bool>> is_removable(const LoadedHeader& directory);
  Task<Result<Made>> plan_entry(NamespacePlan& plan, const LoadedHeader& parent, const NewEntry& entry,
                                const Addition& addition, const std::optional<ObjectLock>& lock);
  Task<Result<std::optional<ObjectLock>>> lock_of_entries(NamespacePlan& plan, const DirectoryHeader& header,
                                                          EntryLocation here);
  // What an earlier request has made of the entry, if it still has its name.
  Task<Result<Made>> find_made(const NewEntry& entry, std::uint64_t salt);

  Tree& tree_;
  const Id id_;
  const WriteLease lease_;
  TreeTransaction tx_;
};

}  // namespace vnetfs::node
