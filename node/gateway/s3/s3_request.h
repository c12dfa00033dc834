// A request to S3 whose signature was verified, or that a public bucket permits.
#pragma once

#include <optional>
#include <string>

#include "base/keys.h"
#include "net/credentials.h"
#include "node/client/remote/client_parts.h"
#include "node/gateway/http/aws_chunks.h"
#include "node/gateway/http/http_connection.h"
#include "node/gateway/http/reply.h"
#include "node/gateway/http/shared_limit.h"
#include "node/gateway/http/xml.h"
#include "node/gateway/objects/file_changes.h"
#include "node/gateway/objects/object_target.h"
#include "node/gateway/objects/sync_metadata.h"
#include "node/gateway/s3/authorization.h"
#include "node/gateway/s3/bucket_cache.h"
#include "node/model/access/rights.h"

namespace vnetfs::gateway {

struct RequestedEncryption {
  std::optional<SecretKey> key, source_key;  // SSE-C: of the object, and of the source of a copy
  bool sse_s3 = false;
};

struct S3Request {
  HttpConnection& http;
  const HttpRequest& head;
  node::ClientParts& client;  // with the rights of the key that signed the request
  KeyClients& keys;
  RequestMemory memory;
  BucketCache& buckets;
  SyncMetadata& sync_metadata;
  // The settings of the bucket when the request began. The client need not have the right to see them.
  BucketCache::Settings settings;
  std::string signer;  // id of the access key
  net::AccessKey access;
  const Authorization& authorization;
  bool anonymous = false;   // the key is that of a public bucket
  std::string tenant;       // in which the client names buckets
  std::string bucket_name;  // as the client has written it
  std::string bucket, key;  // may be empty
  ChunkSignatures signatures;
  RequestedEncryption encryption;
  node::LockChange lock;  // for the object that is stored

  // Null if the key has no rules.
  const node::Rights* rights() const { return dynamic_cast<const node::Rights*>(access.rights.get()); }
};

// Operations on buckets.
Task<Reply> find_bucket(S3Request& request, ObjectFile& into);  // without it, the reply says why
Task<Reply> list_buckets(S3Request& request);
Task<Reply> create_bucket(S3Request& request);
Task<Reply> head_bucket(S3Request& request);
Task<Reply> delete_bucket(S3Request& request);
Task<Reply> list_objects(S3Request& request);
Task<Reply> delete_objects(S3Request& request);
// Settings of buckets and objects, such as ?versioning and ?tagging. Those that cannot be changed have their default
// value.
bool names_setting(const HttpRequest& request);
// The action of the request as policies name it; empty if there is none.
std::string action_on_setting(const HttpRequest& request, bool object);
Task<Reply> get_setting(S3Request& request);
Task<Reply> put_setting(S3Request& request);
Task<Reply> delete_setting(S3Request& request);
// Events.
Task<Reply> get_notifications(S3Request& request);
Task<Reply> put_notifications(S3Request& request, ObjectFile bucket, std::string text);
Task<Reply> listen_to_bucket(S3Request& request);
// Operations on objects.
Task<Reply> get_object(S3Request& request);  // also for HEAD
Task<Reply> get_object_attributes(S3Request& request);
Task<Reply> put_object(S3Request& request);
Task<Reply> copy_object(S3Request& request);
Task<Reply> delete_object(S3Request& request);
// Multipart uploads.
Task<Reply> create_upload(S3Request& request);
Task<Reply> put_part(S3Request& request);
Task<Reply> complete_upload(S3Request& request);
Task<Reply> abort_upload(S3Request& request);
Task<Reply> list_parts(S3Request& request);
Task<Reply> list_uploads(S3Request& request);

// What the operations of S3 on objects share.

// An object, or one version of it.
struct NamedObject {
  std::string bucket, key;
  std::optional<std::string> version;
};
NamedObject requested_object(const S3Request& request);
// The object that x-amz-copy-source names. Fails with `invalid_argument`.
Result<NamedObject> copied_object(const HttpRequest& request, std::string_view tenant);
// Finds its file, or the directory for a key that ends with a slash. Without one, the reply says why.
Task<Reply> find_object(S3Request& request, NamedObject name, ObjectFile& into);
// The same, and opens it. A HEAD request normally gets only the inode.
Task<Reply> open_named(S3Request& request, NamedObject name, node::OpenedFile& into);
// Fails with `unsupported` if the key leads into a snapshot that exists. Other keys with ".snapshots/" are objects.
Task<Status> check_outside_snapshots(S3Request& request, std::string key);

// Writes the ID and DisplayName of the user who owns a file, as far as the client may know them.
XmlWriter& add_owner(XmlWriter& xml, const S3Request& request, std::uint32_t uid);
// The owner that is shown for files that belong to no user.
inline constexpr std::string_view kDefaultOwner = "vortex";
std::string owner_of(const S3Request& request, std::uint32_t uid);

// Adds the id of the version, and when it expires.
void describe_version(const S3Request& request, const node::Inode& file, HttpResponse& response);
// Like describe_version(), for an object that was just stored.
void describe_stored(const S3Request& request, const ObjectTarget& target, const node::Inode& file,
                     HttpResponse& response);

// The paths for an object that is to be stored. `too_large` if S3 does not allow such a long key.
Result<KeyPaths> paths_of_new(const S3Request& request);
// If-Match and If-None-Match.
ObjectConditions conditions_in(const HttpRequest& request);
ObjectTarget target_of(S3Request& request, KeyPaths paths, ObjectConditions conditions);
Reply explain_store(const Error& error, const ObjectTarget& target);

}  // namespace vnetfs::gateway
