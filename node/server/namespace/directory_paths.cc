#include "node/server/namespace/directory_paths.h"

#include <array>

namespace vnetfs::node {

Task<Result<Path>> DirectoryPaths::present_path(const Caller& caller, const FileHandle& handle, const Path& issued,
                                                Permission right, Duration timeout) {
  if (caller.has_same_rights_everywhere()) co_return issued;
  const Id directory = handle.directory ? handle.id : handle.parent;
  // What is refused by the cache is decided by the records.
  static constexpr std::array<Ancestors::Source, 2> kSources = {Ancestors::Source::cache, Ancestors::Source::records};
  for (Ancestors::Source source : kSources) {
    auto present = co_await tree_.ancestors().path_of(directory, source, timeout);
    // Nothing is stored in it any more, but open files may have outlived it.
    if (present.is(Code::not_found)) co_return issued;
    if (present.is(Code::stale)) continue;
    if (!present.ok()) co_return present;
    if (!handle.directory) present->names.push_back(issued.names.back());
    if (present->names == issued.names) co_return issued;
    const bool decided = source == Ancestors::Source::records || caller.may(right, *present);
    if (decided && caller.may(Permission::read, *present)) co_return present;
  }
  co_return Error(Code::expired, "the file handle is not valid any more, because its directory was moved");
}

Task<Result<bool>> DirectoryPaths::in_reach(Caller caller, Permission right, Duration timeout, Id directory,
                                            std::string name) {
  auto path = co_await tree_.ancestors().path_of(directory, Ancestors::Source::records, timeout);
  if (path.is(Code::not_found) || path.is(Code::stale)) co_return false;
  if (!path.ok()) co_return path.error();
  path->names.push_back(std::move(name));
  co_return caller.may(Permission::read, *path) && caller.may(right, *path);
}

}  // namespace vnetfs::node
