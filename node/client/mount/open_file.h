// The state of a file that programs have open, or that has changes which are not stored yet.
#pragma once

#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/event.h"
#include "base/semaphore.h"
#include "node/client/mount/file_status.h"
#include "node/client/mount/stored_tail.h"
#include "node/client/mount/write_back_state.h"
#include "node/client/mount/write_buffer.h"
#include "node/model/protocol/change.h"
#include "node/model/protocol/edit_request.h"
#include "node/model/schema/session.h"

namespace vnetfs::node {

struct MountedInode;
struct VersionReader;

// A program that locks ranges of a file, or an open file that is locked by flock().
struct LockOwner {
  bool writes() const { return !handle.empty(); }

  FileLocks locks;            // those that it was granted
  std::uint64_t session = 0;  // number of the client session to which they belong
  std::string handle;         // changes through it fail once the locks are lost; empty without exclusive locks
};

// The write lease on a file, under which its changes are buffered.
struct FileLease {
  enum class State : std::uint8_t { none, acquiring, held, returning };
  State state = State::none;
  bool recalled = false;  // further changes must not count on it
  // What the inode has, or may have. Requests name it until it is returned or lost.
  std::optional<WriteLease> in_inode;
  bool ending = false;        // the request that is on its way returns it
  std::uint64_t covered = 0;  // the last change that was acknowledged under a lease
  Instant granted{}, used{};
  Instant confirmed{};          // when the last request was sent that has found it unmarked
  Instant not_before{};         // of the next one
  Instant quiet_until{};        // changes wait, so that another client finds the file unchanged for a moment
  std::uint64_t contended = 0;  // the number of the file's changes when a lease was last recalled at once
  // It has ended before its changes were stored. They may only be applied to the content with this ETag.
  bool lost = false;
  chunker::Etag etag{};
  std::uint64_t losses = 0;  // how often that has happened
};

// The lease on all locks of a file (lock_leases.h).
struct LockLease {
  using State = FileLease::State;
  State state = State::none;
  bool recalled = false;
  std::uint64_t session = 0;  // as in LockOwner
  std::string handle;         // the same
  Instant used{};
  std::size_t requests = 0;  // for locks, to the cluster; there are none unless the state is `none`
};

// What programs have read into the kernel's pages since the last write. The kernel copies a write into its pages before
// it sends it. If they are dropped in between, another thread can fill them again with the old bytes.
class RecentReads {
 public:
  // `thread`: 0 if it is not known.
  void add(FileRange range, int thread) {
    thread_ = end_ == 0 || thread == thread_ ? thread : 0;
    begin_ = std::min(begin_, range.offset);
    end_ = std::max(end_, range.offset + range.length);
  }
  bool may_have_undone(FileRange written, int thread) const {
    return (thread == 0 || thread != thread_) && begin_ < written.offset + written.length && written.offset < end_;
  }

 private:
  std::uint64_t begin_ = UINT64_MAX, end_ = 0;  // around all of them
  int thread_ = 0;                              // if it has made all of them
};

// The state of a file that programs may read from the kernel's pages (watched_files.cc).
struct FileWatch {
  bool wanted = false;
  bool has_pages = false;                    // the kernel may have some
  std::uint64_t uncached_from = UINT64_MAX;  // it has none from this offset on
  bool asking = false;
  bool incomplete = false;  // some were read without a change that was not acknowledged yet
  bool grown = false;       // another client has extended the file since pages were last dropped
  bool shrunk = false;      // or has truncated it
  std::uint64_t truncations = 0, truncations_told = 0;  // by other clients: those seen, and those that the kernel knows
  Instant leased_at{};                                  // when a lease showed last that the file had not changed
  Instant ranges_dropped{};                             // when only some pages were dropped last
  std::list<FileRange> reads;                           // that wait for chunks
  RecentReads recent_reads;
};

// The state of a file that programs may read and write through shared memory (docs/design/interception.md).
struct FileInterception {
  bool granted = false;   // a program may write now without a request
  bool grown = false;     // by such writes, so that the kernel may have an old size
  bool mappable = false;  // it was opened for reading and writing, so that the kernel may have changed pages
};

struct OpenFile {
  explicit OpenFile(Loop& loop) : changed(loop) {}

