// Buckets that everyone may read. Each publication is an access key of its own, which may read this bucket and nothing
// else: so only administrators publish, the nodes keep symbolic links from leading out of the bucket, and what was
// withdrawn cannot be put back. An attribute of the bucket names the key; the key's label names the bucket.
#pragma once

#include <string>

#include "net/credentials.h"
#include "node/client/remote/client_parts.h"

namespace vnetfs::gateway {

enum class Publication {
  acl,      // everyone may list the objects, and fetch those that are marked as public
  policy,   // everyone may fetch all objects
  listing,  // the policy also permits everyone to list them
};

// The id of the key that the bucket names; empty if there is none.
std::string published_key(const node::Inode& directory, Publication kind);
// Whether an administrator has created this key for this publication.
bool is_key_of_publication(const net::AccessKey& key, const std::string& bucket, const node::Inode& directory,
                           Publication kind);

// These fail with `permission_denied` unless the client is an administrator.
Task<Status> publish(node::ClientParts& client, std::string bucket, node::Inode directory, Publication kind);
// Revokes the key. Succeeds if the bucket was not published, or has been removed.
Task<Status> withdraw(node::ClientParts& client, std::string bucket, node::Inode directory, Publication kind);

}  // namespace vnetfs::gateway
