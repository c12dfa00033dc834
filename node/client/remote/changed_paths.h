// The parts of a tree that a copy must read again, according to the change feed.
#pragma once

#include <map>

#include "node/model/protocol/feed_messages.h"

namespace vnetfs::node {

// One name, and the changed names below it. Paths are relative to it (node/model/schema/path_text.h).
struct ChangedPaths {
  // False: it is the same directory as before, and only its attributes and these entries may differ.
  bool whole = false;
  bool directory = false;  // it may be one
  std::map<std::string, ChangedPaths, std::less<>> entries;

  void add(std::string_view path, bool as_whole, bool is_directory = true);
  // Adds the present paths of a change below this directory.
  void add(const FeedChange& change, std::string_view top);
  // Null if it was not added.
  const ChangedPaths* find(std::string_view name) const;
  const ChangedPaths* find_path(std::string_view path) const;
  // Whether the path, or one above it, was added as a whole.
  bool covers(std::string_view path) const;
};

// False if only the attributes of a directory have changed.
inline bool replaces_whole(const FeedChange& change) {
  return change.kind != ChangeKind::attributes || change.file.type != FileType::directory;
}

}  // namespace vnetfs::node
