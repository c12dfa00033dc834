// Tells whether the files at a path have versions.
#pragma once

#include "node/server/namespace/entry_location.h"
#include "node/server/settings/ancestors.h"

namespace vnetfs::node {

// `off` outside of buckets, and for the parts of uploads and the noncurrent versions themselves.
Task<Result<Versioning>> versioning_at(Ancestors& ancestors, const ChangeTarget& target, Ancestors::Source source,
                                       Duration timeout);

// The number of names in the path of its bucket. It may have fewer itself.
std::size_t bucket_depth(const Path& path);

}  // namespace vnetfs::node
