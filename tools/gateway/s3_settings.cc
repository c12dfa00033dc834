// Settings of buckets and objects, kept as attributes of the directory or file.
#include <algorithm>
#include <array>

#include "tools/gateway/cors.h"
#include "tools/gateway/object_body.h"
#include "tools/gateway/object_path.h"
#include "tools/gateway/s3_request.h"
#include "tools/gateway/tags.h"
#include "tools/gateway/xml.h"

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kSettingMax = 64 * kKiB;
// Of an attribute. There must be room for others.
constexpr std::size_t kCorsTextMax = 20 * kKiB;

// A parameter that selects a setting, and the error for a bucket without it. Settings without an error are answered
// otherwise, or not at all. Without this table, a request to change a setting of an object, for example, would replace
// the object.
struct SettingName {
  std::string_view parameter;
  S3Error absent{nullptr, 0, nullptr};
};

constexpr S3Error absent(const char* code) { return S3Error{code, 404, "The bucket has no such configuration"}; }

constexpr std::array<SettingName, 28> kSettings = {
    {{"accelerate"},
     {"acl"},
     {"analytics"},
     {"attributes"},
     {"cors", absent("NoSuchCORSConfiguration")},
     {"encryption", absent("ServerSideEncryptionConfigurationNotFoundError")},
     {"intelligent-tiering"},
     {"inventory"},
     {"legal-hold"},
     {"lifecycle", absent("NoSuchLifecycleConfiguration")},
     {"location"},
     {"logging"},
     {"metrics"},
     {"notification"},
     {"object-lock", absent("ObjectLockConfigurationNotFoundError")},
     {"ownershipControls", absent("OwnershipControlsNotFoundError")},
     {"policy", absent("NoSuchBucketPolicy")},
     {"policyStatus", absent("NoSuchBucketPolicy")},
     {"publicAccessBlock", absent("NoSuchPublicAccessBlockConfiguration")},
     {"replication", absent("ReplicationConfigurationNotFoundError")},
     {"requestPayment"},
     {"restore"},
     {"retention"},
     {"select"},
     {"tagging", absent("NoSuchTagSet")},
     {"torrent"},
     {"versioning"},
     {"website", absent("NoSuchWebsiteConfiguration")}}};

const SettingName* setting_in(const HttpRequest& request) {
  for (const HttpField& field : request.query) {
    const auto found = std::ranges::find(kSettings, field.name, &SettingName::parameter);
    if (found != kSettings.end()) return &*found;
  }
  return nullptr;
}

// What the settings of a request belong to.
struct Holder {
  std::string path;
  node::Inode inode;

  Holder() {}
  const std::vector<node::Xattr>& attributes() const { return inode.attributes.xattrs; }
};

// The bucket or object; without it, the reply says why.
Task<Reply> find_holder(S3Request& at, Holder& into) {
  const bool object = !at.key.empty();
  const S3Error& missing = object ? s3::kNoSuchKey : s3::kNoSuchBucket;
  auto path = object ? path_of_object(at.bucket, at.key) : path_of_bucket(at.bucket);
  if (!path.ok()) co_return refuse(missing);
  auto inode = co_await at.client.names.stat(*path, true, at.client.timeout);
  if (!inode.ok()) co_return explain(inode.error(), missing);
  const bool directory = inode->type == node::FileType::directory;
  if (directory != (!object || at.key.ends_with('/'))) co_return refuse(missing);
  into.path = std::move(*path);
  into.inode = std::move(*inode);
  co_return Reply();
}

// Gives the holder an attribute, or removes it.
Task<Reply> set_attribute_of(S3Request& at, Holder holder, std::string name, std::string value, unsigned status) {
  node::AttributeChange change;
  const bool there = !text_in(holder.attributes(), name).empty();
  if (!value.empty()) {
    change.xattrs.push_back(text_attribute(name, value));
  } else if (there) {
    change.xattrs_gone.push_back(std::move(name));
  } else {
    co_return Reply(status);
  }
  auto set = co_await at.client.names.set(std::move(holder.path), true, std::move(change), at.client.timeout);
  if (!set.ok()) co_return explain(set.error(), at.key.empty() ? s3::kNoSuchBucket : s3::kNoSuchKey);
  co_return Reply(status);
}

// Everything belongs to one owner.
std::string acl_xml() {
  XmlWriter xml("AccessControlPolicy");
  xml.open("Owner").add("ID", "vortex").add("DisplayName", "vortex").close();
  xml.open("AccessControlList").open("Grant");
  xml.open_typed("Grantee", "CanonicalUser").add("ID", "vortex").add("DisplayName", "vortex").close();
  xml.add("Permission", "FULL_CONTROL");
  return xml.finish();
}

std::string tags_xml(const HttpFields& tags) {
  XmlWriter xml("Tagging");
  xml.open("TagSet");
  for (const HttpField& tag : tags) xml.open("Tag").add("Key", tag.name).add("Value", tag.value).close();
  return xml.finish();
}

