// Serves the requests of administrators about join tokens, settings and raw records.
#pragma once

#include "dht/cluster/decision_store.h"
#include "dht/cluster/membership.h"
#include "net/messages/admin.h"
#include "node/model/ledger/ledger_event.h"
#include "node/server/access/access_registry.h"
#include "node/server/metadata/metadata.h"

namespace vnetfs::node {

class Administration {
 public:
  // The arguments must outlive it.
  Administration(Env& env, dht::Membership& membership, Metadata& metadata, AccessRegistry& registry)
      : env_(env), membership_(membership), metadata_(metadata), registry_(registry) {}
  void serve(net::Dispatcher& dispatcher);

 private:
  Task<Result<net::CreateTokenResponse>> act(LedgerEvent event, net::CreateTokenRequest request, Duration timeout);
  Task<Result<net::ListTokensResponse>> answer(net::ListTokensRequest request, Duration timeout);
  Task<Status> act(LedgerEvent event, net::RevokeTokenRequest request, Duration timeout);
  Task<Status> act(LedgerEvent event, net::ReplaceSecretRequest, Duration timeout);

  Env& env_;
  dht::Membership& membership_;
  Metadata& metadata_;
  AccessRegistry& registry_;
};

}  // namespace vnetfs::node
