// Settings of buckets, which are directory settings, and of objects, which are attributes of the file.
#include <algorithm>
#include <array>
#include <set>

#include "node/gateway/http/shared_names.h"
#include "node/gateway/http/xml.h"
#include "node/gateway/objects/object_body.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/s3/cors.h"
#include "node/gateway/s3/s3_access.h"
#include "node/gateway/s3/s3_encryption.h"
#include "node/gateway/s3/s3_locks.h"
#include "node/gateway/s3/s3_request.h"
#include "node/gateway/s3/storage_classes.h"
#include "node/gateway/s3/website_rules.h"
#include "node/model/access/rights.h"

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kSettingMax = 64 * kKiB;
constexpr std::size_t kCorsTextMax = 20 * kKiB, kLifecycleTextMax = 16 * kKiB, kWebsiteTextMax = 12 * kKiB;
static_assert(kCorsTextMax + kLifecycleTextMax + kWebsiteTextMax < node::kDocumentBytesMax, "tags need room, too");

// A parameter that selects a setting, and the error for a bucket without it. Settings without an error are answered
// otherwise, or not at all. Without this table, a request to change a setting of an object, for example, would replace
// the object.
struct SettingName {
  std::string_view parameter;
  std::string_view of_bucket, of_object;  // in the names of its actions
  S3Error absent{nullptr, 0, nullptr};
};

constexpr S3Error absent(const char* code) { return S3Error{code, 404, "The bucket has no such configuration"}; }

constexpr std::array<SettingName, 28> kSettings = {
    {{"accelerate"},
     {"acl", "BucketAcl", "ObjectAcl"},
     {"analytics"},
     {"attributes", "", "Object"},
     {"cors", "BucketCORS", "", absent("NoSuchCORSConfiguration")},
     {"encryption", "EncryptionConfiguration", "", absent("ServerSideEncryptionConfigurationNotFoundError")},
     {"intelligent-tiering"},
     {"inventory"},
     {"legal-hold", "", "ObjectLegalHold"},
     {"lifecycle", "LifecycleConfiguration", "", absent("NoSuchLifecycleConfiguration")},
     {"location", "BucketLocation", ""},
     {"logging"},
     {"metrics"},
     {"notification", "BucketNotification", ""},
     {"object-lock", "BucketObjectLockConfiguration", ""},
     {"ownershipControls", "", "", absent("OwnershipControlsNotFoundError")},
     {"policy", "BucketPolicy", "", absent("NoSuchBucketPolicy")},
     {"policyStatus", "BucketPolicyStatus", ""},
     {"publicAccessBlock", "BucketPublicAccessBlock", "", absent("NoSuchPublicAccessBlockConfiguration")},
     {"replication", "", "", absent("ReplicationConfigurationNotFoundError")},
     {"requestPayment"},
     {"restore"},
     {"retention", "", "ObjectRetention"},
     {"select"},
     {"tagging", "BucketTagging", "ObjectTagging", absent("NoSuchTagSet")},
     {"torrent"},
     {"versioning", "BucketVersioning", ""},
     {"website", "BucketWebsite", "", absent("NoSuchWebsiteConfiguration")}}};

const SettingName* setting_in(const HttpRequest& request) {
  for (const HttpField& field : request.query) {
    const auto found = std::ranges::find(kSettings, field.name, &SettingName::parameter);
    if (found != kSettings.end()) return &*found;
  }
  return nullptr;
}

// Finds the bucket or object that the setting belongs to; without it, the reply says why.
Task<Reply> find_holder(S3Request& request, ObjectFile& into) {
  return request.key.empty() ? find_bucket(request, into) : find_object(request, requested_object(request), into);
}

// Gives one setting of the bucket the value that it has in `values`.
Task<Reply> change_bucket(S3Request& request, const ObjectFile& bucket, std::string_view name,
                          const node::DirectorySettings& values, unsigned status) {
  node::SettingsChange change{.values = values};
  change.names.emplace_back(name);
  const auto changed =
      co_await request.client.names.change_settings(bucket.path, std::move(change), request.client.timeout);
  if (changed.is(Code::too_large)) co_return refuse(s3::kEntityTooLarge, changed.error());
  co_return changed.ok() ? Reply(status) : explain(changed.error(), s3::kNoSuchBucket);
}

