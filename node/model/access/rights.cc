#include "node/model/access/rights.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "base/limits.h"
#include "node/model/access/policy_limits.h"
#include "node/model/access/private_uploads.h"
#include "node/model/schema/path.h"

namespace vnetfs::node {

namespace {

constexpr std::array<std::pair<char, Permission>, 5> kLetters = {{{'r', Permission::read},
                                                                  {'w', Permission::write},
                                                                  {'c', Permission::create},
                                                                  {'m', Permission::manage},
                                                                  {'a', Permission::admin}}};
constexpr const char* kLettersHint = "; use r (read), w (write), c (create only), m (manage), a (admin)";

bool covers(std::string_view prefix, std::string_view path) {
  if (prefix == "/") return true;
  return path.starts_with(prefix) && (path.size() == prefix.size() || path[prefix.size()] == '/');
}

bool has(const AccessRule& rule, Permission permission) {
  return (rule.permissions & static_cast<std::uint8_t>(permission)) != 0;
}

// Appends the rules of `from`, as far as `limit` permits the same.
void add_common_rules(const std::vector<AccessRule>& from, const std::vector<AccessRule>& limit,
                      std::vector<AccessRule>& common) {
  std::set<std::pair<std::string, std::uint8_t>> present;
  for (const AccessRule& rule : common) present.emplace(rule.prefix, rule.permissions);
  for (const AccessRule& rule : from) {
    AccessRule both{.prefix = rule.prefix};
    // In this order, what another permission implies is left out.
    for (Permission permission :
         {Permission::read, Permission::write, Permission::admin, Permission::create, Permission::manage}) {
      auto permits = [&](const AccessRule& other) {
        return other.grants(permission) && covers(other.prefix, rule.prefix);
      };
      if (rule.grants(permission) && !both.grants(permission) && std::ranges::any_of(limit, permits))
        both.permissions |= static_cast<std::uint8_t>(permission);
    }
    if (both.permissions != 0 && present.emplace(both.prefix, both.permissions).second)
      common.push_back(std::move(both));
  }
}

Error wrong_rule(std::string_view text, const std::string& why) {
  return Error(Code::invalid_argument, "access rule \"" + std::string(text) + "\": " + why);
}

}  // namespace

bool AccessRule::grants(Permission permission) const {
  if (permission == Permission::create && has(*this, Permission::write)) return true;
  return has(*this, permission) || (permission == Permission::manage && has(*this, Permission::admin));
}

std::vector<AccessRule> common_rules(const std::vector<AccessRule>& one, const std::vector<AccessRule>& other) {
  std::vector<AccessRule> common;
  add_common_rules(one, other, common);
  add_common_rules(other, one, common);
  return common;
}

Rights Rights::everything() { return Rights({AccessRule{.permissions = kPermissionsAll}}); }

Rights Rights::with_policies(const std::vector<AccessRule>& granted, PolicyLimits limits) {
  Rights rights = limits.own;
  rights.rules_.insert(rights.rules_.end(), granted.begin(), granted.end());
  rights.limits_ = std::make_shared<const PolicyLimits>(std::move(limits));
  return rights;
}

const Rights& Rights::own() const { return limits_ ? limits_->own : *this; }
const Rights& Rights::direct() const { return limits_ && limits_->direct ? *limits_->direct : *this; }

bool Rights::allow_all(Permission permission, std::string_view path) const {
  // The author of one policy must not keep administrators from the state, the trash and the snapshots of the cluster.
  if (limits_ && path == "/" && administer()) return allow(permission, path);
  return allow(permission, path) && !(limits_ && limits_->forbid_below(permission, path));
}

bool Rights::allow_listing(std::string_view directory) const { return !limits_ || !limits_->forbid_listing(directory); }

// A denied file may have had any name then.
bool Rights::allow_snapshots(std::string_view directory) const {
  return !limits_ || (own().allow(Permission::read, directory) && direct().allow_all(Permission::read, directory));
}

bool Rights::allow(Permission permission, std::string_view path) const {
  if (limits_ && limits_->forbid(permission, path)) return false;
  auto permits = [&](const AccessRule& rule) { return rule.grants(permission) && covers(rule.prefix, path); };
  if (std::ranges::any_of(rules_, permits)) return true;
  if (permission == Permission::admin || permission == Permission::manage) return false;
  if (is_in_guest_upload(*this, path)) return true;
  return permission != Permission::create && is_in_own_upload(*this, path) && allow(Permission::create, path);
}

bool Rights::allow_traversal(std::string_view path) const {
  auto leads = [&](const AccessRule& rule) {
    return rule.permissions != 0 && (covers(path, rule.prefix) || covers(rule.prefix, path));
  };
  return std::ranges::any_of(rules_, leads);
}

bool Rights::allow_tier(std::string_view name) const {
  return identity_.tenant.empty() || std::ranges::count(identity_.tiers, name) > 0;
}

bool Rights::reveal(std::string_view from, std::string_view to) const {
  if (allow(Permission::read, from)) return false;
  if (allow(Permission::read, to) || is_uploads_directory(to)) return true;
  // Neither is readable as a whole: check each part below `to` that would be readable.
  // Each may take an evaluation of a policy, so too many count as revealing.
  std::size_t parts_left = limits_ ? 8 : rules_.size();
  auto reveals = [&](const AccessRule& rule) {
    if (!has(rule, Permission::read) || !covers(to, rule.prefix)) return false;
    if (parts_left-- == 0) return true;
    const std::string_view rest = std::string_view(rule.prefix).substr(to == "/" ? 0 : to.size());
    return !allow(Permission::read, std::string(from == "/" ? "" : from).append(rest));
  };
  return std::ranges::any_of(rules_, reveals);
}

Result<AccessRule> parse_access_rule(std::string_view text) {
  std::size_t colon = text.find(':');
  if (colon == std::string_view::npos) return wrong_rule(text, "expected RIGHTS:PATH, for example rw:/photos");
  AccessRule rule;
  for (char letter : text.substr(0, colon)) {
    auto known = std::ranges::find(kLetters, letter, [](const auto& each) { return each.first; });
    if (known == kLetters.end())
      return wrong_rule(text, std::string("unknown permission '") + letter + "'" + kLettersHint);
    rule.permissions |= static_cast<std::uint8_t>(known->second);
  }
  if (rule.permissions == 0) return wrong_rule(text, std::string("it grants no permission") + kLettersHint);
  rule.prefix = text.substr(colon + 1);
  if (!rule.prefix.starts_with('/')) return wrong_rule(text, "the path must begin with /");
  if (rule.prefix.size() > kPathMax) return wrong_rule(text, "the path is too long");
  // Normalized like the paths that rules are matched with.
  auto path = Path::parse(rule.prefix);
  if (!path.ok()) return wrong_rule(text, std::string(path.error().message()));
  rule.prefix = path->to_string();
  if (has(rule, Permission::admin) && rule.prefix != tenant_root(tenant_of_path(rule.prefix)))
    return wrong_rule(
        text,
        "permission 'a' applies to the whole cluster and needs the path /, or to a tenant and needs /tenants/NAME");
  return rule;
}

Result<std::vector<AccessRule>> parse_access_rules(const std::vector<std::string>& texts) {
  if (texts.size() > kAccessRulesMax)
    return Error(Code::invalid_argument, "there can be at most " + std::to_string(kAccessRulesMax) + " rules");
  std::vector<AccessRule> rules;
  for (const std::string& text : texts) {
    ASSIGN_OR_RETURN(rules.emplace_back(), parse_access_rule(text));
  }
  return rules;
}

std::vector<std::string> to_strings(const std::vector<AccessRule>& rules) {
  std::vector<std::string> texts;
  for (const AccessRule& rule : rules) texts.push_back(to_string(rule));
  return texts;
}

std::string to_string(const AccessRule& rule) {
  std::string text;
  for (const auto& [letter, permission] : kLetters)
    if (has(rule, permission)) text += letter;
  return text + ":" + rule.prefix;
}

}  // namespace vnetfs::node
