#include "node/model/access/access_changes.h"

#include <algorithm>

#include "node/model/access/access_key.h"
#include "node/model/access/bucket_access.h"
#include "node/model/schema/path.h"
#include "node/model/schema/storage_class.h"

namespace vnetfs::node {

namespace {

// Limits the size of all rules of a key, a user or a group, so that many of them fit a response.
constexpr std::size_t kRulesBytesMax = 32 * kKiB;

Error wrong_access(std::string why) { return Error(Code::invalid_argument, std::move(why)); }

Error no_such_account(net::AccountKind kind, const std::string& name) {
  return Error(Code::not_found, std::string("there is no ") + name_of(kind) + " " + name);
}

Error for_administrators() {
  return Error(Code::permission_denied, "permission denied: this requires an administration key");
}

Error not_managed_by(const Rights& caller, std::string_view account) {
  const std::string own(caller.tenant());
  if (own.empty() || !caller.administer(own) || tenant_of_account(account) == own) return for_administrators();
  return Error(Code::permission_denied, Reason::other_tenant,
               "permission denied: this key manages only users and groups whose names begin with " + own + "/");
}

Status check_within_tenant(const AccessRule& rule, std::string_view account) {
  const std::string_view tenant = tenant_of_account(account);
  if (tenant.empty() || tenant_of_path(rule.prefix) == tenant) return Status();
  return wrong_access(rule.prefix + " is outside " + tenant_root(tenant) + ", the tree of the tenant");
}

Status set_rates(const net::AccountChange& change, AccountRecord& tenant) {
  auto valid = [](std::uint64_t rate, std::uint64_t min) {
    return rate == 0 || (rate >= min && rate <= kTenantRateMax);
  };
  tenant.requests_per_s = change.requests_per_s.value_or(tenant.requests_per_s);
  tenant.bytes_per_s = change.bytes_per_s.value_or(tenant.bytes_per_s);
  if (!valid(tenant.requests_per_s, kTenantRequestsMin))
    return wrong_access("the limit for requests must be from 10 to 2^40 per second");
  if (!valid(tenant.bytes_per_s, kTenantBandwidthMin))
    return wrong_access("the bandwidth must be from 1MiB to 1TiB per second");
  return Status();
}

Status set_tiers(const std::vector<std::string>& tiers, AccountRecord& tenant) {
  constexpr std::size_t kTiersOfTenantMax = 64;
  if (tiers.size() > kTiersOfTenantMax)
    return wrong_access("a tenant can have at most " + std::to_string(kTiersOfTenantMax) + " tiers");
  for (const std::string& name : tiers) RETURN_IF_ERROR(validate(ClassPolicy{{Transition{0, name}}}));
  tenant.tiers = tiers;
  return Status();
}

Result<std::vector<AccessRule>> rules_in(const std::vector<std::string>& texts, std::string_view account) {
  if (encode(texts).size() > kRulesBytesMax) return wrong_access("the rules can have at most 32 KiB together");
  ASSIGN_OR_RETURN(std::vector<AccessRule> rules, parse_access_rules(texts));
  for (const AccessRule& rule : rules) RETURN_IF_ERROR(check_within_tenant(rule, account));
  return rules;
}

Status check_imported(const net::Login& login) {
  if (const Status name = check_login_name(login.name); !name.ok())
    return wrong_access("the S3 access key id " + std::string(name.error().message()));
  if (is_credential_id(login.name))
    return wrong_access("the S3 access key id must not be 32 hexadecimal digits, like a generated one");
  if (const Status secret = check_password(login.password); !secret.ok())
    return wrong_access("the S3 secret " + std::string(secret.error().message()));
  return Status();
}

void limit_expiry(KeyRecord& key, std::int64_t latest_ns) {
  if (latest_ns != 0 && (key.expires_ns == 0 || key.expires_ns > latest_ns)) key.expires_ns = latest_ns;
}

// Others wait while a password is checked.
Status check_cost(const KeyOrigin& origin) {
  constexpr std::uint64_t kScryptCostMax = std::uint64_t(16) << 15;
  const bool cheap = origin.scrypt_log_n < 32 &&
                     (std::uint64_t(origin.scrypt_r) * origin.scrypt_p << origin.scrypt_log_n) <= kScryptCostMax;
  return cheap ? Status() : wrong_access("the password would take too long to check");
}

}  // namespace

Status check_tenant_name(std::string_view name) {
  const bool plain = name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string_view::npos;
  if (plain && !name.empty() && name.size() <= kTenantNameMax && name.front() != '-') return Status();
  return wrong_access("the name of a tenant has 1 to " + std::to_string(kTenantNameMax) +
                      " lowercase letters, digits and -, and begins with a letter or digit");
}

Status check_account_name(std::string_view name) {
  if (const std::string_view tenant = tenant_of_account(name); !tenant.empty()) {
    RETURN_IF_ERROR(check_tenant_name(tenant));
    name.remove_prefix(tenant.size() + 1);
  }
  auto plain = [](char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9'); };
  auto allowed = [plain](char c) { return plain(c) || std::string_view("._-@").contains(c); };
  const bool fits = !name.empty() && name.size() <= kAccountNameMax && !is_credential_id(name);
  if (fits && plain(name.front()) && std::ranges::all_of(name, allowed)) return Status();
  return wrong_access("the name of a user or group has 1 to " + std::to_string(kAccountNameMax) +
                      " ASCII letters, digits and . _ - @, and begins with a letter or digit");
}

bool AccessChanges::manages(const Rights& caller, const std::string& user) {
  return administers(caller, user) || (caller.identity().stands_for_user() && caller.identity().user == user);
}

// The secret of another key would outlive the caller's, and leave no trace. Administrators of the cluster can read all
// records anyway, through a node of their own.
bool AccessChanges::reads_secret(const Rights& caller, const KeyRecord& key) {
  // The key of the sessions of an identity provider expires, and is valid again after the next sign-in.
  return caller.administer() || (caller.identity().key == AccessKeyText::id_of(key.secret) && key.expires_ns == 0);
}

Status AccessChanges::check_manages_any(const Rights& caller) {
  auto administration = [](const AccessRule& rule) { return rule.grants(Permission::admin); };
  return caller.identity().stands_for_user() || std::ranges::any_of(caller.rules(), administration)
             ? Status()
             : for_administrators();
}

// Only administrators learn which other keys exist.
Result<KeyRecord*> AccessChanges::find_key(const std::string& id) {
  RETURN_IF_ERROR(check_manages_any(caller_));
  const auto found = records_.keys.find(id);
  if (found == records_.keys.end() || !manages(caller_, found->second.user)) return Code::not_found;
  if (found->second.password && !administers(caller_, found->second.user)) return Code::not_found;
  return &found->second;
}

// Parents come before their children.
std::vector<std::string> AccessChanges::descendants_of(const std::string& id) const {
  std::vector<std::string> found = {id};
  for (std::size_t i = 0; i < found.size(); ++i)
    for (const auto& [other, key] : records_.keys)
      if (key.parent == found[i]) found.push_back(other);
  found.erase(found.begin());
  return found;
}

void AccessChanges::limit_descendants(const std::string& id) {
  const KeyRecord& limit = records_.keys.at(id);
  for (const std::string& each : descendants_of(id)) {
    KeyRecord& key = records_.keys.at(each);
    limit_expiry(key, limit.expires_ns);
    if (limit.rules.empty()) continue;
    key.rules = key.rules.empty() ? limit.rules : common_rules(key.rules, limit.rules);
    // Without any rule, it would have all rights of its user.
    if (key.rules.empty() || !records_.keys.contains(key.parent)) records_.keys.erase(each);
  }
}

Status AccessChanges::apply(const net::KeyChange& change, KeyRecord& key) const {
  if (change.rules) {
    ASSIGN_OR_RETURN(key.rules, rules_in(*change.rules, key.user));
  }
  if (key.rules.empty() && key.user.empty()) return wrong_access("an access key needs at least one rule, or a user");
  key.label = change.label.value_or(key.label);
  if (key.label.size() > kLabelMax)
    return wrong_access("a label can have at most " + std::to_string(kLabelMax) + " bytes");
  if (change.life_s > static_cast<std::uint64_t>(kKeyLifeMax / seconds(1)))
    return wrong_access("a key that expires can be valid for at most 100 years");
  if (change.life_s) key.expires_ns = *change.life_s == 0 ? 0 : now_ns_ + Duration(seconds(*change.life_s)).count();
  return Status();
}

Status AccessChanges::create_key(const net::CreateKeyRequest& request, const net::Secret& secret) {
  KeyRecord key{.secret = secret, .created_ns = now_ns_, .handle_secret = random_.id(), .user = request.user};
  if (key.user.empty() && !caller_.administer()) key.user = caller_.identity().user;
  if (!manages(caller_, key.user)) return not_managed_by(caller_, key.user);
  RETURN_IF_ERROR(apply(net::KeyChange{request.rules, request.label, request.life_s}, key));
  // A key must not outlive itself through another one. Changing a password leaves the keys of its user as they are.
  if (!administers(caller_, key.user)) {
    const auto creator = records_.keys.find(caller_.identity().key);
    if (creator == records_.keys.end() || !creator->second.rules.empty()) return for_administrators();
    limit_expiry(key, creator->second.expires_ns);
    if (!creator->second.password) key.parent = creator->first;
  }
  if (!key.user.empty()) {
    RETURN_IF_ERROR(check_account_name(key.user));
    if (!records_.users.contains(key.user)) return no_such_account(net::AccountKind::user, key.user);
    auto of_user = [&key](const auto& other) { return other.second.user == key.user && !other.second.password; };
    if (std::cmp_greater_equal(std::ranges::count_if(records_.keys, of_user), kKeysOfUserMax))
      return Error(Code::too_large, "a user can have at most " + std::to_string(kKeysOfUserMax) + " keys; revoke one");
  }
  if (!request.login.name.empty() || !request.login.password.empty()) {
    // All tenants share these names.
    if (!caller_.administer()) return for_administrators();
    RETURN_IF_ERROR(check_imported(request.login));
    key.login = request.login;
    auto same = [&key](const auto& other) { return other.second.login.name == key.login.name; };
    if (std::ranges::any_of(records_.keys, same))
      return Error(Code::exists, "another key has the S3 access key id " + key.login.name);
  }
  records_.keys[AccessKeyText::id_of(secret)] = key;
  return check_size_of(tenant_of_account(key.user));
}

// An administrator may have limited the key on purpose, so its user can only revoke it.
Status AccessChanges::change_key(const std::string& id, const net::KeyChange& change) {
  ASSIGN_OR_RETURN(KeyRecord * key, find_key(id));
  if (!administers(caller_, key->user)) return for_administrators();
  if (key->holder) return wrong_access("the key of a machine cannot be changed");
  if (key->login.name == lifecycle_key_name(key->user))
    return wrong_access("the key of lifecycle rules can only be revoked");
  RETURN_IF_ERROR(apply(change, *key));
  if (change.rules || change.life_s) limit_descendants(id);
  return check_size_of(tenant_of_account(key->user));
}

Status AccessChanges::change_bucket(const net::ChangeBucketAccessRequest& request) {
  return change_bucket_access(records_, caller_, request, random_, now_ns_);
}

Status AccessChanges::revoke_key(const std::string& id) {
  RETURN_IF_ERROR(find_key(id));
  const std::vector<std::string> descendants = descendants_of(id);
  if (std::ranges::count(descendants, caller_.identity().key) > 0)
    return Error(Code::permission_denied,
                 "your key was created with it and would be revoked too; create one in the console with your password, "
                 "or ask an administrator");
  for (const std::string& each : descendants) records_.keys.erase(each);
  records_.keys.erase(id);
  return Status();
}

Status AccessChanges::check_size_of(std::string_view tenant) const {
  if (tenant.empty()) return Status();
  std::size_t count = 0, bytes = 0;
  auto add = [&](std::string_view account, const auto& record) {
    if (tenant_of_account(account) != tenant) return;
    ++count;
    bytes += encode(record).size();
  };
  for (const auto& key : records_.keys) add(key.second.user, key.second);
  for (const auto& [name, user] : records_.users) add(name, user);
  for (const auto& [name, group] : records_.groups) add(name, group);
  if (count <= kTenantRecordsMax && bytes <= kTenantBytesMax) return Status();
  return Error(Code::too_large, "a tenant can have at most " + std::to_string(kTenantRecordsMax) +
                                    " users, groups, passwords and keys together, in 768 KiB");
}

// Each tenant has ids of its own.
Status AccessChanges::set_id(const net::ChangeAccountRequest& request, AccountRecord& account) {
  const net::AccountKind kind = request.kind;
  const std::optional<std::uint32_t> wanted = request.change.id;
  const std::string tenant(tenant_of_account(request.name));
  if (!tenant.empty() && !records_.tenants.contains(tenant)) return no_such_account(net::AccountKind::tenant, tenant);
  std::uint32_t& next = tenant.empty() ? records_.ids_from : records_.tenants[tenant].id;
  auto taken = [&](const AccessRecords::Accounts& others, std::uint32_t id) {
    return std::ranges::any_of(others, [&](const auto& other) {
      return other.second.id == id && &other.second != &account && tenant_of_account(other.first) == tenant;
    });
  };
  if (!wanted && account.id != 0) return Status();
  if (wanted == 0u || wanted == UINT32_MAX) return wrong_access("an id must be from 1 to 4294967294");
  if (wanted && taken(records_.accounts(kind), *wanted))
    return Error(Code::exists, std::string("another ") + name_of(kind) + " has the id " + std::to_string(*wanted));
  // A user without groups has its id as that of its group, too.
  while (!wanted && (taken(records_.users, next) || taken(records_.groups, next))) ++next;
  account.id = wanted ? *wanted : next++;
  return Status();
}

Status AccessChanges::set_groups(const net::ChangeAccountRequest& request, AccountRecord& user) const {
  const std::vector<std::string>& groups = *request.change.groups;
  if (groups.size() > kGroupsOfUserMax)
    return wrong_access("a user can be in at most " + std::to_string(kGroupsOfUserMax) + " groups");
  user.groups.clear();
  for (const std::string& group : groups) {
    RETURN_IF_ERROR(check_account_name(group));
    if (tenant_of_account(group) != tenant_of_account(request.name))
      return wrong_access("the group " + group + " and the user " + request.name + " do not belong to the same tenant");
    if (!records_.groups.contains(group)) return no_such_account(net::AccountKind::group, group);
    if (std::ranges::count(user.groups, group) == 0) user.groups.push_back(group);
  }
  return Status();
}

// The key is a new one, which ends the sessions that were opened with the old password.
void AccessChanges::set_password(const std::string& user, const std::optional<WrappedKey>& password) {
  std::erase_if(records_.keys, [&user](const auto& key) { return key.second.user == user && key.second.password; });
  if (!password) return;
  KeyRecord key{.secret = net::Secret::random(random_), .created_ns = now_ns_, .handle_secret = random_.id()};
  key.label = key.user = user;
  key.login.name = sign_in_name(user);
  key.password = password;
  const std::string id = AccessKeyText::id_of(key.secret);
  records_.keys[id] = std::move(key);
}

Status AccessChanges::add_lifecycle_key(const std::string& user) {
  if (!manages(caller_, user)) return not_managed_by(caller_, user);
  if (!records_.users.contains(user)) return no_such_account(net::AccountKind::user, user);
  KeyRecord key{.secret = net::Secret::random(random_),
                .label = "lifecycle rules",
                .created_ns = now_ns_,
                .handle_secret = random_.id(),
                .user = user};
  key.login.name = lifecycle_key_name(user);
  auto same = [&key](const auto& other) { return other.second.login.name == key.login.name; };
  if (std::ranges::any_of(records_.keys, same)) return Status();
  ASSIGN_OR_RETURN(key.rules.emplace_back(), parse_access_rule("rwm:" + tenant_root(tenant_of_account(user))));
  records_.keys[AccessKeyText::id_of(key.secret)] = key;
  return check_size_of(tenant_of_account(user));
}

Status AccessChanges::apply(const net::ChangeAccountRequest& request, AccountRecord& account) {
  const net::AccountChange& change = request.change;
  account.disabled = request.kind != net::AccountKind::group && change.disabled.value_or(account.disabled);
  if (request.kind == net::AccountKind::tenant) {
    if (request.action == net::AccountAction::create) {
      const AccessRule everything{tenant_root(request.name), kPermissionsAll};
      records_.groups[request.name + "/admins"] = {.id = kFirstAccountId, .rules = {everything}, .created_ns = now_ns_};
      account.id = kFirstAccountId + 1;
    }
    if (change.tiers) RETURN_IF_ERROR(set_tiers(*change.tiers, account));
    return set_rates(change, account);
  }
  RETURN_IF_ERROR(set_id(request, account));
  if (change.rules) {
    ASSIGN_OR_RETURN(account.rules, rules_in(*change.rules, request.name));
  }
  if (request.kind == net::AccountKind::group) return Status();
  if (change.groups) RETURN_IF_ERROR(set_groups(request, account));
  if (change.home) account.home.clear();
  if (change.home && !change.home->empty()) {
    ASSIGN_OR_RETURN(const AccessRule rule, parse_access_rule("rw:" + *change.home));
    if (rule.prefix == "/") return wrong_access("the home of a user cannot be the root directory");
    RETURN_IF_ERROR(check_within_tenant(rule, request.name));
    account.home = rule.prefix;
  }
  if (change.password) RETURN_IF_ERROR(check_cost(change.password->origin));
  if (change.password || change.removes_password) set_password(request.name, change.password);
  return Status();
}

void AccessChanges::remove_account(net::AccountKind kind, const std::string& name) {
  if (kind == net::AccountKind::tenant) return records_.erase_tenant(name);
  records_.accounts(kind).erase(name);
  if (kind == net::AccountKind::user) {
    std::erase_if(records_.keys, [&name](const auto& key) { return key.second.user == name; });
    return;
  }
  for (auto& user : records_.users) std::erase(user.second.groups, name);
}

// With a password of its choice, a key would outlive its revocation.
Status AccessChanges::check_own_password(const std::string& verified) const {
  const std::string login = sign_in_name(caller_.identity().user);
  const auto present =
      std::ranges::find_if(records_.keys, [&login](const auto& key) { return key.second.login.name == login; });
  if (present == records_.keys.end())
    return Error(Code::permission_denied, "permission denied: only an administrator sets the first password of a user");
  if (present->first == verified) return Status();
  return Error(Code::permission_denied, Reason::not_owner,
               "permission denied: changing your password requires the old one (use --old-password-file)");
}

Status AccessChanges::change_account(const net::ChangeAccountRequest& request, const std::string& verified) {
  const net::AccountChange& change = request.change;
  if (change.adds_lifecycle_key) return add_lifecycle_key(request.name);
  const bool only_password = request.kind == net::AccountKind::user && request.action == net::AccountAction::set &&
                             !change.id && !change.rules && !change.groups && !change.home && !change.disabled;
  const bool is_tenant = request.kind == net::AccountKind::tenant;
  if (is_tenant && !caller_.administer()) return for_administrators();
  if (!administers(caller_, request.name)) {
    if (!only_password || !manages(caller_, request.name)) return not_managed_by(caller_, request.name);
    RETURN_IF_ERROR(check_own_password(verified));
  }
  RETURN_IF_ERROR(is_tenant ? check_tenant_name(request.name) : check_account_name(request.name));
  const std::string_view tenant = tenant_of_account(request.name);
  AccessRecords::Accounts& accounts = records_.accounts(request.kind);
  if (request.action == net::AccountAction::create) {
    auto beside = [tenant](const auto& other) { return tenant_of_account(other.first) == tenant; };
    if (std::cmp_greater_equal(std::ranges::count_if(accounts, beside), kAccountsMax))
      return Error(Code::too_large,
                   "there can be at most " + std::to_string(kAccountsMax) + " " + name_of(request.kind) + "s");
    if (!accounts.emplace(request.name, AccountRecord{.created_ns = now_ns_}).second)
      return Error(Code::exists, std::string("the ") + name_of(request.kind) + " " + request.name + " exists");
  }
  const auto found = accounts.find(request.name);
  if (found == accounts.end()) return no_such_account(request.kind, request.name);
  if (request.action == net::AccountAction::remove) {
    remove_account(request.kind, request.name);
    return Status();
  }
  RETURN_IF_ERROR(apply(request, found->second));
  return check_size_of(tenant);
}

Status AccessChanges::restore_account(net::AccountKind kind, const std::string& name, const AccountRecord& saved) {
  for (const auto& [other, user] : records_.users)
    if (saved.provider && user.provider && user.provider->subject == saved.provider->subject)
      return wrong_access("the same person of the identity provider is the user " + other);
  const net::AccountChange change{.id = saved.id,
                                  .rules = to_strings(saved.rules),
                                  .groups = saved.groups,
                                  .home = saved.home,
                                  .disabled = saved.disabled,
                                  .requests_per_s = saved.requests_per_s,
                                  .bytes_per_s = saved.bytes_per_s,
                                  .tiers = saved.tiers};
  RETURN_IF_ERROR(change_account({kind, net::AccountAction::create, name, change}));
  // The backup tells whether the tenant still had this group, and with which rules.
  if (kind == net::AccountKind::tenant) records_.groups.erase(name + "/admins");
  if (saved.provider) records_.accounts(kind)[name].provider = ProviderLink{.subject = saved.provider->subject};
  return Status();
}

Status AccessChanges::restore(AccessRecords saved) {
  if (!caller_.administer()) return for_administrators();
  for (const auto kind : {net::AccountKind::tenant, net::AccountKind::group, net::AccountKind::user})
    for (const auto& [name, account] : saved.accounts(kind))
      if (!records_.accounts(kind).contains(name)) RETURN_IF_ERROR(restore_account(kind, name, account));
  records_.ids_from = std::max(records_.ids_from, saved.ids_from);
  for (const auto& [name, tenant] : saved.tenants)
    records_.tenants[name].id = std::max(records_.tenants[name].id, tenant.id);
  for (auto& [path, bucket] : saved.buckets) {
    if (records_.buckets.contains(path)) continue;
    // Without this key, what the bucket grants to the public is not in force.
    bucket.public_key.clear();
    records_.buckets[path] = bucket;
    // It changes nothing, but checks the path and the limits.
    RETURN_IF_ERROR(change_bucket({.bucket = path, .directory = bucket.directory}));
  }
  return Status();
}

}  // namespace vnetfs::node
