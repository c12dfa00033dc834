#include "node/gateway/s3/s3_access.h"

#include "node/model/access/policy_document.h"
#include "node/model/access/tenant_names.h"

namespace vnetfs::gateway {

namespace {

constexpr const char* kBlockElement = "PublicAccessBlockConfiguration";
constexpr std::pair<const char*, bool net::PublicAccessBlock::*> kBlockFields[] = {
    {"BlockPublicAcls", &net::PublicAccessBlock::block_acls},
    {"IgnorePublicAcls", &net::PublicAccessBlock::ignore_acls},
    {"BlockPublicPolicy", &net::PublicAccessBlock::block_policy},
    {"RestrictPublicBuckets", &net::PublicAccessBlock::restrict_buckets}};

Task<Reply> change_access(S3Request& request, net::ChangeBucketAccessRequest change, unsigned status) {
  change.bucket = "/" + request.bucket;
  CO_EXPLAIN_IF_ERROR(co_await request.client.session.ask<net::ChangeBucketAccess>(change, request.client.timeout),
                      s3::kNoSuchBucket);
  CO_EXPLAIN_IF_ERROR(co_await request.buckets.wait_for_all_nodes(), s3::kNoSuchBucket);
  co_return Reply(status);
}

}  // namespace

std::string owner_of(const S3Request& request, std::uint32_t uid) {
  const std::string bucket = "/" + request.bucket;
  std::string user;
  if (!request.anonymous && request.settings->policies)
    user = request.settings->policies->user_with(uid, node::tenant_of_path(bucket));
  return user.empty() ? std::string(kDefaultOwner) : user;
}

XmlWriter& add_owner(XmlWriter& xml, const S3Request& request, std::uint32_t uid) {
  const std::string owner = owner_of(request, uid);
  return xml.add("ID", owner).add("DisplayName", owner);
}

Reply read_acl(const HttpRequest& request, std::string& into) {
  into = request.header("x-amz-acl");
  if (into == "private" || into == "bucket-owner-full-control" || into == "bucket-owner-read") into.clear();
  if (into.empty() || node::is_public_acl(into)) return Reply();
  if (into == "aws-exec-read" || into == "log-delivery-write") return refuse(s3::kNoAcls);
  return refuse(s3::kInvalidArgument, "there is no access control list " + into);
}

std::string acl_of_bucket(const S3Request& request) {
  const BucketSettings& bucket = *request.settings;
  return bucket.public_grants() == node::PublicGrants::yes ? bucket.access->record.acl.text : std::string();
}

std::string acl_xml(const S3Request& request, const node::Inode& holder, std::string_view acl) {
  XmlWriter xml("AccessControlPolicy");
  add_owner(xml.open("Owner"), request, holder.attributes.uid).close().open("AccessControlList");
  auto grant = [&xml](const char* group, const char* permission) {
    xml.open("Grant")
        .open_typed("Grantee", "Group")
        .add("URI", std::string("http://acs.amazonaws.com/groups/global/") + group);
    xml.close().add("Permission", permission).close();
  };
  if (node::is_public_acl(acl)) grant(acl == "authenticated-read" ? "AuthenticatedUsers" : "AllUsers", "READ");
  if (acl == "public-read-write") grant("AllUsers", "WRITE");
  add_owner(xml.open("Grant").open_typed("Grantee", "CanonicalUser"), request, holder.attributes.uid).close();
  return xml.add("Permission", "FULL_CONTROL").finish();
}

std::optional<Reply> access_setting(const S3Request& request, std::string_view name, const node::Inode& directory) {
  // The directory is missing for a client that may not read it.
  const node::BucketAccess* access = directory.type == node::FileType::directory ? request.settings->access : nullptr;
  if (name == "acl") return xml_reply(acl_xml(request, directory, access ? acl_of_bucket(request) : std::string()));
  if (name == "policyStatus") {
    const bool open = access && access->record.directory == directory.id && access->is_public();
    return xml_reply(XmlWriter("PolicyStatus").add("IsPublic", open ? "true" : "false").finish());
  }
  if (name == "policy" && access && !access->record.policy.text.empty()) {
    Reply reply;
    reply.head.add("Content-Type", "application/json");
    reply.body = access->record.policy.text;
    return reply;
  }
  if (name != "publicAccessBlock" || !access || !access->record.block) return std::nullopt;
  XmlWriter xml(kBlockElement);
  for (const auto& [element, field] : kBlockFields) xml.add(element, (*access->record.block).*field ? "true" : "false");
  return xml_reply(xml.finish());
}

Task<Reply> set_bucket_acl(S3Request& request, Id directory, std::string acl) {
  // Clients say "private" out of habit, also without the right to manage the bucket.
  if (acl.empty() && acl_of_bucket(request).empty()) co_return Reply();
  net::ChangeBucketAccessRequest change{.directory = directory, .acl = std::move(acl)};
  co_return co_await change_access(request, std::move(change), 200);
}

Task<Reply> put_policy(S3Request& request, ObjectFile bucket, std::string text) {
  const auto statements = node::parse_bucket_policy(text, bucket.path);
  if (!statements.ok()) co_return refuse(s3::kMalformedPolicy, statements.error());
  net::ChangeBucketAccessRequest change{.directory = bucket.inode.id, .policy = std::move(text)};
  co_return co_await change_access(request, std::move(change), 204);
}

Task<Reply> put_access_block(S3Request& request, ObjectFile bucket, std::string text) {
  net::ChangeBucketAccessRequest change{.directory = bucket.inode.id, .block = net::PublicAccessBlock()};
  for (const auto& [element, field] : kBlockFields) {
    auto value = read_value(text, kBlockElement, element);
    if (value.ok()) value = lower_case(*value);
    if (!value.ok() || (!value->empty() && *value != "true" && *value != "false")) co_return refuse(s3::kMalformedXml);
    (*change.block).*field = *value == "true";
  }
  co_return co_await change_access(request, std::move(change), 200);
}

Task<Reply> delete_access_setting(S3Request& request, Id directory, std::string_view name) {
  net::ChangeBucketAccessRequest change{.directory = directory, .removes_block = name != "policy"};
  if (name == "policy") change.policy.emplace();
  return change_access(request, std::move(change), 204);
}

Task<void> forget_access(S3Request& request) {
  const net::ChangeBucketAccessRequest of_no_directory;
  const Reply reply = co_await change_access(request, of_no_directory, 204);
  if (reply.error) (void)(co_await request.buckets.wait_for_all_nodes()).ok();
}

}  // namespace vnetfs::gateway
