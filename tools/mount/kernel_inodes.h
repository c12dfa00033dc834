// The numbers by which the kernel names inodes, in its requests and in file handles. They are the inode numbers that
// programs see, so a handle means the same file after the kernel has forgotten it, and in the next mount.
#pragma once

#include <unordered_map>

#include "node/client/mount/mount.h"
#include "tools/mount/handle_table.h"

namespace vnetfs::mount {

class TrashView;

class KernelInodes {
 public:
  // The arguments must outlive it. Unless the table is open, a handle is stale while the kernel does not have its
  // inode.
  KernelInodes(Env& env, node::Mount& mount, TrashView& trash, HandleTable& handles)
      : env_(env), mount_(mount), trash_(trash), handles_(handles) {}

  struct Handle {
    std::uint64_t number = 0;
    std::uint32_t generation = 0;
  };
  // Passes a reference that the mount or the trash has counted on to the kernel. Items of the trash, and an inode whose
  // number is in use, get their address and a random generation: their handles end when the kernel forgets them.
  Handle tell(node::MountedInode& inode);
  void forget(std::uint64_t number, std::uint64_t count);
  // Call it when the kernel has a reference to the directory. True if it was told another name the last time.
  bool note_name(const node::MountedInode& directory);

  // Null if the kernel has no reference.
  node::MountedInode* find(std::uint64_t number) const;
  std::uint64_t number_of(const node::MountedInode& inode) const;
  // 0 if the mount does not know the name.
  std::uint64_t number_at(node::MountedInode& directory, std::string_view name) const;
  // Call it when an inode has lost this name.
  void record_names(std::uint64_t number, node::MountedInode& directory, const std::string& lost);

  // The inode of a file handle, and the directory that contains a directory. `stale` if they are not found.
  Task<Result<node::Mount::Entry>> look_up(std::uint64_t number);
  Task<Result<node::Mount::Entry>> look_up_parent(std::uint64_t number);

 private:
  struct Known {
    node::MountedInode* inode = nullptr;
    std::uint64_t references = 0;  // at least one, and included in those of the inode
    std::uint32_t generation = 0;
    std::optional<std::size_t> name = {};  // of a directory: a hash that includes its parent
  };
  std::uint64_t lasting_number(const node::MountedInode& inode) const;
  // Adds the newest name of the inode.
  void record(std::uint64_t number, const HandleTable::Location& lost);
  Task<Result<node::Mount::Entry>> look_up_at(std::uint64_t number, HandleTable::Location location);
  Task<Result<node::Mount::Entry>> refer_to(node::MountedInode& inode);

  Env& env_;
  node::Mount& mount_;
  TrashView& trash_;
  HandleTable& handles_;
  Instant warn_after_{};
  std::unordered_map<std::uint64_t, Known> known_;  // without the root
};

}  // namespace vnetfs::mount
