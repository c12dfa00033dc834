#include "node/server/quotas/ancestry.h"

#include <algorithm>

#include "node/server/references/stored_record.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kAncestorsMax = 10'000;

// Parents that are read one after the other can form a circle while directories are moved.
Error too_many_ancestors() { return Error(Code::busy, "the directories above are being moved, or are too many"); }

}  // namespace

Task<Result<std::optional<DirectoryHeader>>> Ancestry::header_of(Id directory, Duration timeout) {
  const Instant asked = env_.now();
  CO_ASSIGN_OR_RETURN(auto header, co_await read_directory_header(records_, directory, timeout));
  if (!header.exists()) co_return std::nullopt;
  parents_[directory] = Parent{header.value.parent, asked + kParentValid};
  co_return std::move(header.value);
}

Task<Result<std::vector<Id>>> Ancestry::of(Id directory, Read read, Duration timeout) {
  std::vector<Id> found;
  while (directory != kRootDirectory) {
    if (found.size() == kAncestorsMax) {
      parents_.clear();
      co_return too_many_ancestors();
    }
    const Parent* known = parents_.find(directory);
    if (read == Read::cached && known && env_.now() < known->until) {
      found.push_back(directory);
      directory = known->id;
      continue;
    }
    CO_ASSIGN_OR_RETURN(std::optional<DirectoryHeader> header, co_await header_of(directory, timeout));
    if (!header) co_return found;
    found.push_back(directory);
    directory = header->parent;
  }
  found.push_back(directory);
  co_return found;
}

Task<Result<Path>> Ancestry::path_of(Id directory, Duration timeout) {
  Path path;
  while (directory != kRootDirectory) {
    if (path.names.size() == kAncestorsMax) co_return too_many_ancestors();
    CO_ASSIGN_OR_RETURN(std::optional<DirectoryHeader> header, co_await header_of(directory, timeout));
    if (!header) co_return Error(Code::not_found, "the directory has been removed");
    path.names.push_back(header->name);
    directory = header->parent;
  }
  std::ranges::reverse(path.names);
  co_return path;
}

}  // namespace vnetfs::node
