// Reads the directory settings that backups and mirrors carry beside the tree, such as trash, audit and quotas.
#pragma once

#include "node/client/remote/remote_metadata_client.h"
#include "node/model/protocol/trash_messages.h"

namespace vnetfs::node {

// Returns the own settings of all directories that the access key may read.
Task<Result<std::vector<net::ListedPolicy>>> list_indexed_settings(RemoteMetadataClient& files, Duration timeout);
// Returns those that the directory passes on, whether it has set or inherited them. A file has none.
Task<Result<DirectorySettings>> inheritable_settings(RemoteMetadataClient& files, std::string path, Duration timeout);

}  // namespace vnetfs::node
