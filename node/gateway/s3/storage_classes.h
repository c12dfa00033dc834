// The storage classes of S3 are the disk classes and tiers of the cluster, in capitals.
#pragma once

#include "node/gateway/http/reply.h"
#include "node/gateway/objects/file_changes.h"

namespace vnetfs::gateway {

// Refuses a class that the cluster does not have.
Task<Reply> check_storage_class(node::ClientParts& client, std::string name);
// Clients send these by habit, so objects may have them as mere labels.
bool is_class_of_aws(std::string_view name);
// Gives an object this class, on condition that it has not changed.
Task<Status> transition_object(node::ClientParts& client, ObjectFile file, std::string name);

}  // namespace vnetfs::gateway
