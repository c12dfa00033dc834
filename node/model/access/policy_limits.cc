#include "node/model/access/policy_limits.h"

#include <algorithm>

#include "node/model/access/bucket_access.h"
#include "node/model/access/bucket_paths.h"
#include "node/model/access/unfinished_uploads.h"
#include "node/model/schema/escaped_name.h"
#include "node/model/schema/object_names.h"

namespace vnetfs::node {

namespace {

template <char kLetter>
constexpr ActionSet kWithdrawing =
    actions_where([](const S3Action& action) { return action.withdraws.contains(kLetter); });

ActionSet actions_withdrawing(Permission permission, bool versions) {
  if (permission == Permission::read) return kWithdrawing<'r'> | (versions ? kWithdrawing<'v'> : 0);
  if (permission == Permission::create) return kWithdrawing<'c'>;
  if (permission == Permission::write) return kWithdrawing<'w'>;
  return permission == Permission::manage ? kWithdrawing<'m'> : 0;
}

// The object that a path in a bucket belongs to (node/gateway/README.md).
struct ObjectAtPath {
  std::string key;
  bool hidden = false;   // the path is in a directory of the gateway
  bool open = false;     // it tells only how the key begins
  bool version = false;  // a noncurrent one

  // `path`: behind that of the bucket.
  explicit ObjectAtPath(std::string_view path) {
    std::string escaped;
    while (!path.empty()) {
      const std::string_view name = path.substr(1, path.find('/', 1) - 1);
      path.remove_prefix(1 + name.size());
      if (!hidden) {
        version = name == kVersionsDirectory;
        open = hidden = version || name == kEscapedDirectory || name == kUploadsDirectory;
        if (name == kUploadsDirectory) return;
        if (!hidden) key.append(name).append(path.empty() ? "" : "/");
        continue;
      }
      if (!name.starts_with(kSegmentBegins)) return;
      escaped += name.substr(1, kSegmentBytes);
      if (name.size() > kSegmentBytes + 1) continue;
      const auto rest = unescape_key(escaped);
      key += rest.value_or(std::string());
      open = !rest;
      return;
    }
  }
  // The common prefix of the keys below the path.
  std::string prefix() const { return key.empty() || hidden ? key : key + "/"; }
};

bool may_deny(const PolicyLimits& limits, const BucketAccess& bucket, ActionSet actions, std::string_view key,
              bool open) {
  const KeyIdentity* who = limits.anonymous ? nullptr : &limits.own.identity();
  return bucket.denies({.who = who, .actions = actions, .key = key, .open = open, .uses_tls = limits.uses_tls}) !=
         Applies::no;
}

}  // namespace

bool PolicyLimits::depend_on_tls() const {
  auto asks = [](const PolicyStatement& each) {
    return each.denies && std::ranges::count(each.conditions, kSecureTransportKey, &PolicyCondition::key) > 0;
  };
  return std::ranges::any_of(buckets,
                             [asks](const auto& each) { return std::ranges::any_of(each.second->statements, asks); });
}

bool PolicyLimits::forbid(Permission permission, std::string_view path) const {
  const auto bucket = buckets.find(bucket_of_path(path));
  if (bucket == buckets.end()) return false;
  const ObjectAtPath object(path.substr(bucket->first.size()));
  const bool itself = path == bucket->first;
  // Granted rules are for current objects: neither for their versions, nor for the settings of the bucket.
  if ((object.version || (itself && permission != Permission::read)) && !own.allow(permission, path)) return true;
  const ActionSet actions =
      actions_withdrawing(permission, object.version) & (itself ? ~kObjectActions : kObjectActions);
  return may_deny(*this, *bucket->second, actions, object.key, object.open);
}

bool PolicyLimits::forbid_below(Permission permission, std::string_view directory) const {
  const ActionSet listing = permission == Permission::read ? kWithdrawing<'l'> | kWithdrawing<'h'> : 0;
  auto within = [&](const BucketAccess& bucket, const std::string& prefix) {
    return may_deny(*this, bucket, actions_withdrawing(permission, true) & kObjectActions, prefix, true) ||
           may_deny(*this, bucket, listing, prefix, true);
  };
  if (const std::string_view path = bucket_of_path(directory); !path.empty()) {
    const auto bucket = buckets.find(path);
    return bucket != buckets.end() && within(*bucket->second, ObjectAtPath(directory.substr(path.size())).prefix());
  }
  const std::string above = directory == "/" ? "/" : std::string(directory) + "/";
  return std::ranges::any_of(buckets, [&](const auto& each) {
    return each.first.starts_with(above) && (forbid(permission, each.first) || within(*each.second, std::string()));
  });
}

bool PolicyLimits::forbid_listing(std::string_view directory) const {
  const auto bucket = buckets.find(bucket_of_path(directory));
  if (bucket == buckets.end()) return false;
  const ObjectAtPath object(directory.substr(bucket->first.size()));
  const ActionSet actions = kWithdrawing<'l'> | (object.version ? kWithdrawing<'h'> : 0);
  return may_deny(*this, *bucket->second, actions, object.prefix(), object.open);
}

}  // namespace vnetfs::node
