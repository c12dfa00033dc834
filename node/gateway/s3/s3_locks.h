// Object lock: the requests about it, and its headers in other requests. The nodes enforce the locks.
#pragma once

#include "node/gateway/s3/s3_request.h"

namespace vnetfs::gateway {

inline constexpr S3Error kInvalidBucketState{"InvalidBucketState", 409,
                                             "Object lock requires that versioning is enabled"};

inline bool has_object_lock(const node::Inode& bucket) { return bucket.locking.has_value(); }
bool bypasses_governance(const HttpRequest& request);

// Sets the lock of the request from the headers of one that stores an object.
Reply read_lock(S3Request& request, const HttpRequest& headers);
// Enables versioning and object lock for a new bucket.
Task<Status> enable_object_lock(S3Request& request);

// `setting` is "object-lock" for a bucket, and "retention" or "legal-hold" for an object.
Reply lock_setting(const S3Request& request, std::string_view setting, const node::Inode& holder);
Task<Reply> put_lock_configuration(S3Request& request, ObjectFile bucket, std::string text);
Task<Reply> put_retention(S3Request& request, ObjectFile object, std::string text);
Task<Reply> put_legal_hold(S3Request& request, ObjectFile object, std::string text);

}  // namespace vnetfs::gateway