// Gives the object an attribute, or removes it.
Task<Reply> set_attribute_of(S3Request& request, ObjectFile holder, std::string_view name, std::string value,
                             unsigned status) {
  for (ConflictLoop loop(request.client.env);;) {
    node::AttributeChange change;
    if (!value.empty()) change.xattrs.push_back(text_attribute(name, value));
    if (value.empty() && !text_in(holder.inode.attributes.xattrs, name).empty()) change.xattrs_gone.emplace_back(name);
    Status set = co_await loop.next();
    // The path may belong to another version by now.
    if (set.ok() && (!value.empty() || !change.xattrs_gone.empty()))
      set = co_await set_unchanged(request.client, holder, std::move(change), loop.is_contended());
    if (set.is(Code::precondition_failed)) {
      CO_RETURN_IF_REFUSED(co_await find_holder(request, holder));
      continue;
    }
    if (set.is(Code::too_large)) co_return refuse(s3::kEntityTooLarge, "all settings together can have 68 KiB");
    if (!set.ok()) co_return explain(set.error(), s3::kNoSuchKey);
    Reply reply(status);
    describe_version(request, holder.inode, reply.head);
    co_return reply;
  }
}

std::string tags_xml(const HttpFields& tags) {
  XmlWriter xml("Tagging");
  xml.open("TagSet");
  for (const HttpField& tag : tags) xml.open("Tag").add("Key", tag.name).add("Value", tag.value).close();
  return xml.finish();
}

Reply refuse_rules(const Error& error, const S3Error& impossible) {
  return refuse(error.is(Code::invalid_argument) ? impossible : s3::kMalformedXml, error);
}

Task<Reply> put_cors(S3Request& request, ObjectFile bucket, std::string text) {
  auto rules = read_cors_rules(text);
  if (!rules.ok()) co_return refuse_rules(rules.error(), s3::kInvalidRequest);
  std::string xml = cors_xml(*rules);
  if (xml.size() > kCorsTextMax) co_return refuse(s3::kEntityTooLarge);
  node::DirectorySettings values;
  values.cors = std::move(xml);
  co_return co_await change_bucket(request, bucket, "cors", values, 200);
}

// Rules belong to the user, and outlast sessions and passwords. A key with rules of its own must keep limiting them.
Task<Result<net::AccessKey>> key_for_lifecycle(S3Request& request) {
  const node::KeyIdentity& author = request.rights()->identity();
  if (!author.stands_for_user()) co_return request.access;
  const auto existing = co_await request.keys.look_up(node::lifecycle_key_name(author.user));
  if (!existing.is(Code::not_found)) co_return existing;
  net::ChangeAccountRequest add{.name = author.user};
  add.change.adds_lifecycle_key = true;
  CO_RETURN_IF_ERROR(co_await request.client.session.ask<net::ChangeAccount>(add, request.client.timeout));
  co_return co_await request.keys.look_up(node::lifecycle_key_name(author.user));
}

Task<Reply> put_lifecycle(S3Request& request, ObjectFile bucket, std::string text) {
  auto rules = read_lifecycle_rules(text);
  if (!rules.ok()) co_return refuse_rules(rules.error(), s3::kInvalidArgument);
  std::set<std::string> classes;
  for (const LifecycleRule& rule : *rules)
    for (const LifecycleTransition& transition : rule.transitions) classes.insert(transition.storage_class);
  for (const std::string& name : classes) CO_RETURN_IF_REFUSED(co_await check_storage_class(request.client, name));
  CO_ASSIGN_OR_EXPLAIN(const auto key, co_await key_for_lifecycle(request), s3::kAccessDenied);
  std::string value = join_lifecycle(rights_of(key).identity().key, key.secret, bucket.inode.id, lifecycle_xml(*rules));
  if (value.size() > kLifecycleTextMax) co_return refuse(s3::kEntityTooLarge);
  node::DirectorySettings values;
  values.lifecycle = std::move(value);
  co_return co_await change_bucket(request, bucket, "lifecycle", values, 200);
}

Task<Reply> put_versioning(S3Request& request, ObjectFile bucket, std::string text) {
  auto state = read_value(text, "VersioningConfiguration", "Status");
  if (!state.ok() || (*state != "Enabled" && *state != "Suspended")) co_return refuse(s3::kMalformedXml);
  if (*read_value(text, "VersioningConfiguration", "MfaDelete") == "Enabled") co_return refuse(s3::kNotImplemented);
  if (*state != "Enabled" && has_object_lock(bucket.inode)) co_return refuse(kInvalidBucketState);
  // The nodes look for the setting in the bucket that a file really is in.
  CO_ASSIGN_OR_EXPLAIN(const auto named, co_await request.client.names.stat(bucket.path, false, request.client.timeout),
                       s3::kNoSuchBucket);
  if (named.id != bucket.inode.id)
    co_return refuse(s3::kInvalidRequest, "a bucket that is a symbolic link cannot have versions");
  const Versioning wanted = *state == "Enabled" ? Versioning::enabled : Versioning::suspended;
  node::DirectorySettings values;
  values.versioning = wanted;
  co_return co_await change_bucket(request, bucket, "versioning", values, 200);
}

