// The inodes that the kernel knows, and their names. The kernel counts how often it was told about an inode, and says
// when it forgets it.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "base/time.h"
#include "node/model/schema/inode.h"

namespace vnetfs::node {

struct BufferedEntry;
struct DirectoryLease;
struct FileStatus;
struct OpenFile;
struct MountedInode;

struct MountedName {
  MountedInode* directory = nullptr;
  std::string name;
  MountedInode* inode = nullptr;
  MountedName* next = nullptr;  // another name of the same inode
};

// Calls of one kind in quick succession.
struct Streak {
  // Returns how many there are with this one.
  unsigned add(Instant now, Duration pause_max) {
    count = now < last + pause_max ? std::min(count + 1, 1u << 30) : 1;
    last = now;
    return count;
  }
  unsigned count = 0;
  Instant last{};
};

struct MountedInode {
  MountedInode();
  ~MountedInode();
  bool directory() const { return type == FileType::directory; }
  // Itself if it is a directory, or else that of its newest name.
  MountedInode& nearest_directory(MountedInode& fallback) {
    return directory() ? *this : names != nullptr ? *names->directory : fallback;
  }

  Id id;
  FileType type = FileType::regular;
  std::uint32_t mode = 0, uid = 0, gid = 0;  // as last seen: what is created in a directory may inherit them
  std::uint64_t known = 0;                   // references of the kernel
  std::size_t pins = 0;                      // names in it, and operations that use it
  MountedName* names = nullptr;              // newest first
  Instant named_at{};                        // it had the newest one at this time, or later
  // The last name that the cluster has confirmed for a file, if it has lost it. From there it can be followed.
  std::unique_ptr<MountedName> former;
  std::string handle;  // of a directory; empty if unknown
  Instant handle_until{};
  chunker::Etag cached{};   // the content of which the kernel may have pages
  std::uint64_t shown = 0;  // the version whose attributes the kernel may have
  FileTime read = 0;        // the time of access that this mount has given it (access_times.h)
  Instant told_until{};     // until then, the kernel may use its attributes
  // Tracks the requests that caching this directory would have saved (directory_cache.h).
  Instant missed_at{}, cache_after{};
  unsigned misses = 0, refusals = 0;  // the latter in a row
  unsigned names_seen = 0;            // how many it had when they were last listed, or a guess
  // What decides when a directory gets a write lease (directory_leases.h), and a file one on its locks (lock_leases.h).
  Streak changes, file_look_ups, lockings;
  Instant lease_after{};
  unsigned new_files_synced = 1;  // how often the last file was that programs have created and synced in it
  unsigned name_requests = 0;     // in progress, that change the names in it (name_request.h)
  std::unique_ptr<DirectoryLease> lease;
  std::shared_ptr<BufferedEntry> buffered;  // the cluster does not have it yet, and `id` is not final
  std::unique_ptr<OpenFile> file;
  // The last status of a directory that was removed, or of a special file that this mount has. Programs may still have
  // it open, which only the kernel knows; the cluster does not keep it.
  std::unique_ptr<FileStatus> removed;
  // Set in and below `.snapshots`: the id of the snapshot, or of `.snapshots` itself (snapshot_inodes.h).
  std::optional<Id> snapshot;
  bool lists_snapshots = false;
  bool lost_entries = false;  // of a directory, until fsync() has reported that
};

class InodeTable {
 public:
  InodeTable();
  ~InodeTable();
  InodeTable(const InodeTable&) = delete;
  InodeTable& operator=(const InodeTable&) = delete;

  MountedInode& root() { return root_; }
  // Records what the cluster says: the name belongs to this inode. The result has no reference yet: pin it, or count
  // that the kernel is told about it, before the next call.
  MountedInode& add(MountedInode& directory, std::string_view name, const Inode& inode);
  void add(MountedInode& directory, std::string_view name, MountedInode& inode);
  // This mount has moved what had another name, which may have been another file than this one by then.
  void presume(MountedInode& directory, std::string_view name, MountedInode& inode);
  MountedInode* find(MountedInode& directory, std::string_view name);
  MountedInode* find(const Id& inode);
  void remove(MountedInode& directory, std::string_view name);
  // The cluster has stored a buffered inode under this id.
  void change_id(MountedInode& inode, const Id& id);
  void forget(MountedInode& inode, std::uint64_t count);
  std::size_t size() const { return inodes_.size(); }
  // At most so many of those that only the kernel refers to. Files of which it may have pages are chosen last, and
  // otherwise those about which it was told the longest time ago.
  std::vector<MountedInode*> least_used(std::size_t count) const;

  void pin(MountedInode& inode) { ++inode.pins; }
  void unpin(MountedInode& inode);

 private:
  struct Key {
    const MountedInode* directory;
    std::string_view name;  // in the MountedName
    bool operator==(const Key&) const = default;
  };
  struct KeyHash {
    std::size_t operator()(const Key& key) const {
      return std::hash<std::string_view>()(key.name) ^ std::hash<const void*>()(key.directory);
    }
  };
  void drop_if_unused(MountedInode& inode);
  void unlink(MountedName& name);

  MountedInode root_;
  std::unordered_map<Id, std::unique_ptr<MountedInode>> inodes_;
  std::unordered_map<Key, std::unique_ptr<MountedName>, KeyHash> names_;
};

// Keeps an inode in the table.
class InodePin {
 public:
  InodePin(InodeTable& table, MountedInode& inode) : table_(table), inode_(inode) { table_.pin(inode_); }
  ~InodePin() { table_.unpin(inode_); }
  InodePin(const InodePin&) = delete;
  InodePin& operator=(const InodePin&) = delete;

 private:
  InodeTable& table_;
  MountedInode& inode_;
};

}  // namespace vnetfs::node
