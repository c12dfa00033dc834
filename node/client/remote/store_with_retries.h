// Stores many small files, with retries while the cluster is busy or partitions have no leader.
#pragma once

#include <vector>

#include "node/client/remote/remote_metadata_client.h"

namespace vnetfs::node {

// Like RemoteMetadataClient::apply_batch(), but repeats files that were refused temporarily or whose outcome is
// unknown, under the same operation ids, as long as there is progress. `moved` is the time of the last success and may
// be shared by concurrent calls.
Task<Result<std::vector<Result<Inode>>>> store_with_retries(Env& env, RemoteMetadataClient& to,
                                                            std::vector<FileChange> files, Duration timeout,
                                                            Instant& moved);

}  // namespace vnetfs::node
