// Serves the requests of administrators about join tokens, settings and raw records.
#pragma once

#include "dht/cluster/decision_store.h"
#include "dht/cluster/membership.h"
#include "net/messages/admin.h"
#include "net/messages/read_records.h"
#include "node/model/access/access_registry.h"
#include "node/server/metadata/metadata.h"

namespace vnetfs::node {

class Administration {
 public:
  // The arguments must outlive it.
  Administration(Env& env, dht::Membership& membership, Metadata& metadata, AccessRegistry& registry)
      : env_(env),
        membership_(membership),
        metadata_(metadata),
        registry_(registry),
        decisions_(env, metadata.records()) {}
  void serve(net::Dispatcher& dispatcher);

 private:
  Task<Result<net::CreateTokenResponse>> answer(net::CreateTokenRequest request, Duration timeout);
  Task<Result<net::ListTokensResponse>> answer(net::ListTokensRequest request, Duration timeout);
  Task<Status> answer(net::RevokeTokenRequest request, Duration timeout);
  Task<Result<net::ReadRecordsResponse>> answer(net::ReadRecordsRequest request, Duration timeout);
  Task<Status> answer(net::ReplaceSecretRequest, Duration timeout) { return decisions_.request_secret(timeout); }

  Env& env_;
  dht::Membership& membership_;
  Metadata& metadata_;
  AccessRegistry& registry_;
  dht::DecisionStore decisions_;
};

}  // namespace vnetfs::node
