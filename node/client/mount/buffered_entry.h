// The state of an entry that is not stored yet, and of the write lease on a directory (buffered_entries.h).
#pragma once

#include <list>
#include <map>
#include <optional>
#include <string>
#include <unordered_set>

#include "node/client/mount/inode_table.h"
#include "node/model/protocol/client_lease_messages.h"

namespace vnetfs::node {

// Shared with those who wait until it is stored.
struct BufferedEntry {
  MountedInode* directory = nullptr;  // has a lease as long as this entry is buffered
  std::string name;
  std::uint64_t seed = 0;
  // Of a file. Of its id only the inode number is final, and its version is lower than any that the cluster gives.
  Inode inode;
  ByteVector content;
  std::uint64_t number = 0;  // in the order of creation
  Instant made{};
  bool due = false;             // it is to be stored now; so are the buffered directories above it
  std::optional<Instant> sent;  // the cluster may have it, so it does not change here any more
  bool leased = false;          // it was sent while the file had later changes, and gets a write lease
  std::optional<Status> result;
};

// A buffered directory has one, too. The cluster creates it together with the directory.
struct DirectoryLease {
  enum class State : std::uint8_t { acquiring, held, returning };
  State state = State::acquiring;
  Instant used{};     // when it was asked for, or an entry was made in or below it
  Instant granted{};  // since then, no other client has changed its names
  Id hold;
  Instant confirmed{};           // when the last request was sent that has found it
  std::optional<Instant> ended;  // since then, no entries are made. It is returned when all are stored
  net::NewEntryDefaults defaults;
  Inode inode;                   // of the directory, which no other client changes meanwhile
  FileTime stored_modified = 0;  // the time of modification that the cluster has

  std::unordered_set<std::uint32_t> stored;  // the hashes of the names that the cluster has
  std::map<std::string, MountedInode*> buffered;
  std::map<std::uint64_t, MountedInode*> due;  // and not sent; by their numbers
  bool storing = false;
  std::uint64_t failures = 0;     // attempts to store its entries, or the directory itself
  Error failure{Code::internal};  // the last one
  std::list<MountedInode*>::iterator place;
};

}  // namespace vnetfs::node
