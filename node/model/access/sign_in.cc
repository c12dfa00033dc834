#include "node/model/access/sign_in.h"

#include "node/model/access/access_changes.h"
#include "node/model/access/access_key.h"
#include "node/model/access/tenant_names.h"

namespace vnetfs::node {

namespace {

// A known person keeps the account. A new one belongs to the tenant of the groups; without any, the name is empty.
Result<std::string> account_of_person(const AccessRecords& records, const ProviderUser& person) {
  for (const auto& [name, user] : records.users)
    if (user.provider && user.provider->subject == person.subject) return name;
  std::optional<std::string_view> tenant;
  for (const std::string& group : person.groups) {
    if (!records.groups.contains(group)) continue;
    if (tenant && tenant != tenant_of_account(group))
      return Error(Code::permission_denied, "your groups do not belong to the same tenant; ask an administrator");
    tenant = tenant_of_account(group);
  }
  if (!tenant) return std::string();
  if (person.name.contains('/'))
    return Error(Code::permission_denied, "your name at the identity provider contains a slash");
  RETURN_IF_ERROR(check_account_name(person.name));
  const std::string name = tenant->empty() ? person.name : std::string(*tenant) + "/" + person.name;
  if (!records.users.contains(name)) return name;
  return Error(Code::permission_denied, "the name " + name + " belongs to another user; ask an administrator");
}

// Groups keep their order, since the first one owns new files.
std::vector<std::string> groups_of_person(const AccessRecords& records, const ProviderUser& person,
                                          const std::string& name) {
  std::vector<std::string> groups;
  if (const auto user = records.users.find(name); user != records.users.end()) groups = user->second.groups;
  std::erase_if(groups, [&person](const std::string& group) { return std::ranges::count(person.groups, group) == 0; });
  for (const std::string& group : person.groups) {
    const bool applies = records.groups.contains(group) && tenant_of_account(group) == tenant_of_account(name);
    if (applies && std::ranges::count(groups, group) == 0) groups.push_back(group);
  }
  return groups;
}

}  // namespace

Result<std::optional<net::AccessKey>> AccessChanges::sign_in(const ProviderUser& person) {
  CHECK(caller_.administer());
  net::ChangeAccountRequest request;
  ASSIGN_OR_RETURN(request.name, account_of_person(records_, person));
  if (request.name.empty()) return std::optional<net::AccessKey>();
  const auto known = records_.users.find(request.name);
  if (known == records_.users.end()) request.action = net::AccountAction::create;
  request.change.groups = groups_of_person(records_, person, request.name);
  // A tenant at its limit of records refuses changes, but its users must still sign in.
  if (known == records_.users.end() || known->second.groups != request.change.groups)
    RETURN_IF_ERROR(change_account(request));
  AccountRecord& user = records_.users.at(request.name);
  ProviderLink& link = user.provider ? *user.provider : user.provider.emplace(ProviderLink{.subject = person.subject});
  if (std::exchange(link.begun_ns, person.begun_ns) >= person.begun_ns)
    return Error(Code::unauthenticated, "this sign-in, or a later one, has been completed already; sign in again");
  if (user.groups.empty()) {
    if (records_.keys.contains(link.key)) RETURN_IF_ERROR(revoke_key(link.key));
    return std::optional<net::AccessKey>();
  }
  if (!records_.keys.contains(link.key)) {
    const net::Secret secret = net::Secret::random(random_);
    link.key = AccessKeyText::id_of(secret);
    records_.keys[link.key] = KeyRecord{.secret = secret,
                                        .label = "OpenID Connect",
                                        .created_ns = now_ns_,
                                        .handle_secret = random_.id(),
                                        .user = request.name};
  }
  KeyRecord& key = records_.keys.at(link.key);
  key.expires_ns = now_ns_ + person.key_life.count();
  std::optional<net::AccessKey> resolved = records_.resolve(key, now_ns_);
  if (resolved->expired) return Error(Code::permission_denied, "the user " + request.name + " is disabled");
  return resolved;
}

void AccessChanges::sign_out(const std::string& key, std::uint64_t session) {
  if (const auto found = records_.keys.find(key); found != records_.keys.end()) found->second.sign_outs.add(session);
}

}  // namespace vnetfs::node
