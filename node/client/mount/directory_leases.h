// Acquires and returns the write leases on directories, and knows their names (docs/design/directory-leases.md).
#pragma once

#include <list>

#include "base/event.h"
#include "base/task_group.h"
#include "node/client/mount/buffered_entry.h"
#include "node/client/mount/directory_cache.h"
#include "node/client/mount/held_leases.h"
#include "node/client/mount/mount_client.h"

namespace vnetfs::node {

struct BufferOptions {
  // A directory is leased after so many creations, or so many removals, each within `pause_max` after the one before.
  // 0: never.
  unsigned lease_after = 0;
  Duration pause_max = milliseconds(250);
  // Entries are stored when programs have changed none for `idle`, and at the latest after `store_after`.
  Duration idle = milliseconds(5), store_after = milliseconds(100);
};

class DirectoryLeases {
 public:
  // Told that all that is buffered in the directory must be stored now. return_if_done() follows that.
  using Ended = std::function<void(MountedInode& directory)>;
  // The arguments must outlive it.
  DirectoryLeases(Env& env, InodeTable& table, MountClient& client, ClientSession& session, HeldLeases& leases,
                  DirectoryCache& directories, const BufferOptions& options, Ended ended);
  // The leases end with the session. Call clear() when nothing is buffered any more.
  Task<void> stop() { return group_.stop(); }
  void clear();

  // True if a lease shows that no other client has changed the directory since it was granted.
  bool is_held(const MountedInode& directory) const;
  // The same, and its names may be changed.
  bool is_open(const MountedInode& directory) const { return is_held(directory) && !directory.lease->ended; }
  // Null unless an exclusive lease covers the stored file. Valid until the caller waits for anything.
  const CoveredFile* covered(const MountedInode& directory, const std::string& name) const;
  const Inode* covered(const MountedInode& file) const;
  // True if programs remove many files at the moment.
  bool is_removing() const;
  bool is_full() const;

  // After an entry was created by a request. Acquires a lease if more are to be expected.
  void note_created(MountedInode& directory, MountedInode& created);
  // Before a stored file is removed or renamed. The same for an exclusive lease.
  void note_removal(MountedInode& directory);
  // A request would recall a lease that is being acquired.
  Task<Status> await_grant(MountedInode& directory);
  // Gives a buffered directory a lease with the hold and the defaults of the lease above it.
  void inherit(MountedInode& directory, const DirectoryLease& above);
  void note_used(MountedInode& directory);
  // The cluster has the name. May end the lease.
  void note_stored(MountedInode& directory, std::string name, std::optional<Inode> covered);
  // May end any lease.
  void limit();

  void end(MountedInode& directory);
  void end_all();
  void recalled(const Id& directory);
  // Ends the lease of the directory, if it has one, and waits until it is returned.
  Task<Status> flush(MountedInode& directory);
  void return_if_done(MountedInode& directory);
  // Forgets a lease that was returned, or that the cluster has never had.
  void remove(MountedInode& directory);

  // Notified when a lease or an entry has changed.
  Event& changed() { return changed_; }

 private:
  DirectoryLease& add(MountedInode& directory);
  void begin_acquiring(MountedInode& directory, bool exclusive);
  Task<void> acquire(MountedInode& directory);
  // Takes the first page, and reads the others.
  Task<Status> read_names(MountedInode& directory, net::LeaseDirectoryResponse page);
  Task<void> return_lease(MountedInode& directory);
  Task<void> end_idle();

  Env& env_;
  InodeTable& table_;
  MountClient& client_;
  ClientSession& session_;
  HeldLeases& leases_;
  DirectoryCache& directories_;
  const BufferOptions& options_;
  const Ended ended_;
  // Directories with a lease that has not ended, the least recently used first; and the others.
  std::list<MountedInode*> leased_, ending_;
  std::size_t stored_bytes_ = 0;  // of all leases
  Streak removals_;               // in all directories
  bool ending_idle_ = false;      // end_idle() is running
  Event changed_;
  TaskGroup group_;
};

}  // namespace vnetfs::node
