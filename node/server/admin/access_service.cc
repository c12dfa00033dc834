#include "node/server/admin/access_service.h"

#include "base/deadline.h"
#include "net/channel.h"
#include "net/typed_handlers.h"
#include "node/model/access/bucket_access.h"
#include "node/model/access/saved_access.h"
#include "node/model/schema/path.h"
#include "node/server/admin/ask_members.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kAccountBytesAtOnce = 256 * kKiB;

Rights rights_of_peer(const net::PeerInfo& peer) {
  if (peer.role == net::Role::member) return Rights::everything();
  const auto* rights = dynamic_cast<const Rights*>(peer.rights.get());
  return rights != nullptr ? *rights : Rights(std::vector<AccessRule>());
}

net::AccountReport account_report(const AccessRecords& records, net::AccountKind kind, const std::string& name,
                                  const AccountRecord& account) {
  net::AccountReport report{name,           account.id,   records.gid_of(account), to_strings(account.rules),
                            account.groups, account.home, account.disabled};
  report.created_ns = account.created_ns;
  report.requests_per_s = account.requests_per_s;
  report.bytes_per_s = account.bytes_per_s;
  report.tiers = account.tiers;
  if (kind == net::AccountKind::user) {
    report.of_provider = account.provider.has_value();
    return report;
  }
  for (const auto& [user_name, user] : records.users)
    if (kind == net::AccountKind::tenant ? tenant_of_account(user_name) == name
                                         : std::ranges::count(user.groups, name) > 0)
      report.memberships.push_back(user_name);
  return report;
}

}  // namespace

Task<Status> AccessService::change(Rights caller, AccessRegistry::Change apply, Instant deadline) {
  CO_RETURN_IF_ERROR(AccessChanges::check_manages_any(caller));
  co_return co_await commit(std::move(caller), std::move(apply), deadline);
}

Task<Status> AccessService::commit(Rights caller, AccessRegistry::Change apply, Instant deadline) {
  CO_ASSIGN_OR_RETURN(const bool demoted, co_await registry_.change(caller, std::move(apply), deadline - env_.now()));
  // A key that could administer the cluster could also let nodes join, which then knew the cluster secret.
  Status requested;
  if (demoted) requested = co_await decisions_.request_secret(deadline - env_.now());
  const net::AnnounceAccessRequest announcement;
  auto ignore = [](net::Empty) {};
  co_await ask_members<net::AnnounceAccess>(env_, membership_, announcement, deadline, ignore);
  (void)(co_await with_timeout<void>(env_, kMembersAnswerWithin, monitor_.check(caller.identity().key))).ok();
  if (requested.ok()) co_return Status();
  co_return std::move(requested).error().with_context(
      "done, but the cluster secret was not replaced; run 'vortex secret replace'");
}

Task<Result<net::CreateKeyResponse>> AccessService::answer(Rights caller, net::CreateKeyRequest request,
                                                           Instant deadline) {
  CO_RETURN_IF_ERROR(AccessChanges::check_manages_any(caller));
  const AccessKeyText key{.cluster = membership_.cluster(), .secret = net::Secret::random(env_.random())};
  AccessRegistry::Change create = [&](AccessChanges& changes) { return changes.create_key(request, key.secret); };
  // No client is connected with it yet, so nothing is announced.
  CO_RETURN_IF_ERROR(co_await registry_.change(std::move(caller), std::move(create), deadline - env_.now()));
  co_return net::CreateKeyResponse{key.to_text(), key.id()};
}

Task<Result<net::ListKeysResponse>> AccessService::answer(Rights caller, net::ListKeysRequest request,
                                                          Instant deadline) {
  CO_RETURN_IF_ERROR(AccessChanges::check_manages_any(caller));
  CO_ASSIGN_OR_RETURN(const SharedAccess current, co_await registry_.read_shared(deadline - env_.now()));
  const AccessRecords& records = current->records;
  net::ListKeysResponse response;
  std::size_t bytes = 0;
  for (auto each = records.keys.lower_bound(request.from); each != records.keys.end(); ++each) {
    const auto& [id, key] = *each;
    // The key behind a password is no secret that could be handed out.
    if (key.password || !AccessChanges::manages(caller, key.user)) continue;
    if (request.only && request.only != id && (key.login.name.empty() || request.only != key.login.name)) continue;
    if (bytes >= kAccountBytesAtOnce) {
      response.next = id;
      break;
    }
    response.keys.push_back(
        {id, key.label, to_strings(key.rules), key.created_ns, key.user, key.expires_ns, key.parent});
    bytes += encode(response.keys.back()).size();
    if (!request.only || key.login.name == lifecycle_key_name(key.user)) continue;
    if (AccessChanges::reads_secret(caller, key)) response.s3_secret = s3_secret_of(records.resolve(key, 0));
    response.s3_id = key.login.name.empty() ? id : key.login.name;
  }
  if (request.only && response.keys.empty()) co_return Code::not_found;
  co_return response;
}

Task<Status> AccessService::answer(Rights caller, net::ChangeKeyRequest request, Instant deadline) {
  CO_ASSIGN_OR_RETURN(const std::string id, co_await registry_.id_for(request.id, deadline - env_.now()));
  AccessRegistry::Change apply = [&](AccessChanges& changes) { return changes.change_key(id, request.change); };
  co_return co_await change(std::move(caller), std::move(apply), deadline);
}

