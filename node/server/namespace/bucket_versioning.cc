#include "node/server/namespace/bucket_versioning.h"

#include "node/model/access/bucket_paths.h"
#include "node/model/schema/object_places.h"
#include "node/server/namespace/tree_transaction.h"
#include "node/server/references/stored_record.h"

namespace vnetfs::node {

std::size_t bucket_depth(const Path& path) {
  return !path.root() && path.names[0] == kTenantsDirectory.substr(1) ? 3 : 1;
}

Task<Result<Id>> BucketVersioning::find_bucket(const Path& path, Duration timeout) {
  Id directory = kRootDirectory;
  for (std::size_t i = 0; i < bucket_depth(path); ++i) {
    const auto entry = co_await tree_.entry(directory, path.names[i], timeout);
    if (!entry.ok() && !entry.is(Code::not_found)) co_return entry.error();
    if (!entry.ok() || !*entry || (*entry)->kind != EntryKind::directory) co_return Id();
    directory = (*entry)->id;
  }
  co_return directory;
}

Task<Result<Versioning>> BucketVersioning::at(const ChangeTarget& target, Source source, Duration timeout) {
  const Path& path = target.path;
  const std::size_t depth = bucket_depth(path);
  // A target without a name stands for the files in its directory.
  if (path.names.size() + target.name.empty() <= depth || is_among_versions(path) ||
      std::ranges::count(path.names, kUploadsDirectory) > 0)
    co_return Versioning::off;
  const std::string name = depth == 1 ? path.names[0] : path.names[1] + "/" + path.names[2];
  Known read{.bucket = depth < target.above.size() ? target.above[depth] : Id(),
             .until = tree_.env().now() + kKnownFor};
  const Known* known = source == Source::cache ? known_.find(name) : nullptr;
  if (known && tree_.env().now() < known->until && (read.bucket.is_zero() || read.bucket == known->bucket))
    co_return known->state;
  if (read.bucket.is_zero()) {
    CO_ASSIGN_OR_RETURN(read.bucket, co_await find_bucket(path, timeout));
  }
  if (!read.bucket.is_zero()) {
    CO_ASSIGN_OR_RETURN(const auto header, co_await read_directory_header(tree_.records(), read.bucket, timeout));
    read.state = versioning_of(header.value.attributes);
  }
  co_return known_.put(name, read).state;
}

}  // namespace vnetfs::node
