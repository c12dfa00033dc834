// The state of a change of names that is not stored yet, and of the write lease on a directory (buffered_entries.h).
#pragma once

#include <list>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>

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

  MountedInode* created = nullptr;
  std::string name;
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
  bool exclusive = false;  // it covers files, too
  Instant used{};          // when it was last asked for, or a name was changed in or below it
  Instant granted{};       // since then, no other client has changed its names
  Id hold;
  Instant confirmed{};           // when the last request was sent that has found it
  std::optional<Instant> ended;  // since then, no names are changed. It is returned when all is stored
  Instant requested{};           // when a request has last changed its names
  net::NewEntryDefaults defaults;
  Inode inode;                   // of the directory, which no other client changes meanwhile
  FileTime stored_modified = 0;  // the time of modification that the cluster has

  // Each name is in one of these. The former is as the buffered removals and renames leave it; null: not covered.
  std::unordered_map<std::string, std::unique_ptr<CoveredFile>> stored;
  std::map<std::string, MountedInode*> buffered;
  std::size_t stored_bytes = 0;  // that `stored` has taken at most

  // By their numbers: all that is not stored, what is not due, and what is due and not sent.
  std::map<std::uint64_t, std::shared_ptr<BufferedEntry>> pending, waiting, due;
  std::uint64_t barrier = 0;  // the number of the last one
  bool storing = false;
  std::uint64_t failures = 0;     // attempts to store its entries, or the directory itself
  Error failure{Code::internal};  // the last one
  std::list<MountedInode*>::iterator place;
};

}  // namespace vnetfs::node
