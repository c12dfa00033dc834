// Reads small files ahead: when programs open several in a directory that is cached, one request fetches the next ones,
// too. They are added to the closed files, and used only while a lease shows that they have not changed.
#pragma once

#include <memory>
#include <vector>

#include "base/lru_cache.h"
#include "node/client/mount/closed_files.h"
#include "node/client/mount/directory_cache.h"

namespace vnetfs::node {

class SmallFileReader {
 public:
  // The arguments must outlive it.
  SmallFileReader(InodeTable& table, MountClient& client, DirectoryCache& directories, ClosedFiles& closed)
      : table_(table), client_(client), directories_(directories), closed_(closed) {}

  // Call it if opening the file needs a request. It may be among the closed files afterwards.
  Task<Status> read_ahead(MountedInode& file);

 private:
  // A file is read ahead once for each time that its directory is read, which limits what is fetched in vain.
  struct Progress {
    std::weak_ptr<const CachedDirectory> directory;
    std::vector<bool> requested;  // by the position of the entry
    unsigned opened = 0;
  };
  // The file, and those that follow it. Empty if nothing is to be read ahead.
  std::vector<std::string> choose(const DirectoryCache::DirectoryPtr& directory, const std::string& name);

  InodeTable& table_;
  MountClient& client_;
  DirectoryCache& directories_;
  ClosedFiles& closed_;
  static constexpr std::size_t kProgressMax = 256;
  LruCache<Id, Progress> progress_{kProgressMax};  // by directory
};

}  // namespace vnetfs::node
