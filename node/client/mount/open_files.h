// The files that programs have open: reads, buffered writes, locks, and storing what was written.
//
// Changes are stored when a program calls fsync() or close(), and otherwise after `store_after`. The cluster is asked
// about a file when it is opened, and again after `valid`, unless a lease shows that it has not changed.
#pragma once

#include <list>
#include <memory>
#include <set>

#include "base/task_group.h"
#include "node/client/mount/buffered_entries.h"
#include "node/client/mount/closed_files.h"
#include "node/client/mount/directory_cache.h"
#include "node/client/mount/file_use.h"
#include "node/client/mount/kernel_cache.h"
#include "node/client/mount/mount_client.h"
#include "node/client/mount/open_file.h"
#include "node/client/mount/open_files_options.h"
#include "node/client/mount/small_file_reader.h"
#include "node/client/transfer/storer.h"
#include "node/model/protocol/chunk_holders.h"
#include "node/model/protocol/session_messages.h"
#include "node/model/schema/write_lease.h"

namespace vnetfs::node {

class OpenFiles {
 public:
  OpenFiles(Env& env, InodeTable& table, MountClient& client, DirectoryCache& directories, BufferedEntries& entries,
            ClientSession& session, HeldLeases& leases, ChunkHolders& holders, KernelCache& kernel,
            OpenFilesOptions options);

  using Use = FileUse;
  using Descriptor = std::unique_ptr<Use>;

  struct Opened {
    Descriptor descriptor;
    bool keep_pages = false;  // the kernel's pages of this file are still correct
  };
  // With the current state of the file.
  Task<Result<Opened>> open(MountedInode& inode, bool truncate);
  // Opens a file that was just created.
  Descriptor open_created(MountedInode& inode, Inode created);

  // While the file is open, reads show the changes of other clients without a call of status().
  void watch(Use& use);
  Task<Result<std::vector<Buffer>>> read(Use& use, std::uint64_t offset, std::uint64_t length);
  // `append`: at the end of the file, where the kernel assumes `offset`.
  struct WritePosition {
    std::uint64_t offset = 0;
    bool append = false;
  };
  // Returns false if the write has to wait: call write() then.
  bool try_write(Use& use, WritePosition place, ByteView bytes);
  // `no_space` and other errors may concern earlier writes.
  Task<Status> write(Use& use, WritePosition place, ByteVector bytes);
  // Returns when other clients cannot miss the changes made before: they are under a write lease, or stored. Does
  // nothing for files that were just opened, or on which programs use locks. Follows punch(), extend() and set_later().
  Task<Status> publish(MountedInode& inode);
  // Returns when all changes made before are stored, or are a part of the file's entry if that is buffered.
  Task<Status> store(MountedInode& inode);
  // For close(): also fails if changes were given up since the file was opened, unless sync() has said so.
  Task<Status> flush(Use& use);
  // For fsync(): the same, and the entry is stored, too.
  Task<Status> sync(Use& use);
  // Returns when the changes of all files are stored that were made before, or the last error.
  Task<Status> sync_all();

  // Truncates or extends the file. Stored immediately, unless a program has it open.
  Task<Status> resize(MountedInode& inode, std::uint64_t size);
  void punch(Use& use, std::uint64_t offset, std::uint64_t length);
  void extend(Use& use, std::uint64_t size);
  // Extends the file and stores that, so that a quota refuses it now.
  Task<Status> store_size(Use& use, std::uint64_t size);
  // The next byte of data or of a hole. `not_found` when there is none.
  Task<Result<std::uint64_t>> find(Use& use, std::uint64_t offset, bool hole);
  // Copies by reference, and returns the number of bytes. `unsupported` if the caller must copy the bytes.
  Task<Result<std::uint64_t>> copy(Use& from, std::uint64_t from_offset, Use& to, std::uint64_t to_offset,
                                   std::uint64_t length);

  // Locks, which apply to all mounts. Acquiring one shows what was written under it before. `expired` if the owner has
  // lost locks of this file, until it has released them. `ticket`: from the session, to interrupt a request that waits;
  // 0: do not wait. Locks of flock() belong to `use`, others to the owner that the kernel names.
  Task<Result<net::LockOutcome>> lock(Use& use, AdvisoryLock wanted, ClientSession::Ticket ticket);
  Task<Status> unlock(Use& use, AdvisoryLock range);
  // Releases all ranges that a program has locked, because it has closed the file.
  Task<Status> unlock_closed(Use& use, std::uint64_t owner);
  // Releases the locks that are left when an open file is closed for the last time: those that belong to it.
  Task<Status> unlock_all(Use& use);
  // Returns the lock that would block this one, if any.
  Task<Result<std::optional<AdvisoryLock>>> test_lock(Use& use, AdvisoryLock wanted);
  ClientSession& session() { return session_; }

  // The attributes of a file that has a state here.
  Task<Result<FileStatus>> status(MountedInode& inode);
  Task<Result<std::vector<Xattr>>> xattrs(MountedInode& inode);
  // Changes the attributes together with the content if that is to be stored anyway. Returns false if not.
  bool set_later(MountedInode& inode, const AttributeChange& change);

  // From now on, the file stays accessible whatever happens to its names.
  Task<Status> keep(Use& use);
  // Keeps changes from being stored while the file's name changes. `cancelled` if the task is cancelled.
  Task<Status> hold(MountedInode& inode);
  void release(MountedInode& inode);
  // True if the file must outlive its last name, because it is open or has changes. Its handle is known then.
  Task<Result<bool>> keep_removed(MountedInode* inode);
  // After a file that is held has lost a name. `kept`: by a request that keeps it.
  Task<void> name_gone(MountedInode& inode, bool kept);

