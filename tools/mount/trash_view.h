// The trash as a tree of files: DIRECTORY/.vortex-trash has what was removed below DIRECTORY, under its former names.
// Of several removals of a path, it shows the latest. Nothing here depends on FUSE.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "node/client/mount/file_status.h"
#include "node/client/mount/inode_table.h"
#include "node/client/remote/remote_trash.h"
#include "node/model/protocol/trash_messages.h"

namespace vnetfs::mount {

// The name is not ".trash", which programs create for themselves.
inline constexpr std::string_view kTrashViewName = ".vortex-trash";

class TrashView {
 public:
  // The references must outlive it. `root`: the path of the directory that is mounted.
  TrashView(Env& env, node::RemoteMetadataClient& files, node::RemoteNamespace& names, std::string root,
            Duration timeout)
      : env_(env), names_(names), trash_(env, files, names, timeout), root_(std::move(root)), timeout_(timeout) {}

  // A file or directory of a view. It belongs to the user of the mount, since the trash does not check modes.
  struct Item {
    std::string top;   // the path in the cluster of the directory whose view it is in
    std::string path;  // its former one
    node::FileStatus status;
  };

  // The view of a present directory.
  Task<Result<Item>> top_of(const node::MountedInode& directory);
  Task<Result<Item>> look_up(Item directory, std::string name);
  Task<Result<std::vector<Item>>> list(Item directory);
  // Restores a file, or a directory with all below it. Never replaces anything.
  Task<Status> restore(Item item, const node::MountedInode& to_directory, std::string to_name);

  // The kernel is told about the item, and says later that it has forgotten it. The inode is in no table, has no name
  // and counts as a part of a snapshot, so other operations of the mount refuse it.
  node::MountedInode& tell(const Item& item);
  // These two ignore all other inodes.
  const Item* find(const node::MountedInode* known) const;
  void forget(const node::MountedInode* inode, std::uint64_t count);

 private:
  // What the trash had at and below a path.
  struct Listing {
    std::string path;
    Instant until;
    std::vector<net::TrashItem> items;  // by path, and the latest removal first
  };
  struct Known {
    node::MountedInode inode;
    Item item;
  };
  using KnownKey = std::tuple<std::string, std::string, node::FileType>;

  Task<Result<std::string>> path_of(const node::MountedInode& directory);
  // `fresh`: not from the cache.
  Task<Result<std::shared_ptr<const Listing>>> read(std::string path, bool fresh);
  std::optional<Item> item_in(const Listing& listing, const std::string& top, const std::string& path) const;
  Item make_item(std::string top, std::string path, const net::TrashItem* removed) const;

  Env& env_;
  node::RemoteNamespace& names_;
  node::RemoteTrash trash_;
  const std::string root_;
  const Duration timeout_;
  std::shared_ptr<const Listing> cached_;  // the one that was read last
  std::map<KnownKey, Known> known_;
  std::map<const node::MountedInode*, Known*> by_inode_;
};

}  // namespace vnetfs::mount