// GetObjectAttributes
std::string attributes_xml(const node::Inode& file) {
  XmlWriter xml("GetObjectAttributesResponse");
  xml.add("ETag", etag_of(file));
  if (const auto checksum = checksum_of(file))
    xml.open("Checksum").add(checksum->element(), checksum->value).add("ChecksumType", checksum->type()).close();
  xml.add("ObjectSize", std::to_string(file.size)).add("StorageClass", "STANDARD");
  return xml.finish();
}

Task<Reply> put_document(S3Request& at, Holder holder, std::string_view name, std::string text) {
  if (name == "cors") {
    auto rules = read_cors_rules(text);
    if (rules.is(Code::invalid_argument)) co_return refuse(s3::kInvalidRequest, std::string(rules.error().message()));
    if (!rules.ok()) co_return refuse(s3::kMalformedXml, std::string(rules.error().message()));
    std::string xml = cors_xml(*rules);
    if (xml.size() > kCorsTextMax) co_return refuse(s3::kEntityTooLarge);
    co_return co_await set_attribute_of(at, std::move(holder), std::string(kCorsAttribute), std::move(xml), 200);
  }
  auto tags = read_tag_set(text);
  if (!tags.ok()) co_return refuse(s3::kMalformedXml);
  Status valid = check_tags(*tags, at.key.empty() ? kBucketTagsMax : kObjectTagsMax);
  if (!valid.ok()) co_return refuse(s3::kInvalidTag, std::string(valid.error().message()));
  std::string query = tags_text(*tags);
  co_return co_await set_attribute_of(at, std::move(holder), std::string(kTagsAttribute), std::move(query), 200);
}

// The settings of buckets that can be changed. Objects have tags only.
std::string_view attribute_for(std::string_view setting, bool object) {
  if (setting == "tagging") return kTagsAttribute;
  return setting == "cors" && !object ? kCorsAttribute : std::string_view();
}

}  // namespace

bool names_setting(const HttpRequest& request) { return setting_in(request) != nullptr; }

Task<Reply> get_setting(S3Request& at) {
  const SettingName& setting = *setting_in(at.request);
  const std::string_view name = setting.parameter;
  const bool object = !at.key.empty();
  Holder holder;
  Reply refused = co_await find_holder(at, holder);
  // A key with rights for a part of the bucket can use the objects there.
  const bool hidden = refused.error == &s3::kAccessDenied && !object;
  if (refused.error && !hidden) co_return refused;
  const std::vector<node::Xattr>& attributes = holder.attributes();
  if (name == "acl") co_return xml_reply(acl_xml());
  if (name == "attributes" && object) co_return xml_reply(attributes_xml(holder.inode));
  const HttpFields tags = tags_of(attributes);
  if (name == "tagging" && (object || !tags.empty())) co_return xml_reply(tags_xml(tags));
  if (name == "cors" && !object) {
    // Others can set any attribute.
    const auto rules = read_cors_rules(text_in(attributes, kCorsAttribute));
    if (rules.ok()) co_return xml_reply(cors_xml(*rules));
  }
  // An empty location is that of us-east-1.
  if (name == "location") co_return xml_reply(XmlWriter("LocationConstraint").finish());
  if (name == "versioning") co_return xml_reply(XmlWriter("VersioningConfiguration").finish());
  if (setting.absent.code && !object) co_return refuse(setting.absent);
  co_return refuse(s3::kNotImplemented);
}

Task<Reply> put_setting(S3Request& at) {
  const std::string_view name = setting_in(at.request)->parameter;
  const bool acl = name == "acl";
  if (acl && at.request.header("x-amz-acl") != "private") co_return refuse(s3::kNoAcls);
  if (!acl && attribute_for(name, !at.key.empty()).empty()) co_return refuse(s3::kNotImplemented);
  Holder holder;
  Reply refused = co_await find_holder(at, holder);
  if (refused.error) co_return refused;
  ObjectBody body(at.http, at.signatures);
  auto memory = co_await at.limits.acquire(at.client, at.limits.texts, kSettingMax);
  if (!memory.ok()) co_return explain(memory.error(), s3::kNoSuchBucket);
  auto text = co_await body.read_text(kSettingMax);
  if (body.refused()) co_return refuse(*body.refused());
  if (!text.ok()) co_return already_sent();
  if (acl) co_return Reply();
  co_return co_await put_document(at, std::move(holder), name, std::move(*text));
}

Task<Reply> delete_setting(S3Request& at) {
  const std::string attribute(attribute_for(setting_in(at.request)->parameter, !at.key.empty()));
  if (attribute.empty()) co_return refuse(s3::kNotImplemented);
  Holder holder;
  Reply refused = co_await find_holder(at, holder);
  if (refused.error) co_return refused;
  co_return co_await set_attribute_of(at, std::move(holder), attribute, std::string(), 204);
}

}  // namespace vnetfs::gateway
