// Lists a directory although some of its metadata is damaged, and has no other replica.
#pragma once

#include "node/client/remote/remote_namespace.h"

namespace vnetfs::node {

struct ReadableEntries {
  std::vector<ListedInode> entries;  // by name; may be empty although more follow
  std::optional<Error> gap;          // entries before these cannot be listed
  std::optional<std::string> next;   // where to continue; none at the end of the directory
};

// The next page behind the name `after`. A page ends before damage, and the following one begins behind it. So this
// never fails with `damaged`. `timeout` applies to each request.
Task<Result<ReadableEntries>> list_readable(RemoteNamespace& names, std::string path, std::string after,
                                            Duration timeout);

}  // namespace vnetfs::node
