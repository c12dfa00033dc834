// Which operation a request names, and what that does in the terms of policies.
#pragma once

#include "node/gateway/s3/s3_request.h"
#include "node/gateway/s3/virtual_host.h"

namespace vnetfs::gateway {

using Operation = Task<Reply> (*)(S3Request&);

Operation operation_for(const HttpRequest& request, const ObjectName& name);
// The first one is in the bucket of the request.
std::vector<Act> acts_of(const HttpRequest& request, Operation operation, const ObjectName& name,
                         std::string_view tenant);
std::vector<Act> acts_to_store(const HttpRequest& request, const std::string& bucket, const std::string& key);
std::vector<Act> acts_to_delete(const HttpRequest& request, const std::string& bucket, const std::string& key,
                                const std::optional<std::string>& version);

}  // namespace vnetfs::gateway
