// New files and directories that the mount has acknowledged, and stores many at once. That requires a write lease on
// their directory, which other clients recall before they could miss them (docs/design/directory-leases.md).
//
// Only making entries, and changing those that are still buffered, happens here. Everything else is a request to the
// cluster: after store() if it concerns such an entry, and after flush_pending() if it concerns the names of such a
// directory.
#pragma once

#include "base/event.h"
#include "base/task_group.h"
#include "node/client/mount/buffered_entry.h"
#include "node/client/mount/directory_cache.h"
#include "node/client/mount/held_leases.h"
#include "node/client/mount/mount_client.h"
#include "node/model/protocol/client_lease_messages.h"
#include "node/model/schema/new_entry.h"

namespace vnetfs::node {

struct BufferOptions {
  // A directory is leased after so many creations, each within `pause_max` after the one before. 0: never.
  unsigned lease_after = 0;
  Duration pause_max = milliseconds(250);
  // Entries are stored when programs have changed none for `idle`, and at the latest after `store_after`.
  Duration idle = milliseconds(5), store_after = milliseconds(100);
};

class BufferedEntries {
 public:
  // The arguments must outlive it.
  BufferedEntries(Env& env, InodeTable& table, MountClient& client, ClientSession& session, HeldLeases& leases,
                  DirectoryCache& directories, BufferOptions options);
  // Told that an open file was stored with a lease, as in FileLeases::adopt().
  std::function<void(MountedInode& file, Instant confirmed)> on_leased;
  // Stores all entries, and returns the error if any are lost. The leases end with the session.
  Task<Status> stop();

  // -- without requests; inodes are valid until the caller waits for anything --
  // Null if that requires a request.
  const Inode* inode(const MountedInode& inode) const;
  // True if a lease shows that no other client has changed the directory since it was granted.
  bool is_held(const MountedInode& directory) const;
  // For a directory with a lease. `unsupported` if a request is necessary, and may follow now.
  Task<Result<const Inode*>> look_up(MountedInode& directory, std::string name);
  // The same. Sets the seed and the times of the entry.
  Task<Result<const Inode*>> add(MountedInode& directory, NewEntry entry);
  // True if the entry is buffered, and may get other attributes and a content of this size.
  bool may_change(const MountedInode& inode, std::uint64_t size) const;
  // These require may_change(). Only mode, owner and times are set.
  void replace(MountedInode& inode, ByteVector content);
  const Inode& set(MountedInode& inode, const AttributeChange& change, FileTime changed);
  // Gives a file another name in its directory, if it may be changed and that name is free.
  bool rename(MountedInode& inode, const std::string& to);

  // -- storing --
  // Returns when the cluster has the entry, and the inode its final id.
  Task<Status> store(MountedInode& inode);
  // Returns when it has the directory and the entries in it. Also fails if some were lost since the last call.
  Task<Status> sync(MountedInode& directory);
  // The same for all directories.
  Task<Status> sync_all();
  // Returns when it has all entries that were made before, or they are lost.
  Task<Status> store_all();
  std::size_t bytes() const { return bytes_; }
  // How many entries were lost.
  std::uint64_t losses() const { return losses_; }

  // -- leases --
  // After an entry was created by a request. Acquires a lease if more are to be expected.
  void note_created(MountedInode& directory, MountedInode& created);
  // Stores the entries of the directory, and returns its lease, if it has one.
  Task<Status> flush_pending(MountedInode& directory);
  void recalled(const Id& directory);
  // Ends all leases, and returns when their entries are stored.
  Task<Status> end_leases();

 private:
  using EntryPtr = std::shared_ptr<BufferedEntry>;
  static Inode& inode_of(const MountedInode& inode) { return inode.lease ? inode.lease->inode : inode.buffered->inode; }
  FileTime wall_now() const { return env_.clock().wall_now().time_since_epoch().count(); }
  // True if the lease shows which names the directory has, and others may be added.
  bool is_leased(const MountedInode& directory) const;
  // The cluster does not store entries in time, so no more are buffered.
  bool is_stuck() const;
  bool has_space(const MountedInode& directory, const NewEntry& entry) const;
  MountedInode& insert(MountedInode& directory, NewEntry entry);
  void note_change(MountedInode& directory, FileTime now);

  void make_due(MountedInode& inode);
  // Those made until then; files that programs have open only if they were made until `open_until`.
  void make_due(Instant until, Instant open_until);
  Task<void> store_in_time();
  Task<Status> await(EntryPtr entry);
  Task<Status> await_all(std::vector<EntryPtr> entries);
  void begin_storing(MountedInode& directory);
  Task<void> store_entries(MountedInode& directory);
  op::AddEntries take_batch(MountedInode& directory, std::vector<MountedInode*>& batch);
  Task<Result<AddedEntries>> send(MountedInode& directory, op::AddEntries request);
  static void note_failure(DirectoryLease& lease, const Error& error);
  // `confirmed`: when the request was sent; not set if the lease is to end.
  void note_stored(MountedInode& inode, AddedEntry added, Instant confirmed);
  void give_up(MountedInode& inode, const Error& why);
  void remove(MountedInode& inode, Status result);

  DirectoryLease& add_lease(MountedInode& directory);
  // May end any lease.
  void limit_leases();
  void remove_lease(MountedInode& directory);
  Task<void> acquire(MountedInode& directory);
  Task<Status> await_grant(MountedInode& directory);
  void note_used(MountedInode& directory);
  void end_lease(MountedInode& directory);
  void return_if_done(MountedInode& directory);
  Task<void> return_lease(MountedInode& directory);
  Task<void> end_idle_leases();

  Env& env_;
  InodeTable& table_;
  MountClient& client_;
  ClientSession& session_;
  HeldLeases& leases_;
  DirectoryCache& directories_;
  const BufferOptions options_;
  std::map<std::uint64_t, MountedInode*> entries_, waiting_;  // by number: all, and those that are not due
  std::uint64_t last_ = 0;                                    // number
  std::uint64_t changes_ = 0;
  std::size_t bytes_ = 0;  // of contents and extended attributes
  std::size_t names_ = 0;  // in DirectoryLease::stored
  // Directories with a lease that has not ended, the least recently used first; and the others.
  std::list<MountedInode*> leased_, ending_;
  std::uint64_t losses_ = 0;
  Status loss_;                                // that sync_all() has not reported
  bool timing_ = false, ending_idle_ = false;  // store_in_time() and end_idle_leases() are running
  Event changed_;
  TaskGroup group_;
};

// The memory that an entry takes in addition to its fields of fixed size.
std::size_t bytes_of(const Attributes& attributes, const ByteVector& content);

}  // namespace vnetfs::node
