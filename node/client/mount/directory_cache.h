// Directories that the mount keeps: names and attributes in them cost no request. A node holds read leases for the
// mount, and tells it when one of these directories changes (node/server/leases/). docs/design/leases.md describes the
// protocol.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/event.h"
#include "base/semaphore.h"
#include "base/task_group.h"
#include "net/messages/leases.h"
#include "node/client/mount/cached_directory.h"
#include "node/client/mount/kernel_cache.h"
#include "node/client/mount/mount_client.h"
#include "node/client/remote/session.h"
#include "node/model/protocol/client_lease_messages.h"

namespace vnetfs::node {

class DirectoryCache {
 public:
  // The arguments must outlive it.
  DirectoryCache(Env& env, InodeTable& table, MountClient& client, Session& members, KernelCache& kernel);
  Task<void> stop();

  // What these functions return is current at this moment, and null if that is not known.
  using DirectoryPtr = std::shared_ptr<const CachedDirectory>;
  DirectoryPtr find(const Id& directory);
  // The inode of a file or directory.
  std::optional<Inode> inode(const MountedInode& inode);
  // The inode to which a name belongs. `not_found` if there is no such name, `unsupported` if a request is necessary.
  Result<Inode> look_up(const Id& directory, std::string_view name);

  // The kernel is told attributes. Returns until when it may use them.
  Instant tell(MountedInode& inode) { return tell(inode, until_); }
  // The same for attributes that a write lease covers.
  static Instant tell(MountedInode& inode, Instant until);
  // Ends that early.
  Task<void> expire(MountedInode& inode);

  // A request was necessary because the directory is not cached. After several of them, it is read as a whole.
  enum class Miss : unsigned { look_up = 1, listing = 7, below_lease = 8 };
  void missed(MountedInode& directory, Miss what);
  // Notes that a request was necessary because the attributes of the inode are not cached. A file with a record of its
  // own is kept by itself.
  void missed(MountedInode& inode);
  // Before a listing. Waits for a short time if the directory is being read.
  Task<void> prepare_listing(MountedInode& directory);
  // A program seems to walk a tree: it has just listed a directory, or had a small one read. So the next one that it
  // looks up is read at once.
  bool is_walking() const { return env_.now() < walk_until_; }
  Task<void> read_expected(MountedInode& directory);
  // This mount changes the directory, so that keeping it would only cause recalls.
  static void changes(MountedInode& directory) { directory.misses = 0; }
  // Before it gets a write lease, which reading it would recall.
  Task<void> stop_reading(Id directory);
  std::size_t size() const { return cached_.size(); }

 private:
  struct Cached {
    DirectoryPtr directory;
    Instant used;
  };
  void begin_reading(MountedInode& directory);
  Task<Status> await_reading(Id directory);
  Task<void> read(MountedInode& directory);
  Task<Status> read_entries(MountedInode& directory, CachedDirectory& into);
  Task<Result<net::CacheDirectoryResponse>> ask(std::string path, std::string after);
  void insert(DirectoryPtr directory);
  // Removes directories that were not used lately: those that are too old, and others if there are too many.
  void make_space();
  void clear();

  // Learns from a node which directories change, as long as some are in use.
  Task<void> watch();
  Task<void> forget(std::vector<Id> directories);

  Env& env_;
  InodeTable& table_;
  MountClient& client_;
  Session& members_;
  KernelCache& kernel_;
  std::unordered_map<Id, Cached> cached_;
  std::size_t bytes_ = 0;
  std::map<Id, bool> reading_;  // directories that are being read; true: recalled since that began
  Semaphore read_slots_;        // for reading
  net::Target node_;            // that holds the leases
  std::uint64_t number_ = 0;    // of this client on that node; 0: not known yet
  Instant until_{};             // when everything that is cached becomes unusable, unless the node extends it
  Instant used_{};
  Instant walk_until_{};
  bool watching_ = false;
  Event watched_, read_;
  TaskGroup group_;
};

}  // namespace vnetfs::node
