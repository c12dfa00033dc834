// What the operations of S3 on objects share.
#pragma once

#include <optional>
#include <string>

#include "node/gateway/objects/object_target.h"
#include "node/gateway/s3/s3_request.h"

namespace vnetfs::gateway {

// An object, or one version of it.
struct NamedObject {
  std::string bucket, key;
  std::optional<std::string> version;
};
NamedObject requested_object(const S3Request& at);
// The object that x-amz-copy-source names. Fails with `invalid_argument`.
Result<NamedObject> copied_object(const HttpRequest& request);
// Finds its file, or the directory for a key that ends with a slash. Without one, the reply says why.
Task<Reply> find_object(S3Request& at, NamedObject name, ObjectFile& into);
// Fails with `unsupported` if the key leads into a snapshot that exists. Other keys with ".snapshots/" are objects.
Task<Status> check_outside_snapshots(S3Request& at, std::string key);

// Adds the id of the version, and when it expires.
void describe_version(const S3Request& at, const node::Inode& file, HttpResponse& response);
// The same for an object that was just stored.
void describe_stored(const S3Request& at, const ObjectTarget& target, const node::Inode& file, HttpResponse& response);

// Whether the request asks for encryption or a lock, on which its client would rely.
bool demands_protection(const HttpRequest& request);
// The paths for an object that is to be stored. `too_large` if S3 does not allow such a long key.
Result<KeyPaths> paths_of_new(const S3Request& at);
// If-Match and If-None-Match.
ObjectConditions conditions_in(const HttpRequest& request);
ObjectTarget target_of(S3Request& at, KeyPaths paths, ObjectConditions conditions);
Reply explain_store(const Error& error, const ObjectTarget& target);

}  // namespace vnetfs::gateway