Task<Reply> put_encryption(S3Request& request, ObjectFile bucket, std::string text) {
  const auto rules = read_groups(text, "ServerSideEncryptionConfiguration", "Rule");
  if (!rules.ok() || rules->size() != 1) co_return refuse(s3::kMalformedXml);
  std::string algorithm;
  for (const HttpField& field : rules->front()) {
    if (field.name == "ApplyServerSideEncryptionByDefault/SSEAlgorithm") {
      algorithm = field.value;
    } else if (field.name != "BucketKeyEnabled" && !field.value.empty() && field.value != "NONE") {
      co_return refuse(s3::kNotImplemented, field.name + " is not supported");
    }
  }
  CO_RETURN_IF_REFUSED(check_sse_s3(request, algorithm));
  node::DirectorySettings values;
  values.encryption = true;
  co_return co_await change_bucket(request, bucket, "encryption", values, 200);
}

Task<Reply> put_website(S3Request& request, ObjectFile bucket, std::string text) {
  const auto rules = read_website_rules(text);
  if (!rules.ok()) co_return refuse_rules(rules.error(), s3::kInvalidArgument);
  std::string xml = website_xml(*rules);
  if (xml.size() > kWebsiteTextMax) co_return refuse(s3::kEntityTooLarge);
  node::DirectorySettings values;
  values.website = std::move(xml);
  co_return co_await change_bucket(request, bucket, "website", values, 200);
}

Task<Reply> put_tags(S3Request& request, ObjectFile holder, std::string text) {
  auto tags = read_tag_set(text);
  if (!tags.ok()) co_return refuse(s3::kMalformedXml);
  Status valid = check_tags(*tags, request.key.empty() ? kBucketTagsMax : kObjectTagsMax);
  if (!valid.ok()) co_return refuse(s3::kInvalidTag, valid.error());
  CO_RETURN_IF_REFUSED(request.authorization.check_tags(*tags, holder.inode));
  if (!request.key.empty())
    co_return co_await set_attribute_of(request, std::move(holder), kTagsAttribute, tags_text(*tags), 200);
  node::DirectorySettings values;
  values.tags = tags_text(*tags);
  co_return co_await change_bucket(request, holder, "tags", values, 200);
}

Task<Reply> put_acl(S3Request& request, ObjectFile holder, std::string) {
  if (request.head.header("x-amz-acl").empty()) co_return refuse(s3::kNoAcls);
  std::string acl;
  CO_RETURN_IF_REFUSED(read_acl(request.head, acl));
  if (request.key.empty()) co_return co_await set_bucket_acl(request, holder.inode.id, std::move(acl));
  co_return co_await set_attribute_of(request, std::move(holder), kAclAttribute, std::move(acl), 200);
}

// Null for a setting that cannot be changed.
using PutSetting = Task<Reply> (*)(S3Request&, ObjectFile, std::string);
PutSetting setter_for(std::string_view setting, bool object) {
  if (setting == "tagging") return put_tags;
  if (setting == "acl") return put_acl;
  if (object && setting == "retention") return put_retention;
  if (object) return setting == "legal-hold" ? put_legal_hold : nullptr;
  if (setting == "object-lock") return put_lock_configuration;
  if (setting == "encryption") return put_encryption;
  if (setting == "notification") return put_notifications;
  if (setting == "cors") return put_cors;
  if (setting == "lifecycle") return put_lifecycle;
  if (setting == "versioning") return put_versioning;
  if (setting == "website") return put_website;
  if (setting == "publicAccessBlock") return put_access_block;
  return setting == "policy" ? put_policy : nullptr;
}

// The directory setting that a DELETE with this parameter removes; empty if there is none.
std::string_view deleted_by(std::string_view parameter) {
  if (parameter == "tagging") return "tags";
  const bool same_name =
      parameter == "encryption" || parameter == "lifecycle" || parameter == "website" || parameter == "cors";
  return same_name ? parameter : std::string_view();
}

Reply object_setting(const S3Request& request, std::string_view name, const node::Inode& file) {
  if (name == "retention" || name == "legal-hold") return lock_setting(request, name, file);
  if (name != "acl" && name != "tagging") return refuse(s3::kNotImplemented);
  const std::vector<node::Xattr>& attributes = file.attributes.xattrs;
  Reply reply = xml_reply(name == "acl" ? acl_xml(request, file, text_in(attributes, kAclAttribute))
                                        : tags_xml(tags_of(attributes)));
  describe_version(request, file, reply.head);
  return reply;
}

