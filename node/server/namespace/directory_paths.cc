#include "node/server/namespace/directory_paths.h"

#include <algorithm>
#include <array>

#include "node/server/references/stored_record.h"

namespace vnetfs::node {

namespace {

// No path has more components. Parents that are read at different times may form a cycle.
constexpr std::size_t kDirectoriesAboveMax = kPathMax / 2;

}  // namespace

Task<Result<Path>> DirectoryPaths::present_path(const Caller& caller, const FileHandle& handle, const Path& issued,
                                                Permission right, Duration timeout) {
  if (caller.has_same_rights_everywhere()) co_return issued;
  const Id directory = handle.directory ? handle.id : handle.parent;
  // What is refused by the cache is decided by the records.
  static constexpr std::array<Source, 2> kSources = {Source::cache, Source::records};
  for (Source source : kSources) {
    auto present = co_await path_of(directory, source, timeout);
    // Nothing is stored in it any more, but open files may have outlived it.
    if (present.is(Code::not_found)) co_return issued;
    if (present.is(Code::stale)) continue;
    if (!present.ok()) co_return present;
    if (!handle.directory) present->names.push_back(issued.names.back());
    if (present->names == issued.names) co_return issued;
    const bool decided = source == Source::records || caller.may(right, *present);
    if (decided && caller.may(Permission::read, *present)) co_return present;
  }
  co_return Error(Code::expired, "the file handle is not valid any more, because its directory was moved");
}

Task<Result<bool>> DirectoryPaths::in_reach(Caller caller, Permission right, Duration timeout, Id directory,
                                            std::string name) {
  auto path = co_await path_of(directory, Source::records, timeout);
  if (path.is(Code::not_found) || path.is(Code::stale)) co_return false;
  if (!path.ok()) co_return path.error();
  path->names.push_back(std::move(name));
  co_return caller.may(Permission::read, *path) && caller.may(right, *path);
}

Task<Result<Path>> DirectoryPaths::path_of(Id directory, Source source, Duration timeout) {
  Path path;
  while (directory != kRootDirectory) {
    if (path.names.size() == kDirectoriesAboveMax) co_return Code::stale;
    const Known* known = known_.find(directory);
    if (source == Source::records || !known || known->until <= tree_.env().now()) {
      const Instant until = tree_.env().now() + kKnownFor;
      CO_ASSIGN_OR_RETURN(auto header, co_await read_directory_header(tree_.records(), directory, timeout));
      if (!header.exists()) co_return path.names.empty() ? Code::not_found : Code::stale;
      known = &known_.put(directory, {header.value.parent, std::move(header.value.name), until});
    }
    path.names.push_back(known->name);
    directory = known->parent;
  }
  std::ranges::reverse(path.names);
  co_return path;
}

}  // namespace vnetfs::node
