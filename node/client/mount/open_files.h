// The files that programs have open: what is known of them, reads, and buffered writes.
//
// The cluster is asked about a file when it is opened, and by status(), unless a lease shows that it has not changed.
// read() does not ask: it follows status(), as in the kernel.
#pragma once

#include <list>
#include <memory>

#include "base/task_group.h"
#include "node/client/mount/buffered_entries.h"
#include "node/client/mount/closed_files.h"
#include "node/client/mount/directory_cache.h"
#include "node/client/mount/file_reads.h"
#include "node/client/mount/file_use.h"
#include "node/client/mount/kernel_cache.h"
#include "node/client/mount/lock_leases.h"
#include "node/client/mount/locks.h"
#include "node/client/mount/mount_client.h"
#include "node/client/mount/open_file.h"
#include "node/client/mount/open_files_part.h"
#include "node/client/mount/pinned_files.h"
#include "node/client/mount/small_file_reader.h"
#include "node/client/mount/watched_files.h"
#include "node/client/mount/write_back.h"
#include "node/client/mount/write_leases.h"
#include "node/client/transfer/storer.h"
#include "node/model/protocol/chunk_holders.h"
#include "node/model/protocol/session_messages.h"
#include "node/model/schema/write_lease.h"

namespace vnetfs::node {

enum class DropPages {
  wait,
  later,
  // The same as `wait`, unless the file has become shorter: then its new size makes the kernel drop them. It ignores
  // a reply if it was told to drop pages since it asked.
  by_reply,
};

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
  // Opens the file with its current state.
  Task<Result<Opened>> open(MountedInode& inode, bool truncate);
  // Spares a program the failure of its first write. The nodes decide, by their clocks.
  Status check_unlocked(const OpenFile& file) const;
  // Opens a file that was just created.
  Descriptor open_created(MountedInode& inode, Inode created);

  Task<Result<std::vector<Buffer>>> read(Use& use, std::uint64_t offset, std::uint64_t length) {
    return reads_.read(use, offset, length);
  }
  // `append`: at the end of the file, where the kernel assumes `offset`.
  struct WritePosition {
    std::uint64_t offset = 0;
    bool append = false;
    std::optional<int> thread = {};  // of the program, if the kernel has copied the bytes into its pages
  };
  // Returns false if the write has to wait: call write() then.
  bool try_write(Use& use, WritePosition place, ByteView bytes);
  // `no_space` and other errors may concern earlier writes.
  Task<Status> write(Use& use, WritePosition place, ByteVector bytes);
  // Waits until the file may buffer so many more bytes. Errors as for write().
  Task<Result<Permit>> reserve(Use& use, std::size_t bytes);
  // Buffers a write that has returned to its program under the present lease. Takes `spare` if there is no memory.
  void write_acknowledged(Use& use, std::uint64_t offset, ByteView bytes, Permit& spare);
  // For close(): also fails if changes were given up since the file was opened, unless sync() has said so.
  Task<Status> flush(Use& use);
  // For fsync(): the same, and the entry is stored, too.
  Task<Status> sync(Use& use);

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

  ClientSession& session() { return session_; }

  // The attributes of a file that has a state here.
  Task<Result<FileStatus>> status(MountedInode& inode, DropPages drop = DropPages::wait);
  Task<Result<std::vector<Xattr>>> xattrs(MountedInode& inode);
  // Sends a request like MountClient::at(). A file that is in use is named by its handle, since its name may belong to
  // another one by now.
  Task<Result<Inode>> send_for(MountedInode& inode, MountClient::Request<Inode> request);
  // Changes the attributes together with the content if that is to be stored anyway. Returns false if not.
  bool set_later(MountedInode& inode, const AttributeChange& change);

  std::size_t buffered() const { return write_memory_.used(); }

  // Stores all changes, and returns the last error.
  Task<Status> stop();

  WriteBack& write_back() { return write_back_; }
  FileReads& reads() { return reads_; }
  FileLocker& locks() { return locks_; }
  LockLeases& lock_leases() { return lock_leases_; }
  FileLeases& leases() { return leases_; }
  PinnedFiles& pins() { return pins_; }
  WatchedFiles& watched() { return watched_; }

  // For these parts:
  // Asks for the state of the file, and has the kernel drop outdated pages. Tasks that store changes must not wait for
  // that: writes that wait for them can have locked the pages.
  Task<Status> refresh(MountedInode& inode, DropPages drop = DropPages::wait);
  // The same, unless a lease covers the file. Also waits for pages that are being dropped since an earlier request.
  Task<Status> validate(MountedInode& inode, DropPages drop = DropPages::wait);
  Task<void> drop_pages(MountedInode& inode) { return drop_ranges(inode, std::nullopt); }
  // Without ranges, it drops all pages.
  Task<void> drop_ranges(MountedInode& inode, std::optional<std::vector<FileRange>> ranges);
  // Afterwards, the buffered changes are either all acknowledged, or none is.
  Task<Status> separate_changes(Use& use);
  // Changes were acknowledged or stored.
  void note_shown(MountedInode& inode);
  // The stored inode, if a lease on its directory or a read lease shows it.
  std::optional<Inode> leased_inode(const MountedInode& inode);
  // True if that shows that what is known of the file is current.
  bool is_current(MountedInode& inode);
  // True if the file is what its buffered entry says; also takes that if nothing is known.
  bool is_buffered(MountedInode& inode);
  const std::list<MountedInode*>& with_descriptors() const { return open_; }
  void forget_closed() { closed_.remove_old(); }

 private:
  friend class FileUse;
  // True if any lease shows that what is known of the file is current.
  bool is_covered(MountedInode& inode);
  // True if a lease shows that the file can be read without asking; also takes what was known when it was closed.
  bool is_current_to_read(MountedInode& inode);
  void note_closed(MountedInode& inode);
  // `asked`: when the request began.
  bool learn(MountedInode& inode, LookedUp found, Instant asked);
  void buffer(Use& use, WritePosition place, ByteView bytes, Permit reservation);
  void drop_if_unused(MountedInode& inode);

  // Afterwards the cluster has the content of the file, and its handle is known.
  Task<Status> prepare_copy(Use& use);

  Env& env_;
  InodeTable& table_;
  MountClient& client_;
  DirectoryCache& directories_;
  BufferedEntries& entries_;
  ClientSession& session_;
  ChunkHolders& holders_;
  KernelCache& kernel_;
  const OpenFilesOptions options_;
  Semaphore write_memory_;
  std::list<MountedInode*> open_;  // with descriptors, in the order in which they were opened
  ClosedFiles closed_{env_};
  SmallFileReader small_files_{table_, client_, directories_, closed_};
  TaskGroup group_;
  const OpenFilesPart shared_;
  WriteBack write_back_{shared_};
  FileReads reads_{shared_};
  FileLocker locks_{shared_};
  LockLeases lock_leases_{shared_};
  FileLeases leases_{shared_};
  PinnedFiles pins_{shared_};
  WatchedFiles watched_{shared_};
};

}  // namespace vnetfs::node
