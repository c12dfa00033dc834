// Requests that concern many directories.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/codec.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

// Returns a page of everything below a directory: entries in the order of their names, and after each directory what is
// below it. Symbolic links below the directory are not followed.
struct ListTreeRequest {
  std::string path;
  // Where to continue: the names of directories below the path, and then the name after which to go on in the last of
  // them, or an empty one for its beginning.
  std::vector<std::string> after;
  std::uint32_t max = 1000;
  bool content = false;  // include the content of small files
  VORTEX_FIELDS(path, after, max, content)
};
struct TreeEntry {
  std::uint32_t depth = 0;  // 0: in the directory itself
  std::string name;
  ByteVector inode;  // record
  std::optional<ByteVector> content;
  VORTEX_FIELDS(depth, name, inode, content)
};
struct ListTreeResponse {
  std::vector<TreeEntry> entries;
  bool more = false;
  VORTEX_FIELDS(entries, more)
};

// Creates directories that do not exist, with their parents. Each waits for an earlier one that is its parent; the
// others are created concurrently. After an error, some of them may have been created.
struct NewDirectory {
  std::string path;
  ByteVector attributes;  // fields of Attributes
  VORTEX_FIELDS(path, attributes)
};
inline constexpr std::size_t kNewDirectoriesMax = 512;
struct MakeDirectoriesRequest {
  std::vector<NewDirectory> directories;
  VORTEX_FIELDS(directories)
};
struct MakeDirectoriesResponse {
  VORTEX_FIELDS()
};

// clang-format off
#define VORTEX_TREES_MESSAGES(X) \
  X(250, ListTree,        ListTreeRequest,        ListTreeResponse,        kFrameBodyMax, 0, 0, frame, true, client, normal) \
  X(251, MakeDirectories, MakeDirectoriesRequest, MakeDirectoriesResponse, 512 * kKiB,    0, 0, frame, true, client, normal)
// clang-format on
VORTEX_TREES_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
