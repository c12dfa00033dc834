// Requests about quotas. A limit of kUnlimited is none.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "net/messages/quotas.h"
#include "node/client/remote/remote_metadata_client.h"
#include "node/client/remote/remote_namespace.h"
#include "node/model/schema/quota.h"

namespace vnetfs::node {

// Changes the limits that are given; a quota without limits is removed. Requires an administration key.
Task<Result<Inode>> set_quota(RemoteNamespace& names, std::string path, std::optional<std::uint64_t> bytes,
                              std::optional<std::uint64_t> files, Duration timeout);
// The quotas that apply to the path, the nearest first. `recent`: their usage may be some seconds old.
Task<Result<std::vector<net::QuotaReport>>> get_quotas(RemoteMetadataClient& files, std::string path, bool recent,
                                                       Duration timeout);
// The quotas of all directories that the access key may read, by path. `timeout` applies to each request.
Task<Result<std::vector<net::QuotaReport>>> list_quotas(RemoteMetadataClient& files, Duration timeout);

// The limit that leaves the least space, and that space; kUnlimited if there is none.
struct QuotaHeadroom {
  TreeUsage limit{kUnlimited, kUnlimited}, left{kUnlimited, kUnlimited};
};
// Ignores quotas whose usage is not shown.
QuotaHeadroom headroom_under(const std::vector<net::QuotaReport>& quotas);

}  // namespace vnetfs::node