  void lease_recalled(const Id& file);
  std::size_t buffered() const { return room_.used(); }
  // How often changes of a file were given up.
  std::uint64_t losses() const { return losses_; }

  // Stores all changes, and returns the last error.
  Task<Status> stop();

 private:
  friend class FileUse;
  // Asks for the state of the file, and has the kernel drop outdated pages. Tasks that store changes must not wait for
  // that: writes that wait for them can have locked the pages.
  enum class DropPages { wait, later };
  Task<Status> refresh(MountedInode& inode, DropPages drop = DropPages::wait);
  // Also waits for pages that are being dropped since an earlier request.
  Task<Status> refresh_pages(MountedInode& inode);
  Task<void> drop_pages(MountedInode& inode);
  // True if a lease shows that what is known of the file is current.
  bool is_current(MountedInode& inode);
  // The same if there is no lease, but the cluster was just asked.
  bool is_recent(MountedInode& inode);
  // True if a lease shows that the file can be read without asking; also takes what was known when it was closed.
  bool is_current_to_read(MountedInode& inode);
  // True if the file is what its buffered entry says; also takes that if nothing is known.
  bool is_buffered(MountedInode& inode);
  void note_closed(MountedInode& inode);
  // `asked`: when the request began.
  bool learn(MountedInode& inode, LookedUp found, Instant asked);
  void note_change(MountedInode& inode);
  void buffer(Use& use, WritePosition place, ByteView bytes, Permit room);
  void drop_if_unused(MountedInode& inode);

  Task<void> watch_files();
  // For how long changes of other clients may have gone unnoticed; 0 if the file is not watched.
  Duration watched_age(MountedInode& inode);
  Task<void> watch_once(Descriptor use);
  Task<Status> refresh_watched(Use& use);
  // Afterwards the cluster has the content of the file, and its handle is known.
  Task<Status> prepare_copy(Use& use);

  Task<void> keep_open_files();
  Task<Status> keep_open(MountedInode& inode);
  // A file must not be released after it was kept again.
  Task<Status> wait_for_release(Id file);
  Task<void> release_kept(Id file);
  void session_lost();

  // The number of a lock's owner; 0 if it has none yet.
  static std::uint64_t find_owner(const Use& use, const AdvisoryLock& lock);
  std::uint64_t number_owner(Use& use, const AdvisoryLock& lock);
  // From here on, the owners of locks have their own numbers.
  Task<Status> release_lock(Use& use, AdvisoryLock range);
  Task<Status> store_before_unlock(Use& use, std::uint64_t owner);
  Task<void> unlock_later(MountedInode& inode, AdvisoryLock range);
  static Error locks_lost();
  bool lost_locks(const LockOwner& owner) const { return !owner.locks.held.empty() && owner.session != sessions_lost_; }
  // True if changes of the file were made under a lock that was lost.
  bool lost_locks(const OpenFile& file) const;
  // After a change through this handle of a lock was refused. Fails if locks were lost.
  Task<Status> check_locks(OpenFile& file, std::string refused);

  bool has_lease(const OpenFile& file) const;
  // False if a change must be followed by publish().
  bool may_buffer(const OpenFile& file) const;
  Task<void> acquire_lease(MountedInode& inode);
  Task<Status> request_lease(Use& use);
  // Begins to store the changes and to return the lease, if there is one.
  void end_lease(MountedInode& inode);
  void end_idle_leases();
  Task<Status> await_no_lease(Use& use);
  Task<void> return_lease(MountedInode& inode);
  // The lease ends although its changes are not stored.
  void lose_lease(MountedInode& inode);

  void begin_storing(MountedInode& inode);
  Task<void> store_changes(MountedInode& inode);
  static void end_sending(OpenFile& file);
  // Forgets the changes.
  void discard(MountedInode& inode);
  // Does so although programs count on them.
  void give_up(MountedInode& inode, const Error& why);
  Task<Status> send(MountedInode& inode);
  // Puts the changes that are being stored into the buffered entry, if possible.
  bool change_entry(MountedInode& inode);
  // They, and no others, have led to this inode.
  static void note_own(MountedInode& inode, Inode now);
  // `conflict`: other clients have changed the file since its state was read.
  Task<Status> send_content(MountedInode& inode, bool conflict);
  Task<std::optional<Result<Inode>>> send_small(MountedInode& inode, std::string path, StoreOptions options);
  Task<Status> send_attributes(MountedInode& inode);
  static void end_attributes(OpenFile& file, AttributeChange rest);
  Task<void> store_old_changes();
  // Begins to store the changes of files that have had some since this time.
  void store_changed(Instant before);

  Task<Result<std::vector<Buffer>>> read_stored(MountedInode& inode, std::uint64_t offset, std::uint64_t length);
  std::shared_ptr<ReadAhead> make_reader(const OpenFile& file);

  Env& env_;
  InodeTable& table_;
  MountClient& client_;
  DirectoryCache& directories_;
  BufferedEntries& entries_;
  ClientSession& session_;
  HeldLeases& leases_;
  ChunkHolders& holders_;
  KernelCache& kernel_;
  const OpenFilesOptions options_;
  Semaphore room_;
  std::list<MountedInode*> changed_;  // with changes that are not stored
  std::list<MountedInode*> open_;     // with descriptors, in the order in which they were opened
  ClosedFiles closed_{env_};
  SmallFileReader small_files_{table_, client_, directories_, closed_};
  std::set<Id> releasing_;  // files that were closed, and are being released from the session
  Event released_;
  std::uint64_t sessions_lost_ = 0;
  std::uint64_t last_lock_owner_ = 0;
  std::uint64_t losses_ = 0;
  bool watching_ = false;               // watch_files() is running
  std::map<Id, MountedInode*> leased_;  // files whose lease has another state than `none`
  TaskGroup group_;
};

}  // namespace vnetfs::node
