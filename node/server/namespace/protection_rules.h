// The rules that protect existing files: the rights to create and to manage, and object locks
// (docs/design/object-lock.md). A plan says what it does to which files, and its commit checks that.
#pragma once

#include "node/server/namespace/tree_transaction.h"

namespace vnetfs::node {

bool changes_locked_files(const NamespacePlan& plan);
// Fails with `permission_denied` if a lock forbids the plan. May add conditions to it. Returns whether all its locked
// files are drafts of its callers.
Task<Result<bool>> check_locks(TreeTransaction& tx, NamespacePlan& plan);
// Fails with `permission_denied` unless the callers have the rights for the plan. `drafts`: as returned above.
Status check_rights(const NamespacePlan& plan, bool drafts);
// Makes the plan require the right to manage if it gives up a version of an object.
Status check_versions(NamespacePlan& plan);
Status check_right_to_manage(const NamespacePlan& plan);

// A file that gets a new content or a new name in a directory.
struct LockedAnew {
  const ChangeTarget& at;
  const Inheritance& inherited;  // with the default retention
  const Change& change;
  std::optional<ObjectLock> previous;

  // False if its lock is none.
  bool may_get_lock() const;
};
Task<Result<std::optional<ObjectLock>>> new_lock(TreeTransaction& tx, NamespacePlan& plan, const LockedAnew& file);
// Gives a regular file without a lock in force the default retention of the directory in which it arrives.
Task<Status> lock_on_arrival(TreeTransaction& tx, const ChangeTarget& at, const Inheritance& inherited, Inode& file);

// Changes the lock of a file. `locking`: its directory has a DirectoryLock.
Task<Status> change_lock(TreeTransaction& tx, NamespacePlan& plan, const LockChange& change, bool locking, Inode& file);

}  // namespace vnetfs::node
