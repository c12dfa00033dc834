#include "node/client/remote/changed_paths.h"

#include "node/model/schema/path_text.h"

namespace vnetfs::node {

namespace {
// Destroying the tree takes stack for each level. What is deeper counts as a change of the directory above it.
constexpr std::size_t kChangedDepthMax = 256;

std::string_view take_first_name(std::string_view& path) {
  const std::string_view name = path.substr(1, path.find('/', 1) - 1);
  path.remove_prefix(1 + name.size());
  return name;
}
}  // namespace

void ChangedPaths::add(std::string_view path, bool as_whole, bool is_directory) {
  ChangedPaths* at = this;
  for (std::size_t depth = 0; !path.empty() && depth < kChangedDepthMax; ++depth) {
    at = &at->entries[std::string(take_first_name(path))];
    at->directory = at->directory || is_directory || !path.empty();
  }
  at->whole = at->whole || as_whole || !path.empty();
}

void ChangedPaths::add(const FeedChange& change, std::string_view top) {
  for (const std::string* path : {&change.present_path, &change.present_from})
    if (is_within(top, *path))
      add(relative_path(top, *path), replaces_whole(change), change.file.type == FileType::directory);
}

const ChangedPaths* ChangedPaths::find(std::string_view name) const {
  const auto entry = entries.find(name);
  return entry == entries.end() ? nullptr : &entry->second;
}

const ChangedPaths* ChangedPaths::find_path(std::string_view path) const {
  const ChangedPaths* at = this;
  while (at && !path.empty()) at = at->find(take_first_name(path));
  return at;
}

bool ChangedPaths::covers(std::string_view path) const {
  const ChangedPaths* at = this;
  while (at && !at->whole && !path.empty()) at = at->find(take_first_name(path));
  return at && at->whole;
}

}  // namespace vnetfs::node
