// Operations on buckets, except listing their objects.
#include <algorithm>
#include <array>
#include <charconv>
#include <set>

#include "node/client/remote/directory_cursor.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/http/xml.h"
#include "node/gateway/objects/implied_directories.h"
#include "node/gateway/objects/key_walk.h"
#include "node/gateway/objects/noncurrent_versions.h"
#include "node/gateway/objects/object_body.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/objects/object_path.h"
#include "node/gateway/s3/s3_access.h"
#include "node/gateway/s3/s3_locks.h"
#include "node/gateway/s3/s3_request.h"
#include "node/gateway/s3/virtual_host.h"
#include "node/model/access/bucket_paths.h"
#include "node/model/access/rights.h"

namespace vnetfs::gateway {

namespace {

constexpr std::uint32_t kEmptinessPage = 16;
constexpr S3Error kBucketAlreadyExists{"BucketAlreadyExists", 409, "The name is that of a file or of another bucket"};

struct Bucket {
  std::string name;
  std::int64_t created = 0;
};

// The buckets that a key can use without reading the root.
std::set<std::string> granted_buckets(const node::Rights& rights) {
  std::set<std::string> paths;
  for (const node::AccessRule& rule : rights.rules()) paths.emplace(node::bucket_of_path(rule.prefix));
  paths.erase(std::string());
  return paths;
}

Task<Result<std::vector<Bucket>>> find_buckets(S3Request& request) {
  std::vector<Bucket> buckets;
  auto add = [&](const std::string& path, const node::Inode& inode) {
    if (inode.type != node::FileType::directory || !node::is_bucket_path(path)) return;
    std::string name = path.substr(path.rfind('/') + 1);
    if ("/" + bucket_named(name, request.tenant) != path) name.insert(0, std::string(node::tenant_of_path(path)) + ":");
    buckets.push_back({std::move(name), inode.attributes.born});
  };
  std::string root = node::tenant_root(request.tenant);
  if (!root.ends_with('/')) root += '/';
  node::DirectoryCursor cursor(request.client.names, root, request.client.timeout);
  while (cursor.more()) {
    auto page = co_await cursor.next();
    if (page.is(Code::permission_denied)) break;
    if (!page.ok()) co_return page.error();
    for (const auto& named : *page) add(root + named.name, named.inode);
  }
  if (!cursor.more()) co_return buckets;
  for (const std::string& path : granted_buckets(*request.rights())) {
    auto inode = co_await request.client.names.stat(path, true, request.client.timeout);
    if (inode.ok()) add(path, *inode);
  }
  co_return buckets;
}

// Fails with `not_empty` if the bucket has an object or a version.
Task<Status> check_empty(S3Request& request, std::string path) {
  BucketReader directories(request.client, std::move(path));
  KeyWalk walk(directories, {.versions = true, .page = kEmptinessPage});
  while (true) {
    CO_ASSIGN_OR_RETURN(const auto found, co_await walk.next());
    if (!found) co_return Status();
    if (found->inode) co_return Code::not_empty;
    CO_ASSIGN_OR_RETURN(const KeyPaths paths, paths_of(request.bucket, found->key));
    const NoncurrentVersions versions(request.client, paths.versions);
    CO_ASSIGN_OR_RETURN(const auto latest, co_await versions.latest());
    if (latest) co_return Code::not_empty;
    co_await versions.remove_if_empty();
  }
}

// Nothing of a removed bucket applies to the next one with its name.
Task<void> forget_bucket(S3Request& request) {
  const node::Inode& directory = request.settings->directory;
  if (request.settings->access) co_return co_await forget_access(request);
  if (!directory.settings && !directory.locking) co_return;
  (void)(co_await request.buckets.wait_for_all_nodes()).ok();
}

// Any other body than a configuration is an object, which the client would take for stored.
Task<Reply> check_creation_body(S3Request& request) {
  constexpr std::size_t kConfigurationMax = 64 * kKiB;
  ObjectBody body(request.http, request.signatures);
  BodyText document;
  Reply read =
      co_await read_body_text(body, request.client, request.memory, kConfigurationMax, kConfigurationMax, document);
  if (read.error == &s3::kEntityTooLarge) co_return refuse(s3::kInvalidRequest, kMisaddressedHint);
  CO_RETURN_IF_REFUSED(std::move(read));
  // SDKs send a checksum with an empty object, but not with a new bucket.
  const bool is_object = document.text.empty()
                             ? !request.head.header("x-amz-sdk-checksum-algorithm").empty()
                             : !read_value(document.text, "CreateBucketConfiguration", "LocationConstraint").ok();
  co_return is_object ? refuse(s3::kInvalidRequest, kMisaddressedHint) : Reply();
}

}  // namespace

Task<Reply> list_buckets(S3Request& request) {
  CO_ASSIGN_OR_EXPLAIN(auto buckets, co_await find_buckets(request), s3::kNoSuchBucket);
  const std::string *prefix = request.head.parameter("prefix"), *after = request.head.parameter("continuation-token"),
                    *most = request.head.parameter("max-buckets");
  std::erase_if(buckets, [prefix, after](const Bucket& one) {
    return (prefix && !one.name.starts_with(*prefix)) || (after && one.name <= *after);
  });
  std::ranges::sort(buckets, {}, &Bucket::name);
  std::size_t max = buckets.size();
  if (most) std::from_chars(most->data(), most->data() + most->size(), max);
  const bool more = max > 0 && max < buckets.size();
  if (more) buckets.resize(max);
  XmlWriter xml("ListAllMyBucketsResult");
  const std::string_view user = request.rights()->identity().user, owner = user.empty() ? kDefaultOwner : user;
  xml.open("Owner").add("ID", owner).add("DisplayName", owner).close().open("Buckets");
  for (const Bucket& bucket : buckets)
    xml.open("Bucket").add("Name", bucket.name).add("CreationDate", iso_date(bucket.created)).close();
  xml.close();
  if (prefix) xml.add("Prefix", *prefix);
  if (more) xml.add("ContinuationToken", buckets.back().name);
  co_return xml_reply(xml.finish());
}

Task<Reply> create_bucket(S3Request& request) {
  CO_RETURN_IF_REFUSED(co_await check_creation_body(request));
  if (!is_bucket_name(request.bucket.substr(request.bucket.rfind('/') + 1))) co_return refuse(s3::kInvalidBucketName);
  node::Attributes attributes{.mode = 0755};
  std::string acl;
  CO_RETURN_IF_REFUSED(read_acl(request.head, acl));
  if (!acl.empty())
    CO_EXPLAIN_IF_ERROR(node::check_manages_bucket(*request.rights(), "/" + request.bucket), s3::kNoSuchBucket);
  const bool locking = lower_case(request.head.header("x-amz-bucket-object-lock-enabled")) == "true";
  if (locking && !(request.rights() && request.rights()->allow(node::Permission::manage, "/" + request.bucket)))
    co_return refuse(s3::kAccessDenied, "object lock requires the right m (manage) for the bucket");
  auto made = co_await request.client.names.make_directory("/" + request.bucket, false, std::move(attributes),
                                                           request.client.timeout);
  if (made.ok() && request.settings->access) co_await forget_access(request);
  // As in us-east-1 of AWS, the request can be repeated. But it must not seem to make a bucket public or private.
  if (made.is(Code::exists)) {
    made = co_await request.client.names.stat("/" + request.bucket, true, request.client.timeout);
    const bool same = made.ok() && made->type == node::FileType::directory && acl_of_bucket(request) == acl;
    if (!same) co_return refuse(kBucketAlreadyExists);
  }
  if (!made.ok()) co_return explain(made.error(), s3::kNoSuchBucket);
  if (locking) CO_EXPLAIN_IF_ERROR(co_await enable_object_lock(request), s3::kNoSuchBucket);
  Reply reply;
  if (!acl.empty()) reply = co_await set_bucket_acl(request, made->id, acl);
  reply.head.add("Location", "/" + request.bucket_name);
  co_return reply;
}

Task<Reply> find_bucket(S3Request& request, ObjectFile& into) {
  auto path = path_of_bucket(request.bucket);
  if (!path.ok()) co_return refuse(s3::kNoSuchBucket);
  CO_ASSIGN_OR_EXPLAIN(auto inode, co_await request.client.names.stat(*path, true, request.client.timeout),
                       s3::kNoSuchBucket);
  if (inode.type != node::FileType::directory) co_return refuse(s3::kNoSuchBucket);
  into = ObjectFile(std::move(*path), std::move(inode));
  co_return Reply();
}

Task<Reply> head_bucket(S3Request& request) {
  ObjectFile bucket;
  Reply reply = co_await find_bucket(request, bucket);
  if (!reply.error) reply.head.add("x-amz-bucket-region", "us-east-1");
  co_return reply;
}

Task<Reply> delete_bucket(S3Request& request) {
  auto path = path_of_bucket(request.bucket);
  if (!path.ok()) co_return refuse(s3::kNoSuchBucket);
  Status removed = co_await check_empty(request, *path);
  if (removed.ok()) removed = co_await remove_empty_bucket(request.client, std::move(*path));
  if (removed.is(Code::not_empty)) co_return refuse(s3::kBucketNotEmpty);
  if (!removed.ok()) co_return explain(removed.error(), s3::kNoSuchBucket);
  co_await forget_bucket(request);
  co_return Reply(204);
}

}  // namespace vnetfs::gateway
