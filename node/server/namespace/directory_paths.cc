#include "node/server/namespace/directory_paths.h"

#include <algorithm>
#include <array>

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

Task<Result<Path>> DirectoryPaths::path_of(Id directory, Source source, Duration timeout) {
  Path path;
  while (directory != kRootDirectory) {
    if (path.names.size() == kDirectoriesAboveMax) co_return Code::stale;
    const Known* known = known_.find(directory);
    if (source == Source::records || !known || known->until <= tree_.env().now()) {
      auto found = co_await read(directory, timeout);
      if (found.is(Code::not_found) && !path.names.empty()) co_return Code::stale;
      if (!found.ok()) co_return found.error();
      known = &known_.put(directory, std::move(*found));
    }
    path.names.push_back(known->name);
    directory = known->parent;
  }
  std::ranges::reverse(path.names);
  co_return path;
}

Task<Result<DirectoryPaths::Known>> DirectoryPaths::read(Id directory, Duration timeout) {
  Known known;
  known.until = tree_.env().now() + kKnownFor;
  const dht::Key key = key_of(directory, RecordKind::header);
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await tree_.records().get(key, timeout));
  if (!record) co_return Code::not_found;
  CO_ASSIGN_OR_RETURN(DirectoryHeader header, decode_record<DirectoryHeader>(record->value));
  known.parent = header.parent;
  known.name = std::move(header.name);
  co_return known;
}

}  // namespace vnetfs::node
