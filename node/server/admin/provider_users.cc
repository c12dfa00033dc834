#include "node/server/admin/provider_users.h"

#include "base/log.h"
#include "node/model/access/tenant_names.h"
#include "node/server/namespace/namespace.h"

namespace vnetfs::node {

namespace {

constexpr Duration kSignInStepTimeout = seconds(10);

// People may choose their names, so a directory of another owner never becomes a home.
Task<Status> provide_home(Env& env, AccessService& accounts, Namespace& names, KeyIdentity user, std::string homes) {
  if (!user.tenant.empty()) homes = tenant_root(user.tenant) + homes;
  const std::string home = homes + "/" + user.user.substr(user.user.find('/') + 1);
  const FileTime now = env.clock().wall_now().time_since_epoch().count();
  const Attributes usual{.mode = 0755}, own{.mode = 0700, .uid = user.uid, .gid = user.gid, .born = now};
  // A symbolic link of a tenant must not lead out of its tree.
  CO_ASSIGN_OR_RETURN(const AccessRule rule, parse_access_rule("rw:" + tenant_root(user.tenant)));
  Caller caller = Caller::root();
  caller.rights = std::make_shared<const Rights>(std::vector<AccessRule>(1, rule));
  Change change;
  change.timeout = kSignInStepTimeout;
  auto made = co_await names.mkdir_all(caller, homes, usual, change);
  if (made.ok()) made = co_await names.mkdir(caller, home, own, change);
  if (made.is(Code::exists)) made = co_await names.stat(caller, home, FollowSymlinks::no, kSignInStepTimeout);
  if (!made.ok()) co_return made.error();
  if (made->type != FileType::directory || made->attributes.uid != user.uid)
    co_return Error(Code::exists, home + " has another owner");
  net::ChangeAccountRequest request{.name = user.user};
  request.change.home = home;
  AccessRegistry::Change apply = [&request](AccessChanges& changes) { return changes.change_account(request); };
  co_return co_await accounts.change(Rights::everything(), std::move(apply), env.now() + kSignInStepTimeout);
}

}  // namespace

Task<Result<net::AccessKey>> sign_in_person(Env& env, AccessService& accounts, Namespace& names, ProviderUser person) {
  std::optional<net::AccessKey> key;
  AccessRegistry::Change apply = [&](AccessChanges& changes) -> Status {
    ASSIGN_OR_RETURN(key, changes.sign_in(person));
    return Status();
  };
  CO_RETURN_IF_ERROR(co_await accounts.change(Rights::everything(), std::move(apply), env.now() + kSignInStepTimeout));
  if (!key) co_return Error(Code::permission_denied, "none of your groups has access here; ask an administrator");
  const KeyIdentity& user = static_cast<const Rights&>(*key->rights).identity();
  Status made;
  if (user.home.empty() && !person.homes.empty())
    made = co_await provide_home(env, accounts, names, user, person.homes);
  if (!made.ok())
    env.log().warn("access", "cannot create a home", Field("user", user.user), Field("error", made.error()));
  co_return *key;
}

}  // namespace vnetfs::node
