// The entries of a directory, as a program reads them. Positions stay valid while entries are created and removed.
#pragma once

#include <string>
#include <vector>

#include "node/client/mount/buffered_entries.h"
#include "node/client/mount/directory_cache.h"

namespace vnetfs::node {

class DirectoryStream {
 public:
  DirectoryStream(InodeTable& table, MountClient& client, DirectoryCache& directories, BufferedEntries& entries,
                  MountedInode& directory)
      : client_(client), directories_(directories), entries_(entries), directory_(directory), pin_(table, directory) {
    page_.more = true;
  }

  struct Listed {
    const ListedInode* entry = nullptr;  // null at the end; valid until the next call
    std::uint64_t next = 0;              // the position after it
  };
  // Position 0 is the beginning, and lists the directory anew. Other positions were returned by earlier calls; while
  // the directory does not change, also by calls before that, or of another stream.
  Task<Result<Listed>> read(std::uint64_t position);
  MountedInode& directory() { return directory_; }

 private:
  // Position n is behind the n-th name. All names are cached, but only the last page with its inodes.
  std::string name_before(std::uint64_t position) const;
  void remember(const std::string& name);
  // Gets the page that follows a known position. Sets `page_at_` to that position, or to a new one with its meaning.
  Task<Status> fetch(std::uint64_t position);

  MountClient& client_;
  DirectoryCache& directories_;
  BufferedEntries& entries_;
  MountedInode& directory_;
  const InodePin pin_;
  DirectoryCache::DirectoryPtr cached_;  // replaces all below, if it was cached when the program began
  ListedInode cached_entry_;             // the last one that was read from there
  std::string names_;                    // one after the other
  std::vector<std::uint64_t> ends_;
  DetailedListing page_;
  std::uint64_t page_at_ = 0;  // the position of the page
};

}  // namespace vnetfs::node
