// The state of a change of names that is not stored yet, and of the write lease on a directory (buffered_entries.h).
#pragma once

#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "node/client/mount/inode_table.h"
#include "node/model/protocol/client_lease_messages.h"

namespace vnetfs::node {

// A new entry, or the removal or the rename of a stored one. Shared with those who wait until it is stored.
struct BufferedEntry {
  // It is stored only after everything that has happened in its directory before, such as making a copy of the file.
  bool is_barrier() const { return change || replaces != 0; }

  MountedInode* directory = nullptr;  // has a lease as long as this entry is buffered
  std::uint64_t number = 0;           // in the order of the calls
  std::uint64_t barrier = 0;          // the number of the last one before it in the directory
  Instant made{};
  std::size_t removed_bytes = 0;  // of the inodes that it removes or moves
  bool due = false;               // it is to be stored now; so are the buffered directories above it
  std::optional<Instant> sent;    // the cluster may have it, so it does not change here any more
  std::optional<Status> result;

  std::optional<NameChange> change;  // or the following
  // If the change removes a directory: that, and the removals of its last files.
  MountedInode* removed = nullptr;
  std::vector<NameChange> files;

  MountedInode* created = nullptr;
  std::string name, link;  // the latter is a second name, or empty
  std::uint64_t seed = 0, replaces = 0;
  // A file's provisional inode. Only the inode number in its id is final; its version is below any of the cluster.
  Inode inode;
  ByteVector content;
  bool leased = false;  // it was sent while the file had later changes, and gets a write lease
};

// A stored file that the lease of its directory covers, or the id and the type of a subdirectory.
struct CoveredFile {
  Inode inode;            // without manifest and uploads
  std::size_t bytes = 0;  // with them
};

// A buffered directory has one, too. The cluster creates it together with the directory.
struct DirectoryLease {
  enum class State : std::uint8_t { acquiring, held, returning };
  State state = State::acquiring;
  bool exclusive = false;    // it covers files, too
  bool removable = false;    // the removal of the directory itself may be buffered
  bool in_tree = false;      // a program seems to be removing a tree that contains the directory
  std::size_t removals = 0;  // of names, under this lease
  Instant used{};            // when it was last asked for, or a name was changed in or below it
  Instant granted{};         // since then, no other client has changed its names
  Id hold;
  Instant confirmed{};           // when the last request was sent that has found it
  std::optional<Instant> ended;  // since then, no names are changed. It is returned when all is stored
  Instant requested{};           // when a request has last changed its names
  net::NewEntryDefaults defaults;
  Inode inode;                   // of the directory, which no other client changes meanwhile
  FileTime stored_modified = 0;  // the time of modification that the cluster has

  // Each name is in one of these. The former is as the buffered removals and renames leave it; null: not covered.
  std::map<std::string, std::unique_ptr<CoveredFile>> stored;
  std::map<std::string, MountedInode*> buffered;
  // Of the subdirectories whose removals are not stored. They are not given anew before: another client that has
  // followed such a name waits for the former directory, and then finds none.
  std::set<std::string> vacating;
  std::size_t stored_bytes = 0;  // that `stored` has taken at most

  // By their numbers: all that is not stored, what is not due, and what is due and not sent.
  std::map<std::uint64_t, std::shared_ptr<BufferedEntry>> pending, waiting, due;
  std::uint64_t barrier = 0;               // the number of the last one
  std::shared_ptr<BufferedEntry> removal;  // of the directory, in its parent. It ends this lease when it is stored
  bool storing = false;
  std::uint64_t failures = 0;     // attempts to store its entries, or the directory itself
  Error failure{Code::internal};  // the last one
  std::list<MountedInode*>::iterator place;
};

// The stored entries are not what programs have made of them.
inline bool has_buffered_changes(const MountedInode& directory) {
  return directory.buffered || (directory.lease && (!directory.lease->pending.empty() || directory.lease->removal));
}

}  // namespace vnetfs::node
