// The location of a directory entry, the entry found there, and the state of an operation on it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/model/protocol/change.h"
#include "node/model/schema/keys.h"
#include "node/model/schema/upload.h"
#include "node/server/namespace/lease_guard.h"

namespace vnetfs::node {

// The directory in which a name is to be changed. If a path led to it, the change requires that the directory is still
// there when it takes effect; otherwise the directory only has to exist.
struct FoundDirectory {
  Id id;
  std::optional<Id> parent;  // where the path found it, and under which name
  std::string name;

  FoundDirectory() = default;
  FoundDirectory(const Id& directory) : id(directory) {}  // NOLINT(google-explicit-constructor)
  FoundDirectory(const Id& directory, const Id& above, std::string its_name)
      : id(directory), parent(above), name(std::move(its_name)) {}
};

struct EntryLocation {
  Id directory;
  std::string name;
  Part part;
  Id partition_key;
  std::optional<Id> old_partition_key;  // of the parent part, if that is being split and may still have the entry
  // The version of the part's header that a change through a path requires. 0: the part only has to exist.
  dht::Version part_version = 0;

  dht::Key key() const { return entry_key(partition_key, name); }
  dht::Key old_key() const { return entry_key(*old_partition_key, name); }
};

struct PartState {
  Part part;
  Id partition_key;
  dht::Version header = 0;  // version of its PartHeader; 0: none
  dht::Version fork = 0;    // version of its PartFork; 0: none
  bool moving = false;
  std::optional<FileTime> modified;
  std::optional<WriteLease> lease;  // only of a directory with a single part
};

struct Slot {
  EntryLocation location;
  dht::Version version = 0;  // 0: the entry does not exist
  Entry entry;
  // The file has lost this name. Its inode is a record of its own, and `version` is that of what has the name now.
  bool nameless = false;

  bool exists() const { return version != 0 || nameless; }
};

// An entry's inode with the record that contains it.
struct LoadedInode {
  dht::Key key;  // of the entry, or of the inode's own record if the file has or had several names
  dht::Version version = 0;
  Inode inode;
  std::optional<WriteLease> lease;
};

// A directory's header with its version, and the state of its root part at the same moment.
struct LoadedHeader {
  dht::Key key;
  dht::Version version = 0;
  DirectoryHeader header;
  PartState root;
};

// A directory above one that is to be moved, or above its new place.
struct Ancestor {
  Id id, parent;
  dht::Version version = 0;  // of its header, which every move replaces
};
// The old and the new parent of a directory, each with those above it, up to the lowest one that is above both. That
// one is left out.
struct MovePaths {
  std::vector<Ancestor> from, to;
};

// The state of one operation over all its attempts.
struct RetryState {
  Instant deadline;
  unsigned attempts = 0;
  bool unknown = false;               // an earlier attempt may have been executed
  bool removed = false;               // the directory was removed, and its records of operations with it
  bool recalled = false;              // the entries that clients had buffered when a listing began are stored
  std::optional<Part> asked;          // this part and its parents have no record of the operation
  std::optional<Slot> seen;           // the existing entry that made the last attempt fail
  std::optional<LeaseReader> reader;  // loading an inode waits for its write lease
};

// The outcome of a commit that did not fail with an error.
struct CommitOutcome {
  enum class Kind { committed, retry, already_executed };
  Kind kind = Kind::retry;
  std::size_t failed = 0;            // retry: the condition that failed
  std::optional<dht::Record> found;  // the record that made it fail
  bool not_empty = false;            // retry: a directory to be removed is not empty
  bool step_known = false;           // retry: one of several changes was executed before
  OperationRecord operation;         // already_executed: its recorded result
};

}  // namespace vnetfs::node
