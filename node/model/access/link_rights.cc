#include "node/model/access/link_rights.h"

#include <algorithm>

#include "base/limits.h"
#include "node/model/access/policy_limits.h"
#include "node/model/schema/object_names.h"

namespace vnetfs::node {

namespace {

// Rules that do not fit are left out, which only restricts the link further.
constexpr std::size_t kLinkRightsBytesMax = 2 * kPathMax;
// Limits the restrictions of one resolution. Targets such as "a/../a/.." could make it collect gigabytes of rules
// otherwise.
constexpr std::size_t kRestrictionsMax = 128;

// The right to create is left out: a key that may write could be made to replace a file through the link.
Rights rights_for_link(const std::vector<AccessRule>& rules) {
  std::vector<AccessRule> common;
  for (AccessRule rule : rules) {
    rule.permissions &= static_cast<std::uint8_t>(Permission::read) | static_cast<std::uint8_t>(Permission::write);
    if (rule.permissions != 0 && common.size() < kAccessRulesMax && std::ranges::count(common, rule) == 0)
      common.push_back(std::move(rule));
  }
  return Rights(std::move(common));
}

// Clients choose the attributes of new entries, so there may be several with this name.
Rights link_rights_in(const std::vector<Xattr>& xattrs, Rights limit) {
  for (const Xattr& xattr : xattrs)
    if (xattr.name == kLinkRightsAttribute)
      limit = rights_for_link(common_rules(limit.rules(), decode_link_rights(xattr.value).rules()));
  return limit;
}

bool restricts_nothing(const Rights& rights) {
  return rights.allow_all(Permission::read, "/") && rights.allow_all(Permission::write, "/");
}

std::vector<AccessRule> rules_marked(std::string_view mark, ByteView value, std::size_t max) {
  std::vector<AccessRule> rules;
  for (std::string_view text = as_text(value); !text.empty() && rules.size() < max;) {
    const std::string_view one = text.substr(0, text.find('\0'));
    text.remove_prefix(std::min(one.size() + 1, text.size()));
    if (!one.starts_with(mark)) continue;
    if (auto rule = parse_access_rule(one.substr(mark.size())); rule.ok()) rules.push_back(std::move(*rule));
  }
  return rules;
}

// Adds those of `rights`, if any. In place of too many, everything is denied.
std::vector<AccessRule> denials_in(const std::vector<Xattr>& xattrs, const Rights* rights) {
  std::vector<AccessRule> denials;
  for (const Xattr& xattr : xattrs)
    if (xattr.name == kLinkRightsAttribute)
      std::ranges::move(rules_marked("-", xattr.value, kAccessRulesMax + 1), std::back_inserter(denials));
  if (const PolicyLimits* limits = rights ? rights->policy_limits() : nullptr) {
    for (const auto& [bucket, access] : limits->buckets) {
      if (denials.size() > kAccessRulesMax) break;
      AccessRule rule{.prefix = bucket};
      for (const Permission right : {Permission::read, Permission::write})
        if (limits->forbid_below(right, bucket) && rights->allow_traversal(bucket))
          rule.permissions |= static_cast<std::uint8_t>(right);
      if (rule.permissions != 0 && std::ranges::count(denials, rule) == 0) denials.push_back(std::move(rule));
    }
  }
  return denials.size() > kAccessRulesMax ? Rights::everything().rules() : denials;
}

}  // namespace

Rights decode_link_rights(ByteView value) { return Rights(rules_marked("", value, kAccessRulesMax)); }

void narrow_link_rights(std::vector<Xattr>& xattrs, const Rights& rights) {
  if (restricts_nothing(rights)) return;
  const Rights common = link_rights_in(xattrs, rights_for_link(rights.rules()));
  std::string text;
  for (const AccessRule& rule : denials_in(xattrs, &rights)) text.append("-").append(to_string(rule)) += '\0';
  for (const AccessRule& rule : common.rules()) {
    const std::string one = to_string(rule) + '\0';
    if (text.size() + one.size() <= kLinkRightsBytesMax) text += one;
  }
  Xattr narrowed{.name = std::string(kLinkRightsAttribute), .value = to_vector(as_bytes(text))};
  std::erase_if(xattrs, [](const Xattr& xattr) { return xattr.name == kLinkRightsAttribute; });
  const auto later = std::ranges::find_if(xattrs, [](const Xattr& xattr) { return xattr.name > kLinkRightsAttribute; });
  xattrs.insert(later, std::move(narrowed));
}

void LinkRights::add(const Path& path, const Attributes& attributes) {
  if (!std::ranges::contains(attributes.xattrs, kLinkRightsAttribute, &Xattr::name)) return;
  const Rights limit =
      restrictions_.size() < kRestrictionsMax ? Rights::everything() : Rights(std::vector<AccessRule>());
  restrictions_.push_back(Restriction{path.to_string(), link_rights_in(attributes.xattrs, limit),
                                      Rights(denials_in(attributes.xattrs, nullptr))});
}

Status LinkRights::follow(const Path& link, const Attributes& attributes, const LinkTarget& target) {
  // A public bucket does not publish its noncurrent versions, and S3 must not store them elsewhere.
  if (std::ranges::count(link.names, kVersionsDirectory) + std::ranges::count(target.names, kVersionsDirectory) > 0)
    return Error(Code::invalid_path, "a symbolic link leads to or from the noncurrent versions of a bucket");
  add(link, attributes);
  return Status();
}

void LinkRights::leave(const Path& directory, const Attributes& attributes) { add(directory, attributes); }

bool LinkRights::may_enter(const Path& path) const {
  const std::string text = path.to_string();
  return std::ranges::all_of(restrictions_, [&](const Restriction& one) { return one.rights.allow_traversal(text); });
}

bool LinkRights::permit(Permission permission, const Path& target) const {
  const std::string text = target.to_string();
  return std::ranges::all_of(restrictions_, [&](const Restriction& one) {
    if (!one.rights.allow(permission, text) || one.denied.allow(permission, text)) return false;
    // What is stored or moved through the link must not end up where the key can read it, unless it could before.
    return permission == Permission::read || (!one.rights.reveal(one.path, text) && !one.rights.reveal(text, one.path));
  });
}

Error LinkRights::denied(const Path& requested) {
  return Error(Code::permission_denied, "permission denied: a symbolic link in " + requested.to_string() +
                                            " leads beyond the rights of the access key that created or moved it");
}

}  // namespace vnetfs::node
