// Pages of directories and of trees.
#pragma once

#include "node/model/schema/inode.h"

namespace vnetfs::node {

struct ListedInode {
  std::string name;
  Inode inode;
  bool in_entry = false;  // the inode is a part of the entry, so that a lease on the directory covers it
  VORTEX_FIELDS(name, inode, in_entry)
};
struct DetailedListing {
  std::vector<ListedInode> entries;  // by name
  bool more = false;                 // continue after the last name
  VORTEX_FIELDS(entries, more)
};

struct TreeListed {
  std::uint32_t depth = 0;  // 0: in the listed directory
  std::string name;
  Inode inode;
  std::optional<ByteVector> content;  // of a small file, if it was asked for
  VORTEX_FIELDS(depth, name, inode, content)
};
struct TreePage {
  std::vector<TreeListed> entries;  // by name, and after each directory what is below it
  bool more = false;
  VORTEX_FIELDS(entries, more)
};

// Leaves what does not fit a response to the next page.
template <class Page>
void fit_to_response(Page& page) {
  // One more entry always fits.
  constexpr std::size_t kBytesMax = 640 * kKiB;
  std::size_t count = 0;
  for (std::size_t bytes = 0; count < page.entries.size() && bytes < kBytesMax; ++count) {
    const auto& entry = page.entries[count];
    bytes += entry.name.size() + estimated_size(entry.inode);
    if constexpr (std::is_same_v<Page, TreePage>) bytes += entry.content ? entry.content->size() : 0;
  }
  page.more = page.more || count < page.entries.size();
  page.entries.resize(count);
}

}  // namespace vnetfs::node
