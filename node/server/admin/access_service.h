// Serves the requests about access keys, users and groups, and applies their changes to the clients of this node.
#pragma once

#include "dht/cluster/decision_store.h"
#include "dht/cluster/membership.h"
#include "net/messages/access.h"
#include "node/server/access/password_verifier.h"
#include "node/server/access/server_keys.h"

namespace vnetfs::node {

class AccessService {
 public:
  // Fails if no new tenant may get this name.
  using CheckNewTenant = std::function<Task<Status>(std::string name, Duration timeout)>;
  // The arguments must outlive it.
  AccessService(Env& env, dht::Membership& membership, dht::Records& records, AccessRegistryAdapter& keys,
                CheckNewTenant check_new_tenant)
      : env_(env),
        membership_(membership),
        registry_(keys.access()),
        check_new_tenant_(std::move(check_new_tenant)),
        decisions_(env, records),
        passwords_(env, keys.access()),
        connected_(membership.server(), keys),
        monitor_(env, keys.access(), keys.known_keys(), connected_) {}
  void serve(net::Dispatcher& dispatcher);
  KeyMonitor& monitor() { return monitor_; }
  // Returns when the members that respond have applied the change.
  Task<Status> change(Rights caller, AccessRegistry::Change apply, Instant deadline);

 private:
  Task<Result<net::CreateKeyResponse>> answer(Rights caller, net::CreateKeyRequest request, Instant deadline);
  Task<Result<net::ListKeysResponse>> answer(Rights caller, net::ListKeysRequest request, Instant deadline);
  Task<Status> answer(Rights caller, net::ChangeKeyRequest request, Instant deadline);
  Task<Status> answer(Rights caller, net::ChangeBucketAccessRequest request, Instant deadline);
  Task<Status> answer(Rights caller, net::RevokeKeyRequest request, Instant deadline);
  Task<Status> answer(Rights caller, net::ChangeAccountRequest request, Instant deadline);
  Task<Result<net::ListAccountsResponse>> answer(Rights caller, net::ListAccountsRequest request, Instant deadline);
  Task<Result<net::SaveAccessResponse>> answer(Rights caller, net::SaveAccessRequest request, Instant deadline);
  Task<Status> answer(Rights caller, net::RestoreAccessRequest request, Instant deadline);
  // Like change(), for a caller that need not manage any key.
  Task<Status> commit(Rights caller, AccessRegistry::Change apply, Instant deadline);

  Env& env_;
  dht::Membership& membership_;
  AccessRegistry& registry_;
  const CheckNewTenant check_new_tenant_;
  dht::DecisionStore decisions_;
  PasswordVerifier passwords_;
  ServerKeys connected_;
  KeyMonitor monitor_;
};

}  // namespace vnetfs::node