// Nodes accept any text as a document, so rules are parsed again.
Reply bucket_setting(const S3Request& request, const SettingName& setting, const node::Inode& directory) {
  const std::string_view name = setting.parameter;
  const node::DirectorySettings& own = own_settings(directory);
  if (name == "object-lock") return lock_setting(request, name, directory);
  if (auto reply = access_setting(request, name, directory)) return std::move(*reply);
  if (HttpFields tags; name == "tagging" && parse_query(own.tags, tags).ok() && !tags.empty())
    return xml_reply(tags_xml(tags));
  if (name == "cors") {
    const auto rules = read_cors_rules(own.cors);
    if (rules.ok()) return xml_reply(cors_xml(*rules));
  }
  if (name == "lifecycle") {
    const auto rules = read_lifecycle_rules(split_lifecycle(own.lifecycle).xml);
    if (rules.ok()) return xml_reply(lifecycle_xml(*rules));
  }
  if (name == "website") {
    const auto rules = read_website_rules(own.website);
    if (rules.ok()) return xml_reply(website_xml(*rules));
  }
  if (name == "encryption" && own.encryption) {
    XmlWriter xml("ServerSideEncryptionConfiguration");
    xml.open("Rule").open("ApplyServerSideEncryptionByDefault").add("SSEAlgorithm", kAes256).close();
    return xml_reply(xml.add("BucketKeyEnabled", "false").finish());
  }
  // An empty location is that of us-east-1.
  if (name == "location") return xml_reply(XmlWriter("LocationConstraint").finish());
  if (name == "versioning") {
    XmlWriter xml("VersioningConfiguration");
    if (own.versioning != Versioning::off)
      xml.add("Status", own.versioning == Versioning::enabled ? "Enabled" : "Suspended");
    return xml_reply(xml.finish());
  }
  return refuse(setting.absent.code ? setting.absent : s3::kNotImplemented);
}

}  // namespace

bool names_setting(const HttpRequest& request) { return setting_in(request) != nullptr; }

std::string action_on_setting(const HttpRequest& request, bool object) {
  const SettingName& setting = *setting_in(request);
  const std::string name(object ? setting.of_object : setting.of_bucket);
  if (request.method == "GET") return "Get" + name;
  return (request.method == "DELETE" && node::action_named("Delete" + name) != 0 ? "Delete" : "Put") + name;
}

Task<Reply> get_setting(S3Request& request) {
  const SettingName& setting = *setting_in(request.head);
  const bool object = !request.key.empty();
  if (object && setting.parameter == "attributes") co_return co_await get_object_attributes(request);
  if (!object && setting.parameter == "notification") co_return co_await get_notifications(request);
  ObjectFile holder;
  Reply refused = co_await find_holder(request, holder);
  // A key with rights for a part of the bucket can use the objects there, and has to know whether they have versions.
  const bool hidden = refused.error == &s3::kAccessDenied && !object;
  if (refused.error && !hidden) co_return refused;
  const auto* rights = request.rights();
  const bool needed = setting.parameter == "versioning" || setting.parameter == "object-lock";
  if (hidden && needed && rights && rights->allow_traversal("/" + request.bucket))
    holder.inode = request.settings->directory;
  co_return object ? object_setting(request, setting.parameter, holder.inode)
                   : bucket_setting(request, setting, holder.inode);
}

Task<Reply> put_setting(S3Request& request) {
  const PutSetting setter = setter_for(setting_in(request.head)->parameter, !request.key.empty());
  if (!setter) co_return refuse(s3::kNotImplemented);
  ObjectFile holder;
  CO_RETURN_IF_REFUSED(co_await find_holder(request, holder));
  ObjectBody body(request.http, request.signatures);
  BodyText document;
  CO_RETURN_IF_REFUSED(
      co_await read_body_text(body, request.client, request.memory, kSettingMax, kSettingMax, document));
  co_return co_await setter(request, std::move(holder), std::move(document.text));
}

Task<Reply> delete_setting(S3Request& request) {
  const std::string_view name = setting_in(request.head)->parameter;
  const bool object = !request.key.empty(), policy = name == "policy" || name == "publicAccessBlock";
  if (object ? name != "tagging" : !policy && deleted_by(name).empty()) co_return refuse(s3::kNotImplemented);
  ObjectFile holder;
  CO_RETURN_IF_REFUSED(co_await find_holder(request, holder));
  if (object) co_return co_await set_attribute_of(request, std::move(holder), kTagsAttribute, std::string(), 204);
  if (policy) co_return co_await delete_access_setting(request, holder.inode.id, name);
  const node::DirectorySettings none;
  co_return co_await change_bucket(request, holder, deleted_by(name), none, 204);
}

}  // namespace vnetfs::gateway
