#include "node/server/namespace/bucket_versioning.h"

#include "node/model/access/bucket_paths.h"
#include "node/model/schema/object_places.h"

namespace vnetfs::node {

std::size_t bucket_depth(const Path& path) {
  return !path.root() && path.names[0] == kTenantsDirectory.substr(1) ? 3 : 1;
}

Task<Result<Versioning>> versioning_at(Ancestors& ancestors, const ChangeTarget& target, Ancestors::Source source,
                                       Duration timeout) {
  const Path& path = target.path;
  const std::size_t depth = bucket_depth(path);
  // A target without a name stands for the files in its directory.
  if (path.names.size() + target.name.empty() <= depth || is_among_versions(path) ||
      std::ranges::count(path.names, kUploadsDirectory) > 0)
    co_return Versioning::off;
  if (depth < target.above.size()) co_return co_await ancestors.versioning_of(target.above[depth], source, timeout);
  // A change through a handle must not wait for the partitions of all directories above.
  const auto of_parents = source == Ancestors::Source::cache ? Ancestors::Source::last_known : source;
  auto ids = co_await ancestors.ids_of(target.directory.id, of_parents, timeout);
  // A parent was outdated.
  if (ids.is(Code::busy) || (ids.ok() && !ids->empty() && ids->back() != kRootDirectory))
    ids = co_await ancestors.ids_of(target.directory.id, Ancestors::Source::records, timeout);
  CO_RETURN_IF_ERROR(ids);
  if (ids->size() <= depth || ids->back() != kRootDirectory) co_return Versioning::off;
  co_return co_await ancestors.versioning_of((*ids)[ids->size() - 1 - depth], source, timeout);
}

}  // namespace vnetfs::node
