// The location of a directory entry, and the entry found there.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/model/protocol/change.h"
#include "node/model/schema/keys.h"
#include "node/model/schema/upload.h"
#include "node/server/namespace/caller.h"
#include "node/server/namespace/lease_guard.h"

namespace vnetfs::node {

// The directory in which a name is to be changed. If a path led to it, the change requires that the directory is still
// there when it takes effect; otherwise the directory only has to exist.
struct FoundDirectory {
  Id id;
  std::optional<Id> parent;  // where the path found it, and under which name
  std::string name;
  std::optional<Id> hold;           // of the caller's own write lease on it, which is not recalled; it may have ended
  LeaseWait wait = LeaseWait::end;  // for that of another client, when a name is looked up

  FoundDirectory() = default;
  FoundDirectory(const Id& directory) : id(directory) {}  // NOLINT(google-explicit-constructor)
  FoundDirectory(const Id& directory, const Id& above, std::string its_name)
      : id(directory), parent(above), name(std::move(its_name)) {}
};

// An entry that is to be changed, and for whom. A commit checks the caller's rights for the path.
struct ChangeTarget {
  Caller caller;
  Path path;                 // without symbolic links
  FoundDirectory directory;  // contains the name
  std::string name;          // empty for `directory` itself: the root, or the directory of a handle
  std::vector<Id> above;     // from the root to `directory`; only for a change whose path began at the root

  // If the directories of an object are missing, `name` is the first of them, and these names lead on to the object.
  std::vector<std::string> below;

  // These require `above`. `id`: that of the directory which has the name.
  ChangeTarget beside(std::string_view other) const;
  ChangeTarget inside(const Id& id, std::string_view entry) const;
  ChangeTarget parent() const;

  // A target for the member's own work, which knows no path.
  static ChangeTarget of_member(const FoundDirectory& in, std::string entry = std::string()) {
    return {Caller::root(), Path(), in, std::move(entry)};
  }
};

struct EntryLocation {
  Id directory;
  std::string name;
  Part part;
  Id partition_key;
  std::optional<Id> old_partition_key;  // of the parent part, if that is being split and may still have the entry
  // The version of the part's header that a change requires, if it relies on the place of the directory or on what that
  // passes on. 0: the part only has to exist.
  dht::Version part_version = 0;
  bool by_path = false;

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

  // Requires that the inode has one.
  FoundLease found_lease() const { return {key, inode.id, *inode.lease}; }
};

// A directory's header with its version, and the state of its root part at the same moment.
struct LoadedHeader {
  dht::Key key;
  dht::Version version = 0;
  DirectoryHeader header;
  PartState root;
};

}  // namespace vnetfs::node