Task<Status> AccessService::answer(Rights caller, net::ChangeBucketAccessRequest request, Instant deadline) {
  CO_RETURN_IF_ERROR(check_manages_bucket(caller, request.bucket));
  AccessRegistry::Change apply = [&request](AccessChanges& changes) { return changes.change_bucket(request); };
  co_return co_await commit(std::move(caller), std::move(apply), deadline);
}

Task<Status> AccessService::answer(Rights caller, net::RevokeKeyRequest request, Instant deadline) {
  CO_ASSIGN_OR_RETURN(const std::string id, co_await registry_.id_for(request.id, deadline - env_.now()));
  AccessRegistry::Change apply = [&id](AccessChanges& changes) { return changes.revoke_key(id); };
  co_return co_await change(std::move(caller), std::move(apply), deadline);
}

Task<Status> AccessService::answer(Rights caller, net::ChangeAccountRequest request, Instant deadline) {
  Status name_is_free;
  if (request.kind == net::AccountKind::tenant && request.action == net::AccountAction::create && caller.administer()) {
    CO_RETURN_IF_ERROR(check_tenant_name(request.name));
    name_is_free = co_await check_new_tenant_(request.name, deadline - env_.now());
    if (!name_is_free.is(Code::precondition_failed)) CO_RETURN_IF_ERROR(name_is_free);
  }
  std::string verified;
  if (request.old_password && AccessChanges::manages(caller, request.name)) {
    CO_ASSIGN_OR_RETURN(verified, co_await passwords_.verify(request.name, *request.old_password, deadline));
  }
  // If the tenant exists, the error must say so, and not advise to empty its trash.
  AccessRegistry::Change apply = [&](AccessChanges& changes) -> Status {
    RETURN_IF_ERROR(changes.change_account(request, verified));
    return name_is_free;
  };
  co_return co_await change(std::move(caller), std::move(apply), deadline);
}

Task<Result<net::ListAccountsResponse>> AccessService::answer(Rights caller, net::ListAccountsRequest request,
                                                              Instant deadline) {
  CO_RETURN_IF_ERROR(AccessChanges::check_manages_any(caller));
  CO_ASSIGN_OR_RETURN(const SharedAccess current, co_await registry_.read_shared(deadline - env_.now()));
  const AccessRecords& records = current->records;
  const AccessRecords::Accounts& accounts = records.accounts(request.kind);
  std::set<std::string_view> with_password;
  for (const auto& key : records.keys)
    if (key.second.password && request.kind == net::AccountKind::user) with_password.insert(key.second.user);
  net::ListAccountsResponse response;
  std::size_t bytes = 0;
  for (auto each = accounts.lower_bound(request.from); each != accounts.end() && response.next.empty(); ++each) {
    const bool own = request.kind == net::AccountKind::user && each->first == caller.identity().user;
    const bool is_tenant = request.kind == net::AccountKind::tenant;
    if (!own && !caller.administer(is_tenant ? each->first : tenant_of_account(each->first))) continue;
    if (bytes >= kAccountBytesAtOnce || response.accounts.size() >= request.max) {
      response.next = each->first;
    } else {
      response.accounts.push_back(account_report(records, request.kind, each->first, each->second));
      response.accounts.back().has_password = with_password.contains(each->first);
      bytes += encode(response.accounts.back()).size();
      CO_RETURN_IF_ERROR(co_await next_turn(env_.loop()));
    }
  }
  co_return response;
}

Task<Result<net::SaveAccessResponse>> AccessService::answer(Rights caller, net::SaveAccessRequest request,
                                                            Instant deadline) {
  CO_ASSIGN_OR_RETURN(const Path path, Path::parse(request.path));
  const std::string tree = path.to_string();
  if (!caller.administer(tenant_of_path(tree)))
    co_return Error(Code::permission_denied, "permission denied: this requires an administration key");
  CO_ASSIGN_OR_RETURN(AccessRecords records, co_await registry_.read_all(deadline - env_.now()));
  net::SaveAccessResponse response{.has_ledger = tree == tenant_root(caller.tenant())};
  std::size_t bytes = 0;
  for (net::SavedAccess& each : encode_saved_access(portable_access(std::move(records), tree))) {
    if (each.name < request.from) continue;
    if (bytes >= kAccountBytesAtOnce) {
      response.next = each.name;
      break;
    }
    bytes += encode(each).size();
    response.records.push_back(std::move(each));
  }
  co_return response;
}

Task<Status> AccessService::answer(Rights caller, net::RestoreAccessRequest request, Instant deadline) {
  CO_ASSIGN_OR_RETURN(const AccessRecords saved, decode_saved_access(request.records));
  AccessRegistry::Change apply = [&saved](AccessChanges& changes) { return changes.restore(saved); };
  co_return co_await change(std::move(caller), std::move(apply), deadline);
}

void AccessService::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::CreateKey, net::ListKeys, net::ChangeKey, net::RevokeKey, net::ChangeAccount, net::ListAccounts,
                net::ChangeBucketAccess, net::SaveAccess, net::RestoreAccess>(
      [this](net::RequestContext context, auto request) {
        return answer(rights_of_peer(*context.peer), std::move(request), context.deadline);
      });
  dispatcher.on<net::AnnounceAccess>(
      [this](net::RequestContext, net::AnnounceAccessRequest) { return monitor_.check(); });
}

}  // namespace vnetfs::node
