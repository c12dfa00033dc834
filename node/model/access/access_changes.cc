#include "node/model/access/access_changes.h"

#include <algorithm>

#include "node/model/access/access_key.h"
#include "node/model/schema/path.h"

namespace vnetfs::node {

namespace {

// Of all rules of a key, a user or a group, so that many of them fit a response.
constexpr std::size_t kRulesBytesMax = 32 * kKiB;

Error wrong_access(std::string why) { return Error(Code::invalid_argument, std::move(why)); }

const char* kind_name(net::AccountKind kind) { return kind == net::AccountKind::user ? "user" : "group"; }

Error no_such_account(net::AccountKind kind, const std::string& name) {
  return Error(Code::not_found, std::string("there is no ") + kind_name(kind) + " " + name);
}

Error for_administrators() {
  return Error(Code::permission_denied, "permission denied: this requires an administration key");
}

Result<std::vector<AccessRule>> rules_in(const std::vector<std::string>& texts) {
  if (encode(texts).size() > kRulesBytesMax) return wrong_access("the rules can have at most 32 KiB together");
  return parse_access_rules(texts);
}

Status check_imported(const net::Login& login) {
  if (const Status name = check_login_name(login.name); !name.ok())
    return wrong_access("the S3 access key id " + std::string(name.error().message()));
  if (is_credential_id(login.name)) return wrong_access("the S3 access key id must not be 32 hexadecimal digits");
  if (const Status secret = check_password(login.password); !secret.ok())
    return wrong_access("the S3 secret " + std::string(secret.error().message()));
  return Status();
}

// Others wait while a password is checked.
Status check_cost(const KeyOrigin& origin) {
  constexpr std::uint64_t kScryptCostMax = std::uint64_t(16) << 15;
  const bool cheap = origin.scrypt_log_n < 32 &&
                     (std::uint64_t(origin.scrypt_r) * origin.scrypt_p << origin.scrypt_log_n) <= kScryptCostMax;
  return cheap ? Status() : wrong_access("the password would take too long to check");
}

}  // namespace

Status check_account_name(std::string_view name) {
  auto plain = [](char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9'); };
  auto allowed = [plain](char c) { return plain(c) || std::string_view("._-@").find(c) != std::string_view::npos; };
  const bool fits = !name.empty() && name.size() <= kAccountNameMax && !is_credential_id(name);
  if (fits && plain(name.front()) && std::ranges::all_of(name, allowed)) return Status();
  return wrong_access("the name of a user or group has 1 to " + std::to_string(kAccountNameMax) +
                      " ASCII letters, digits and . _ - @, and begins with a letter or digit");
}

bool AccessChanges::manages(const Rights& caller, const std::string& user) {
  return caller.administer() || (caller.identity().stands_for_user() && caller.identity().user == user);
}

Status AccessChanges::check_manages_any(const Rights& caller) {
  return manages(caller, caller.identity().user) ? Status() : for_administrators();
}

// Only administrators learn which other keys exist.
Result<KeyRecord*> AccessChanges::find_key(const std::string& id) {
  RETURN_IF_ERROR(check_manages_any(caller_));
  const auto found = records_.keys.find(id);
  if (found == records_.keys.end() || !manages(caller_, found->second.user)) return Code::not_found;
  return &found->second;
}

Status AccessChanges::apply(const net::KeyChange& change, KeyRecord& key) const {
  if (change.rules) {
    ASSIGN_OR_RETURN(key.rules, rules_in(*change.rules));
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
  if (!manages(caller_, key.user)) return for_administrators();
  RETURN_IF_ERROR(apply(net::KeyChange{request.rules, request.label, request.life_s}, key));
  // A key must not outlive itself through another one.
  const std::int64_t limit = caller_.administer() ? 0 : caller_.identity().expires_ns;
  if (limit != 0 && (key.expires_ns == 0 || key.expires_ns > limit)) key.expires_ns = limit;
  if (!key.user.empty()) {
    RETURN_IF_ERROR(check_account_name(key.user));
    if (!records_.users.contains(key.user)) return no_such_account(net::AccountKind::user, key.user);
    auto of_user = [&key](const auto& other) { return other.second.user == key.user && !other.second.password; };
    if (std::cmp_greater_equal(std::ranges::count_if(records_.keys, of_user), kKeysOfUserMax))
      return Error(Code::too_large, "a user can have at most " + std::to_string(kKeysOfUserMax) + " keys; revoke one");
  }
  if (!request.login.name.empty() || !request.login.password.empty()) {
    if (!caller_.administer()) return for_administrators();
    RETURN_IF_ERROR(check_imported(request.login));
    key.login = request.login;
    auto same = [&key](const auto& other) { return other.second.login.name == key.login.name; };
    if (std::ranges::any_of(records_.keys, same))
      return Error(Code::exists, "another key has the S3 access key id " + key.login.name);
  }
  records_.keys[AccessKeyText::id_of(secret)] = std::move(key);
  return Status();
}

// An administrator may have limited the key on purpose, so its user can only revoke it.
Status AccessChanges::change_key(const std::string& id, const net::KeyChange& change) {
  if (!caller_.administer()) return for_administrators();
  ASSIGN_OR_RETURN(KeyRecord * key, find_key(id));
  if (key->holder) return wrong_access("the key of a machine cannot be changed");
  return apply(change, *key);
}

Status AccessChanges::revoke_key(const std::string& id) {
  RETURN_IF_ERROR(find_key(id));
  records_.keys.erase(id);
  return Status();
}

Status AccessChanges::set_id(net::AccountKind kind, std::optional<std::uint32_t> wanted, AccountRecord& account) {
  auto taken = [&account](const AccessRecords::Accounts& others, std::uint32_t id) {
    return std::ranges::any_of(others,
                               [&](const auto& other) { return other.second.id == id && &other.second != &account; });
  };
  if (!wanted && account.id != 0) return Status();
  if (wanted == 0u || wanted == UINT32_MAX) return wrong_access("an id must be from 1 to 4294967294");
  if (wanted && taken(records_.accounts(kind), *wanted))
    return Error(Code::exists, std::string("another ") + kind_name(kind) + " has the id " + std::to_string(*wanted));
  // A user without groups has its id as that of its group, too.
  while (!wanted && (taken(records_.users, records_.ids_from) || taken(records_.groups, records_.ids_from)))
    ++records_.ids_from;
  account.id = wanted ? *wanted : records_.ids_from++;
  return Status();
}

Status AccessChanges::set_groups(const std::vector<std::string>& groups, AccountRecord& user) const {
  if (groups.size() > kGroupsOfUserMax)
    return wrong_access("a user can be in at most " + std::to_string(kGroupsOfUserMax) + " groups");
  user.groups.clear();
  for (const std::string& group : groups) {
    RETURN_IF_ERROR(check_account_name(group));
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

Status AccessChanges::apply(const net::ChangeAccountRequest& request, AccountRecord& account) {
  const net::AccountChange& change = request.change;
  RETURN_IF_ERROR(set_id(request.kind, change.id, account));
  if (change.rules) {
    ASSIGN_OR_RETURN(account.rules, rules_in(*change.rules));
  }
  if (request.kind == net::AccountKind::group) return Status();
  if (change.groups) RETURN_IF_ERROR(set_groups(*change.groups, account));
  if (change.home) account.home.clear();
  if (change.home && !change.home->empty()) {
    ASSIGN_OR_RETURN(const AccessRule rule, parse_access_rule("rw:" + *change.home));
    if (rule.prefix == "/") return wrong_access("the home of a user cannot be the root directory");
    account.home = rule.prefix;
  }
  account.disabled = change.disabled.value_or(account.disabled);
  if (change.password) RETURN_IF_ERROR(check_cost(change.password->origin));
  if (change.password || change.removes_password) set_password(request.name, change.password);
  return Status();
}

void AccessChanges::remove_account(net::AccountKind kind, const std::string& name) {
  records_.accounts(kind).erase(name);
  if (kind == net::AccountKind::user) {
    std::erase_if(records_.keys, [&name](const auto& key) { return key.second.user == name; });
    return;
  }
  for (auto& user : records_.users) std::erase(user.second.groups, name);
}

Status AccessChanges::change_account(const net::ChangeAccountRequest& request) {
  const net::AccountChange& change = request.change;
  const bool only_password = request.kind == net::AccountKind::user && request.action == net::AccountAction::set &&
                             !change.id && !change.rules && !change.groups && !change.home && !change.disabled;
  // With a password, a key would outlive its expiry.
  const bool own = only_password && manages(caller_, request.name) && caller_.identity().expires_ns == 0;
  if (!own && !caller_.administer()) return for_administrators();
  RETURN_IF_ERROR(check_account_name(request.name));
  AccessRecords::Accounts& accounts = records_.accounts(request.kind);
  if (request.action == net::AccountAction::create) {
    if (accounts.size() >= kAccountsMax)
      return Error(Code::too_large,
                   "there can be at most " + std::to_string(kAccountsMax) + " " + kind_name(request.kind) + "s");
    if (!accounts.emplace(request.name, AccountRecord{.created_ns = now_ns_}).second)
      return Error(Code::exists, std::string("the ") + kind_name(request.kind) + " " + request.name + " exists");
  }
  const auto found = accounts.find(request.name);
  if (found == accounts.end()) return no_such_account(request.kind, request.name);
  if (request.action != net::AccountAction::remove) return apply(request, found->second);
  remove_account(request.kind, request.name);
  return Status();
}

}  // namespace vnetfs::node