  bool known() const { return known_at != Instant(); }
  bool unsaved() const { return write_back.dirty(); }
  // A write lease that comes with its entry would save a commit.
  bool is_being_written() const { return unsaved() || (descriptors > 0 && syncs > 0 && syncs < syncs_expected); }
  std::uint64_t size() const { return fresh.size_after(sending.size_after(inode.size)); }
  // A change without a lease is not shown before it is stored: another client's change may still come first.
  bool shows_changes() const { return acknowledged > write_back.stored(); }
  bool has_unacknowledged() const { return unsaved() && acknowledged < write_back.changes(); }
  std::uint64_t shown_size() const { return shows_changes() ? size() : inode.size; }
  FileStatus status() const;
  // False when its content record, or the handle with which its chunks are read, must be looked up first.
  bool readable() const;
  // Takes the result of a change of attributes, unless another client has changed the content: a refresh finds that.
  void learn_attributes(Inode set);

  // The inode as the cluster had it when it was last asked, or when it stored the last changes.
  Inode inode;
  std::optional<ByteVector> content;      // of a small file, or patches; none: to be read
  std::string handle;                     // empty: not looked up yet
  Instant known_at{};                     // when that was
  std::uint64_t states = 0;               // counts the states of the content
  std::shared_ptr<VersionReader> reader;  // of that content, if any; only a cache

  // Changes that are being stored. If that fails, the same ones are sent again, since they may have been stored.
  WriteBuffer sending;
  std::vector<Permit> sending_reservation;  // the memory for them
  bool sending_appends = false;             // they only continue the stored content, by O_APPEND

  // What earlier batches tell about the cheapest way to store the next one.
  StoredTail tail;
  std::size_t resent = 0;  // unchanged bytes that were stored again, since a small file is replaced as a whole

  // Later changes.
  WriteBuffer fresh;
  std::vector<Permit> fresh_reservation;
  bool fresh_appends = false;
  std::optional<AttributeChange> attributes;  // to be changed with the content, or after it
  std::uint64_t attribute_changes = 0;        // number of changes of `attributes`
  FileTime written = 0, touched = 0;          // when the content and the attributes were last changed
  Instant dirty_since{};
  WriteBackState write_back;
  std::uint64_t acknowledged = 0;  // the last change that programs may know of before it is stored
  std::uint64_t losses = 0;        // how often changes were given up
  Error loss{Code::internal};      // why, the last time

  bool created = false;  // by this mount, and not stored since
  // Of a file that this mount has created: it is expected to be synced as often as the previous one in its directory.
  unsigned syncs = 0, syncs_expected = 0;
  // The cluster keeps the file for this mount's session: its handle is valid whatever happens to its names.
  bool pinned = false;
  bool may_be_pinned = false;  // the cluster was asked to: the file must be released
  std::size_t uses = 0, descriptors = 0;
  unsigned checks = 0;                       // requests that only found out whether it had changed
  std::list<MountedInode*>::iterator place;  // among the open files, if there are descriptors
  Instant looked{};                          // when it was opened, or when keeping it was last tried

  std::map<std::uint64_t, LockOwner> lock_owners;       // by the numbers that the cluster knows
  std::map<std::uint64_t, std::uint64_t> range_owners;  // these numbers, by those of the kernel
  std::size_t unlocking = 0;  // open files that were closed, and whose locks are being released
  // The handle that changes must use while there are exclusive locks; otherwise empty.
  std::string locked_handle() const;

  FileLease lease;
  LockLease lock_lease;
  FileWatch watch;
  FileInterception interception;

  std::size_t dropping = 0;  // the kernel is being told to drop pages
  Event changed;
};

// True if a quota, the disks or the memory for metadata have no space for a change.
inline bool lacks_space(const Error& error) { return error.is(Code::no_space); }

// The file is not what this mount knew: another client has changed, moved or removed it.
inline bool is_outdated(const Error& error) {
  return error.is(Code::precondition_failed) || error.is(Code::not_found) || error.is(Code::stale) ||
         error.is(Code::expired);
}

// Adds a later change of mode, owner and times.
void merge(AttributeChange& change, const AttributeChange& later);

// True if it sets the mode, the owner or a time.
inline bool sets_status(const AttributeChange& change) {
  return change.mode || change.uid || change.gid || change.accessed || change.modified;
}

}  // namespace vnetfs::node
