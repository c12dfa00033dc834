// The settings that say who may use a bucket: its policy, its access control list, and its public access block.
#pragma once

#include "node/gateway/s3/s3_request.h"

namespace vnetfs::gateway {

// Reads the header x-amz-acl. `into` is empty for a private bucket or object.
Reply read_acl(const HttpRequest& request, std::string& into);
std::string acl_of_bucket(const S3Request& request);
std::string acl_xml(const S3Request& request, const node::Inode& holder, std::string_view acl);
// Nothing for other settings, and for one that the bucket lacks.
std::optional<Reply> access_setting(const S3Request& request, std::string_view name, const node::Inode& directory);

// These respond when all nodes apply the change.
Task<Reply> set_bucket_acl(S3Request& request, Id directory, std::string acl);
Task<Reply> put_policy(S3Request& request, ObjectFile bucket, std::string text);
Task<Reply> put_access_block(S3Request& request, ObjectFile bucket, std::string text);
Task<Reply> delete_access_setting(S3Request& request, Id directory, std::string_view name);
// Removes all three, if the client may do that.
Task<void> forget_access(S3Request& request);

}  // namespace vnetfs::gateway
