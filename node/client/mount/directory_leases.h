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
  // From this change of names on, in a series without pauses, each one takes the lease on its directory. 0: never.
  unsigned lease_after = 0;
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

  // True if a lease shows the present state of the directory.
  bool is_held(const MountedInode& directory) const;
  // The same, and its names may be changed.
  bool is_open(const MountedInode& directory) const {
    return is_held(directory) && !directory.lease->ended && !directory.lease->removal;
  }
  // Null unless a lease covers the stored file. Valid until the caller waits for anything.
  const CoveredFile* covered(const MountedInode& directory, const std::string& name) const;
  const Inode* covered(const MountedInode& file) const;
  // The same for a subdirectory, of which it covers only id and type.
  const Inode* subdirectory(const MountedInode& directory, const std::string& name) const;
  // The entries of the directory. Null unless a lease shows them all; of subdirectories it has only id and type.
  DirectoryCache::DirectoryPtr listing(const MountedInode& directory) const;
  // A request may change the file with this name, or this file.
  void uncover(MountedInode& directory, const std::string& name);
  void uncover(const MountedInode& file);
  bool is_full() const;

  // Before a change of names: begins to acquire a lease if that is likely to pay. `losing`: the inode whose stored name
  // is removed or replaced, if any. That can be buffered only if the lease covers files.
  Task<Status> prepare(MountedInode& directory, const MountedInode* losing);
  // A request has changed a directory that was cached, so programs will go on to look names up in it.
  void replace_read_lease(MountedInode& directory);
  // A request was necessary to find a file that an exclusive lease would cover.
  void note_look_up(MountedInode& directory);
  // A program has removed this subdirectory, or lists the directory. If it seems to remove a tree, the subdirectories
  // that come next get their leases meanwhile.
  void note_rmdir(MountedInode& directory, const std::string& name);
  void acquire_ahead(MountedInode& directory);
  // Waits for a short time while the lease is being acquired, or a request is changing the names.
  Task<Status> await_ready(MountedInode& directory);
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
  // What the lease knows may be wrong. Ends it.
  void distrust(MountedInode& directory);
  // For the request that removes the directory together with its lease. Call forget() if it succeeds.
  std::optional<LeaseUse> final_use(const MountedInode& directory) const;
  void forget(MountedInode& directory) { leases_.forget(directory.id); }
  // Ends the lease of the directory, if it has one, and waits until it is returned.
  Task<Status> flush(MountedInode& directory);
  void return_if_done(MountedInode& directory);
  // Forgets a lease that was returned, or that the cluster has never had.
  void remove(MountedInode& directory);

  // Notified when a lease or an entry has changed.
  Event& changed() { return changed_; }

 private:
  const CoveredFile* find(const MountedInode& directory, const std::string& name) const;
  DirectoryLease& add(MountedInode& directory);
  // For the first subdirectories of a tree that is being removed. Returns how many it has found.
  std::size_t acquire_below(MountedInode& directory);
  enum class Purpose { names, files, tree };  // the last two need an exclusive lease
  void begin_acquiring(MountedInode& directory, Purpose purpose);
  Task<Status> await_end(MountedInode& directory);
  Task<void> acquire(MountedInode& directory);
  Task<Result<net::LeaseDirectoryResponse>> request(MountedInode& directory);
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
  Streak changes_;                // in all directories
  bool removed_last_ = false;     // the last of them has taken a name away
  bool ending_idle_ = false;      // end_idle() is running
  Event changed_;
  TaskGroup group_;
};

}  // namespace vnetfs::node
