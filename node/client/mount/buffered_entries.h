// New files and directories, removals and renames that the mount has acknowledged, and stores many at once. That
// requires a write lease on their directory, which other clients recall before they could miss them
// (docs/design/directory-leases.md).
//
// Everything else is a request to the cluster: after store() if it concerns such an entry, after release_name() if it
// has a name in such a directory, and within a NameRequest if it changes names.
#pragma once

#include "node/client/mount/directory_leases.h"
#include "node/model/protocol/chunk_holders.h"
#include "node/model/schema/new_entry.h"
#include "node/model/schema/path.h"

namespace vnetfs::node {

class EntryChunks;

class BufferedEntries {
 public:
  // The arguments must outlive it.
  BufferedEntries(Env& env, InodeTable& table, MountClient& client, ClientSession& session, HeldLeases& held,
                  DirectoryCache& directories, ChunkHolders& holders, BufferOptions options);
  // Told that an open file was stored with a lease, as in FileLeases::adopt().
  std::function<void(MountedInode& file, Instant confirmed)> on_leased;
  // Stores all entries, and returns the error if any are lost. The leases end with the session.
  Task<Status> stop();
  DirectoryLeases& leases() { return leases_; }
  // The cluster does not store entries in time, so no more are buffered.
  bool is_stuck() const;

  // -- without requests; inodes are valid until the caller waits for anything --
  // The inode of a buffered entry or a leased directory. Null if that requires a request.
  const Inode* inode(const MountedInode& inode) const;
  // Looks up a name in a directory with a lease. `unsupported` if a request is necessary, and may follow now.
  Task<Result<const Inode*>> look_up(MountedInode& directory, std::string name);
  // The same. Sets the seed and the times of the entry.
  Task<Result<const Inode*>> add(MountedInode& directory, NewEntry entry);
  // True if the entry is buffered, and may get other attributes and a content of this size.
  bool may_change(const MountedInode& inode, std::uint64_t size) const;
  // These require may_change(). Only mode, owner and times are set.
  void replace(MountedInode& inode, ByteVector content);
  const Inode& set(MountedInode& inode, const AttributeChange& change, FileTime changed);
  // Gives a file another name in its directory, or removes it if `to` is empty. Returns false if that needs a request.
  Task<Result<bool>> change_name(MountedInode& directory, std::string name, std::string to, bool may_replace);
  // These return false if a request is necessary, too.
  Task<Result<bool>> remove_directory(MountedInode& parent, std::string name, MountedInode& directory);
  // Gives a buffered file a second name in its directory, and removes one of the two.
  bool link(MountedInode& file, MountedInode& directory, const std::string& name);
  bool unlink(MountedInode& directory, const std::string& name);

  // -- storing --
  // Returns when the cluster has the entry, and the inode its final id.
  Task<Status> store(MountedInode& inode);
  // Returns when it has all changes of this name. The lease does not cover a file that is to be changed.
  Task<Status> release_name(MountedInode& directory, std::string name, NameUse use);
  // Returns when it has the new entries of all other directories, which may be the copies of a file that is removed.
  Task<Status> store_others(MountedInode& directory);
  // Returns when it has the directory and the names in it, or they are lost.
  Task<Status> store_in(MountedInode& directory);
  // The same, but also fails if some were lost since the last call.
  Task<Status> sync(MountedInode& directory);
  // Both for all directories.
  Task<Status> store_all();
  Task<Status> sync_all();
  // Ends all leases, and returns when their entries are stored.
  Task<Status> end_leases();
  std::size_t bytes() const { return bytes_; }
  // How many entries were lost.
  std::uint64_t losses() const { return losses_; }

 private:
  using EntryPtr = std::shared_ptr<BufferedEntry>;
  static Inode& inode_of(const MountedInode& inode) { return inode.lease ? inode.lease->inode : inode.buffered->inode; }
  FileTime wall_now() const { return env_.clock().wall_now().time_since_epoch().count(); }
  // Returns whether the directory can take another entry, after waiting for space.
  Task<Result<bool>> await_space(MountedInode& directory, bool for_directory);
  EntryPtr append(MountedInode& directory);
  MountedInode& insert(MountedInode& directory, NewEntry entry);
  // A stored file that may lose its name: no program of this machine has it open. Otherwise null.
  const CoveredFile* closed_file(MountedInode& directory, const std::string& name);
  bool rename_new(MountedInode& inode, const std::string& to, const CoveredFile* replaced);
  bool change_stored(MountedInode& directory, const std::string& name, const std::string& to,
                     const CoveredFile* replaced);
  void note_change(MountedInode& directory, FileTime now);

  void make_due(EntryPtr entry);
  // Makes the entries due that were made until `until`; files that programs have open only if they were made until
  // `open_until`.
  void make_due(Instant until, Instant open_until);
  void make_all_due(MountedInode& directory);
  Task<void> store_in_time();
  Task<Status> await(EntryPtr entry);
  Task<Status> await_all(std::map<std::uint64_t, EntryPtr> entries);
  void begin_storing(MountedInode& directory);
  Task<void> store_entries(MountedInode& directory);
  op::ChangeEntries take_batch(MountedInode& directory, std::vector<EntryPtr>& batch, EntryChunks& chunks);
  Task<Result<AddedEntries>> send(MountedInode& directory, op::ChangeEntries& request, EntryChunks& chunks);
  // `confirmed`: when the request was sent; not set if the lease is to end.
  void note_stored(MountedInode& inode, AddedEntry added, Instant confirmed);
  void note_loss(MountedInode& directory, std::uint64_t count, const Error& why);
  void give_up(EntryPtr entry, const Error& why);
  void remove(EntryPtr entry, Status result);

  Env& env_;
  InodeTable& table_;
  MountClient& client_;
  HeldLeases& held_;
  ChunkHolders& holders_;
  const BufferOptions options_;
  DirectoryLeases leases_;
  std::map<std::uint64_t, EntryPtr> entries_, waiting_;  // by number: all, and those that are not due
  std::uint64_t last_ = 0;                               // number
  std::uint64_t changes_ = 0;
  std::size_t created_ = 0;  // names of the entries that are neither removals nor renames
  std::size_t bytes_ = 0;    // of contents and extended attributes
  std::uint64_t losses_ = 0;
  Status loss_;          // that sync_all() has not reported
  bool timing_ = false;  // store_in_time() is running
  TaskGroup group_;
};

// The limit of a batch, which one more entry may exceed and still fit a frame. A member may add the other to it for
// each removed file, besides its inode: its path in the trash, twice.
inline constexpr std::size_t kEntryBatchBytes = 640 * kKiB, kRemovalBytes = kPathMax + 1 * kKiB;

// The memory that an entry takes in addition to its fields of fixed size.
std::size_t bytes_of(const Attributes& attributes, const ByteVector& content);

}  // namespace vnetfs::node
