// Times of access, as with the mount options relatime and lazytime: this mount shows them at once, and stores them
// later, many at a time. Reading never waits for that, and never fails because of it.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "base/task_group.h"
#include "node/client/mount/file_status.h"
#include "node/client/mount/mount_client.h"

namespace vnetfs::node {

class AccessTimes {
 public:
  // Storing a time recalls the read leases on the file's directory, so it must be rare.
  static constexpr Duration kStoreAfter = seconds(60);
  // Further reads are not recorded until there is space. From half of it on, times are stored without delay.
  static constexpr std::size_t kPendingMax = 32 * 1024;

  // The arguments must outlive it.
  AccessTimes(Env& env, MountClient& client) : env_(env), client_(client), group_(env.loop()) {}
  // Stores the pending times, unless that takes long.
  Task<void> stop();

  // A program reads this open file.
  void note_read(MountedInode& inode);
  // A program sets the time of access itself.
  void forget(MountedInode& inode);
  // The attributes with the time of the last read that was noted here.
  FileStatus shown(const MountedInode& inode, FileStatus status) const;

 private:
  struct Pending {
    std::string path;
    std::optional<std::uint64_t> version;  // tells the file from another one of its name, if the path is not a handle
    Id directory;
    FileTime read = 0;
  };
  Task<void> store_later();
  Task<Status> store_all();
  // `refused`: directories in which the access key may not write. Fails if further requests should wait.
  Task<Status> store(Id file, std::set<Id>& refused);

  Env& env_;
  MountClient& client_;
  std::map<Id, Pending> pending_;
  bool waiting_ = false;  // store_later() is running
  TaskGroup group_;
};

}  // namespace vnetfs::node
