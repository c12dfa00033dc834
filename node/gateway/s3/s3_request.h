// A request to S3 whose signature was verified, or that a public bucket permits.
#pragma once

#include <memory>
#include <string>

#include "net/credentials.h"
#include "node/client/remote/client_parts.h"
#include "node/gateway/http/aws_chunks.h"
#include "node/gateway/http/http_connection.h"
#include "node/gateway/http/reply.h"
#include "node/gateway/http/transfer_limits.h"
#include "node/gateway/objects/file_changes.h"
#include "node/gateway/objects/sync_metadata.h"
#include "node/gateway/s3/bucket_cache.h"
#include "node/model/access/rights.h"

namespace vnetfs::gateway {

struct S3Request {
  HttpConnection& http;
  const HttpRequest& request;
  node::ClientParts& client;  // with the rights of the key that signed the request
  TransferLimits& limits;
  BucketCache& buckets;
  SyncMetadata& sync_metadata;
  // Of the bucket when the request began. The client need not have the right to see them.
  BucketCache::Settings settings;
  std::string signer;  // id of the access key
  net::AccessKey access;
  bool anonymous = false;            // the key is that of a public bucket
  bool only_public_objects = false;  // it may fetch only the objects that are marked so
  std::string bucket, key;           // may be empty
  ChunkSignatures signatures;

  // Null if the key has no rules.
  const node::Rights* rights() const { return dynamic_cast<const node::Rights*>(access.rights.get()); }
};

// Operations on buckets.
Task<Reply> find_bucket(S3Request& at, ObjectFile& into);  // without it, the reply says why
Task<Reply> list_buckets(S3Request& at);
Task<Reply> create_bucket(S3Request& at);
Task<Reply> head_bucket(S3Request& at);
Task<Reply> delete_bucket(S3Request& at);
Task<Reply> list_objects(S3Request& at);
Task<Reply> delete_objects(S3Request& at);
// Settings of buckets and objects, such as ?versioning and ?tagging. Those that cannot be changed have their default
// value.
bool names_setting(const HttpRequest& request);
Task<Reply> get_setting(S3Request& at);
// Makes the bucket public or private, as this access control list says.
Task<Reply> set_bucket_acl(S3Request& at, node::Inode directory, std::string acl);
Task<Reply> put_setting(S3Request& at);
Task<Reply> delete_setting(S3Request& at);
// Operations on objects.
Task<Reply> get_object(S3Request& at);  // also for HEAD
Task<Reply> get_object_attributes(S3Request& at);
Task<Reply> put_object(S3Request& at);
Task<Reply> copy_object(S3Request& at);
Task<Reply> delete_object(S3Request& at);
// Multipart uploads.
Task<Reply> create_upload(S3Request& at);
Task<Reply> put_part(S3Request& at);
Task<Reply> complete_upload(S3Request& at);
Task<Reply> abort_upload(S3Request& at);
Task<Reply> list_parts(S3Request& at);
Task<Reply> list_uploads(S3Request& at);

}  // namespace vnetfs::gateway
