#include "node/gateway/s3/authorization.h"

#include <algorithm>
#include <bit>

#include "node/gateway/http/authentication.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/objects/object_path.h"
#include "node/model/access/tenant_names.h"

namespace vnetfs::gateway {

namespace {

using Texts = std::vector<std::string>;
using node::action_named;

constexpr node::ActionSet kOnPolicy =
    action_named("GetBucketPolicy") | action_named("PutBucketPolicy") | action_named("DeleteBucketPolicy");
constexpr node::ActionSet kGetObject = action_named("GetObject"), kListBucket = action_named("ListBucket");
constexpr node::ActionSet kListings =
    kListBucket | action_named("ListBucketVersions") | action_named("ListBucketMultipartUploads");
constexpr node::ActionSet kPutTags = action_named("PutObjectTagging") | action_named("PutObjectVersionTagging");

// Matching takes up to kBytesBehindWildcardsMax steps for each byte, and a header can have 32 KiB.
constexpr std::size_t kConditionValueBytesMax = 2 * kKiB;

// Withholds longer values from the policy, and sets `exceeded` if it asks for one. The request must then be refused.
node::PolicyQuestion with_limited_values(node::PolicyQuestion question, bool& exceeded) {
  question.request = [values_of = std::move(question.request), &exceeded](const std::string& name) {
    node::ConditionValues values = exceeded ? std::nullopt : values_of(name);
    if (!values) return values;
    std::size_t bytes = 0;
    for (const std::string& value : *values) bytes += value.size();
    exceeded = bytes > kConditionValueBytesMax;
    return exceeded ? std::nullopt : values;
  };
  return question;
}

Texts unless_empty(std::string_view text) { return Texts(text.empty() ? 0 : 1, std::string(text)); }

// For a condition key that ends with "/NAME"; for another one, all names.
Texts values_in_tags(const HttpFields& tags, const std::string& key) {
  const std::size_t slash = key.find('/');
  Texts values;
  for (const HttpField& tag : tags) {
    if (slash == std::string::npos)
      values.push_back(tag.name);
    else if (tag.name == key.substr(slash + 1))
      values.push_back(tag.value);
  }
  return values;
}

Texts header_values(const HttpRequest& headers, const std::string& name) {
  std::string value(headers.header(name));
  if (name != "x-amz-copy-source") return unless_empty(value);
  value = decode_parameter(value.substr(0, value.find("?versionId="))).value_or(value);
  return unless_empty(value.substr(value.starts_with('/') ? 1 : 0));
}

// A rule permits both actions, so naming the current version would evade a Deny of this one.
node::ActionSet without_version(node::ActionSet action) {
  if (action == 0) return 0;
  std::string name(node::kS3Actions[static_cast<std::size_t>(std::countr_zero(action))].name);
  for (const std::string_view word : {"Versions", "Version"})
    if (const std::size_t at = name.find(word); at != std::string::npos)
      return action_named(name.erase(at, word.size()));
  return action;
}

bool rules_cover(const node::Rights& rights, const Act& act) {
  Result<std::string> path = first_path_of(act.bucket, act.key);
  if (!path.ok()) path = "/" + act.bucket;
  return act.action != 0 && node::allow_each(rights, node::permissions_for(act.action), *path);
}

}  // namespace

Task<Result<std::shared_ptr<KeyClient>>> client_for(KeyClients& keys, std::string id, const net::AccessKey& key,
                                                    bool evaluated, std::uint8_t granted) {
  if (!evaluated) return keys.client(std::move(id), key.secret);
  const node::GatewayCredential credential{rights_of(key).identity().key, granted};
  return keys.client(credential.id(), credential.secret(rights_of(key)), rights_of(key).identity().tenant);
}

void Authorization::add(Act act, BucketCache::Settings settings) {
  buckets_[act.bucket] = std::move(settings);
  acts_.push_back(std::move(act));
}

const node::KeyIdentity* Authorization::principal_in(const std::string& bucket) const {
  return !anonymous_ && own().identity().tenant == node::tenant_of_path("/" + bucket) ? &own().identity() : nullptr;
}

node::ConditionValues Authorization::values_of(const std::string& name, const Act& act,
                                               const node::Inode* object) const {
  if (name == "aws:sourceip") return unless_empty(http_.client_address());
  if (name == "aws:securetransport") return unless_empty(http_.uses_tls() ? "true" : "false");
  if (name == "aws:referer") return unless_empty(http_.request().header("referer"));
  if (name == "aws:useragent") return unless_empty(http_.request().header("user-agent"));
  if (name == "aws:currenttime" || name == "aws:epochtime") return unless_empty(std::to_string(now_s_));
  if (act.any_key) return std::nullopt;
  if (name == "s3:versionid") return unless_empty(act.version.value_or(std::string()));
  if (name == node::kObjectAclKey || name.starts_with("s3:existingobjecttag/")) {
    if (!object) return act.finds_object ? node::ConditionValues() : Texts();
    const std::vector<node::Xattr>& xattrs = object->attributes.xattrs;
    return name == node::kObjectAclKey ? unless_empty(text_in(xattrs, kAclAttribute))
                                       : values_in_tags(tags_of(xattrs), name);
  }
  const std::string field = name.substr(name.find(':') + 1);
  if (field == "prefix" || field == "delimiter" || field == "max-keys") {
    if ((act.action & kListings) == 0) return Texts();
    if (field != "prefix") return unless_empty(headers_.parameter_text(field));
    return Texts(1, act.key.empty() ? headers_.parameter_text(field) : act.key);
  }
  // Such fields of a form have no effect.
  if (headers_.method.empty() && (field.starts_with("if-") || field == "x-amz-copy-source")) return Texts();
  // Only the request that completes an upload has preconditions.
  if (field.starts_with("if-")) {
    const bool prepares =
        act.continues_upload ? headers_.method == "PUT" : headers_.method == "POST" && headers_.parameter("uploads");
    return prepares ? node::ConditionValues() : header_values(headers_, field);
  }
  if (act.continues_upload && field != "x-amz-copy-source") return std::nullopt;
  if (!field.starts_with("requestobjecttag")) return header_values(headers_, field);
  if (act.finds_object && (act.action & kPutTags) != 0)
    return tags_ ? values_in_tags(*tags_, name) : node::ConditionValues();
  // A copy ignores the header unless it is told otherwise.
  const bool copies = headers_.method == "PUT" && !headers_.header("x-amz-copy-source").empty();
  if (copies && headers_.header("x-amz-tagging-directive") != "REPLACE") return Texts();
  const auto tags = tags_in_header(headers_.header("x-amz-tagging"));
  return tags.ok() ? values_in_tags(*tags, name) : Texts();
}

node::PolicyQuestion Authorization::question(const Act& act, const node::Inode* object) const {
  return {.who = principal_in(act.bucket),
          .actions = act.action,
          .key = act.key,
          .open = act.any_key,
          .request = [this, &act, object](const std::string& name) { return values_of(name, act, object); }};
}

bool Authorization::denied(const Act& act, const node::Inode* object) const {
  const node::BucketAccess* access = buckets_.at(act.bucket)->access;
  // No policy locks out those who manage it.
  if (!access || ((act.action & kOnPolicy) != 0 && own().allow(node::Permission::manage, access->path))) return false;
  node::PolicyQuestion asked = question(act, object);
  asked.actions |= act.included | without_version(act.action);
  bool exceeded = false;
  return access->denies(with_limited_values(std::move(asked), exceeded)) == node::Applies::yes || exceeded;
}

bool Authorization::granted(const Act& act, const node::Inode* object) const {
  const BucketSettings& bucket = *buckets_.at(act.bucket);
  if (!bucket.access || (anonymous_ ? act.bucket != acts_.front().bucket : !principal_in(act.bucket))) return false;
  const node::Rights at_nodes(bucket.access->gateway_rules(principal_in(act.bucket), UINT8_MAX));
  // For a bucket, the nodes decide whether rights for a part of it are enough.
  if (act.key.empty() ? at_nodes.rules().empty() : !rules_cover(at_nodes, act)) return false;
  auto grants = [&](const Act& each) {
    bool exceeded = false;
    const node::Applies applies =
        bucket.access->grants(with_limited_values(question(each, object), exceeded), bucket.public_grants());
    return applies == node::Applies::yes || (applies == node::Applies::maybe && !exceeded);
  };
  if (grants(act)) return true;
  // A client that may list an object may learn that it is missing.
  const Act listing{.action = kListBucket, .bucket = act.bucket, .key = act.key};
  return act.action == kGetObject && !object && grants(listing) && !denied(listing, nullptr);
}

bool Authorization::permits(const Act& act, const node::Inode* object) const {
  if (denied(act, object)) return false;
  const bool nodes_decide = !anonymous_ && (node::permissions_for(act.action) & added_) == 0;
  return nodes_decide || rules_cover(own(), act) || granted(act, object);
}

Reply Authorization::check_object(const std::string& bucket, const std::string& key, const node::Inode& object) const {
  auto refused = [&](const Act& act) {
    return act.finds_object && act.bucket == bucket && act.key == key && !permits(act, &object);
  };
  return std::ranges::any_of(acts_, refused) ? refuse(s3::kAccessDenied) : Reply();
}

Reply Authorization::check_tags(HttpFields tags, const node::Inode& object) const {
  Authorization informed = *this;
  informed.tags_ = std::move(tags);
  return informed.check_object(acts_.front().bucket, acts_.front().key, object);
}

bool Authorization::act_as(const net::AccessKey& key, bool anonymous) {
  key_ = key;
  anonymous_ = anonymous;
  added_ = 0;
  std::size_t covered = 0;
  for (const Act& act : acts_) {
    if (!rules_cover(own(), act)) {
      if (!granted(act, nullptr)) continue;
      added_ |= node::permissions_for(act.action | kGetObject);
    }
    ++covered;
  }
  return acts_.front().any_key ? covered > 0 : covered == acts_.size();
}

Verdict Authorization::decide(const std::optional<net::AccessKey>& key) {
  auto is_denied = [this](const Act& act) { return !act.any_key && denied(act, nullptr); };
  auto is_permitted = [this](const Act& act) { return act.any_key || permits(act); };
  if (key) {
    const bool covered = act_as(*key, false);
    // Otherwise the answer would tell that the bucket of another tenant exists.
    auto denied_here = [&](const Act& act) { return !is_foreign(act) && is_denied(act); };
    if (std::ranges::any_of(acts_, denied_here)) return Verdict::denied;
    if (covered) return Verdict::as_key;
  }
  // Signing a request does not take away what everyone may do.
  const node::BucketAccess* access = settings()->access;
  if (access && access->public_key && !(key && key->expired) && act_as(*access->public_key, true)) {
    if (std::ranges::none_of(acts_, is_denied)) return Verdict::as_anonymous;
    if (!key) return Verdict::denied;
  }
  if (!key) return Verdict::not_granted;
  act_as(*key, false);
  if (std::ranges::any_of(acts_, [this](const Act& act) { return is_foreign(act); })) return Verdict::not_granted;
  return std::ranges::all_of(acts_, is_permitted) ? Verdict::as_key : Verdict::not_granted;
}

bool Authorization::is_foreign(const Act& act) const {
  return !own().identity().tenant.empty() && !act.bucket.empty() && !principal_in(act.bucket);
}

net::AccessKey Authorization::key() const {
  const node::BucketAccess* access = settings()->access;
  if (!access) return key_;
  const node::KeyIdentity* who = principal_in(acts_.front().bucket);
  net::AccessKey key = key_;
  const auto rules = access->gateway_rules(who, who || anonymous_ ? added_ : 0);
  key.rights =
      std::make_shared<const node::Rights>(node::Rights::with_policies(rules, node::PolicyLimits{.own = own()}));
  return key;
}

Task<Result<std::shared_ptr<KeyClient>>> Authorization::client(KeyClients& keys, std::string signer) const {
  auto concerns = [this](const auto& each) {
    return each.second->access && each.second->access->concerns(own().identity());
  };
  // A symbolic link may still lead into a bucket that has a policy.
  if (added_ == 0 && std::ranges::none_of(buckets_, concerns)) return client_over(keys, http_, std::move(signer), key_);
  return client_for(keys, std::move(signer), key_, true, added_);
}

}  // namespace vnetfs::gateway
