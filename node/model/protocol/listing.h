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
// Leaves out what only those need who read or change the file.
inline Inode without_content(Inode inode) {
  inode.manifest.reset();
  inode.uploads = std::vector<Id>();
  inode.policy.reset();
  inode.settings.reset();
  return inode;
}

struct DetailedListing {
  std::vector<ListedInode> entries;  // by name
  bool more = false;                 // continue after the last name
  VORTEX_FIELDS(entries, more)
};

// What is listed of the directories below the one that was asked for.
enum class Below : std::uint8_t {
  everything,
  nothing,
  // Lists what is below as far as it can be read at once. Nothing there recalls a lease, or makes the request fail.
  read_ahead,
  first_entries,  // the same, but only the first entry of each directory, and only if that is implied by keys of S3
};
constexpr Below max_enum_value(Below) { return Below::first_entries; }

struct TreeQuery {
  static constexpr std::uint32_t kEntriesMax = 2048;
  static constexpr std::size_t kSkippedMax = 8;
  // Where to continue: the names of directories below the listed one, and then the name after which to go on in the
  // last of them, or an empty one for its beginning.
  std::vector<std::string> after;
  std::uint32_t max = 1000;              // entries
  std::uint32_t files_max = UINT32_MAX;  // entries other than directories
  Below below = Below::everything;
  std::string entered;               // in the listed directory, only those whose names begin like this are entered
  std::vector<std::string> skipped;  // no directory with one of these names is entered
  bool content = false;              // include the content of small files
  bool passes_silent = false;        // do without the entries that a silent mount has buffered

  TreeQuery() {}
  VORTEX_FIELDS(after, max, files_max, below, entered, skipped, content, passes_silent)
};

struct TreeListed {
  std::uint32_t depth = 0;  // 0: in the listed directory
  std::string name;
  Inode inode;
  std::optional<ByteVector> content;  // of a small file, if it was asked for
  bool abridged = false;              // a directory of which entries may have been left out
  VORTEX_FIELDS(depth, name, inode, content, abridged)
};
struct TreePage {
  std::vector<TreeListed> entries;  // by name, and after each directory what is below it
  bool more = false;
  VORTEX_FIELDS(entries, more)
};

// Selects objects of S3 below a directory, by their keys relative to it. Its own key is the empty one.
struct ObjectQuery {
  static constexpr std::uint32_t kRowsMax = 1024;
  std::string prefix;  // of the keys; it has no slash
  std::string from;    // the least key; not less than `prefix`
  bool group = false;  // a subdirectory with any key gets one row for all of them
  std::uint32_t max = kRowsMax;
  VORTEX_FIELDS(prefix, from, group, max)
};

enum class PageEnd : std::uint8_t {
  complete,
  more,
  // What follows must be read with ListTree, which waits for leases and transactions, follows hard links, and shows
  // escaped names.
  irregular,
  split,  // only between members: the part of the directory has been split
};
constexpr PageEnd max_enum_value(PageEnd) { return PageEnd::split; }

struct ObjectPage {
  ByteVector rows;  // see object_row.h; in the order of their keys
  PageEnd end = PageEnd::complete;
  // Only between members:
  std::string next;         // with `more`: the key from which to continue
  std::uint32_t steps = 0;  // names and directories that were read
  VORTEX_FIELDS(rows, end, next, steps)
};

// What the leader of one part of a directory is to list.
struct PartQuery {
  Id partition_key;
  ObjectQuery objects;
  std::uint32_t bytes = 0;  // the page ends when its rows have so many
  VORTEX_FIELDS(partition_key, objects, bytes)
};

// One more entry always fits a response.
inline constexpr std::size_t kListingBytesMax = 640 * kKiB;

// Leaves what does not fit a response to the next page.
template <class Page>
void fit_to_response(Page& page) {
  std::size_t count = 0;
  for (std::size_t bytes = 0; count < page.entries.size() && bytes < kListingBytesMax; ++count) {
    const auto& entry = page.entries[count];
    bytes += entry.name.size() + estimated_size(entry.inode);
    if constexpr (std::is_same_v<Page, TreePage>) bytes += entry.content ? entry.content->size() : 0;
  }
  page.more = page.more || count < page.entries.size();
  page.entries.resize(count);
}

}  // namespace vnetfs::node
