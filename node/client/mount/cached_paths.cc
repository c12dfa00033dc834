// Whole paths, looked up in the directories that the mount keeps.
#include "node/client/mount/mount.h"

namespace vnetfs::node {

Result<const Inode*> Mount::find_cached(const std::vector<std::string>& names) {
  MountedInode* directory = &root();
  for (const std::string& name : names) {
    const DirectoryCache::DirectoryPtr cached = directories_.find(directory->id);
    if (!cached) {
      directories_.missed(*directory, DirectoryCache::Miss::look_up);
      return Code::unsupported;
    }
    const CachedDirectory::Entry* entry = cached->find(name);
    if (entry == nullptr || entry->inode.type != FileType::directory) {
      if (entry != nullptr && &name != &names.back()) return Code::unsupported;
      return directories_.look_up(directory->id, name);
    }
    directory = &table_.add(*directory, name, entry->inode);
    if (!passed_.find(directory->id)) passed_.put(directory->id, std::make_unique<InodePin>(table_, *directory));
  }
  if (const Inode* inode = directories_.inode(*directory)) return inode;
  directories_.missed(*directory, DirectoryCache::Miss::look_up);
  return Code::unsupported;
}

}  // namespace vnetfs::node
