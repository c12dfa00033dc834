#include "node/server/admin/administration.h"

#include "net/channel.h"
#include "net/typed_handlers.h"
#include "node/model/access/access_key.h"

namespace vnetfs::node {

Task<Result<net::CreateTokenResponse>> Administration::answer(net::CreateTokenRequest request, Duration timeout) {
  dht::TokenLimits limits;
  limits.uses = request.uses;
  if (request.life_s > static_cast<std::uint64_t>(to_seconds(kTokenLifeMax)))
    co_return Error(Code::invalid_argument, "a token can be valid for at most one year");
  limits.lifetime = seconds(request.life_s);
  CO_ASSIGN_OR_RETURN(net::JoinToken token, co_await membership_.create_token(limits, timeout));
  const WallTime expires = env_.clock().wall_now() + limits.lifetime;
  co_return net::CreateTokenResponse{token.to_text(), token.id(), expires.time_since_epoch().count()};
}

Task<Result<net::ListTokensResponse>> Administration::answer(net::ListTokensRequest, Duration timeout) {
  CO_ASSIGN_OR_RETURN(std::vector<JoinTokenInfo> tokens, co_await registry_.tokens(timeout));
  net::ListTokensResponse response;
  for (const JoinTokenInfo& info : tokens) {
    const auto redeemed = static_cast<std::uint32_t>(info.redeemed_by.size());
    response.tokens.push_back({info.id, info.created_ns, info.expires_ns, info.uses_left, redeemed});
  }
  co_return response;
}

Task<Result<net::CreateKeyResponse>> Administration::answer(net::CreateKeyRequest request, Duration timeout) {
  std::vector<AccessRule> rules;
  for (const std::string& text : request.rules) {
    CO_ASSIGN_OR_RETURN(AccessRule rule, parse_access_rule(text));
    rules.push_back(std::move(rule));
  }
  AccessKeyText key;
  key.cluster = membership_.cluster();
  CO_ASSIGN_OR_RETURN(key.secret, co_await registry_.create_key(std::move(rules), request.label, timeout));
  co_return net::CreateKeyResponse{key.to_text(), key.id()};
}

Task<Result<net::ListKeysResponse>> Administration::answer(net::ListKeysRequest request, Duration timeout) {
  CO_ASSIGN_OR_RETURN(std::vector<AccessKeyInfo> keys, co_await registry_.keys(timeout));
  net::ListKeysResponse response;
  if (request.only) {
    CO_ASSIGN_OR_RETURN(const net::AccessKey key, co_await registry_.find_key(*request.only, timeout));
    response.s3_secret = s3_secret_of(key.secret);
  }
  for (const AccessKeyInfo& info : keys) {
    if (request.only && info.id != *request.only) continue;
    net::KeyReport& report = response.keys.emplace_back(net::KeyReport{info.id, info.label, {}, info.created_ns});
    for (const AccessRule& rule : info.rules) report.rules.push_back(to_string(rule));
  }
  co_return response;
}

// A key that could administer the cluster could also let nodes join, which then knew the cluster secret.
Task<Status> Administration::answer(net::RevokeKeyRequest request, Duration timeout) {
  Instant deadline = env_.now() + timeout;
  CO_ASSIGN_OR_RETURN(net::AccessKey key, co_await registry_.find_key(request.id, timeout));
  CO_RETURN_IF_ERROR(co_await registry_.revoke_key(request.id, deadline - env_.now()));
  if (!key.rights || !key.rights->administrator()) co_return Status();
  Status requested = co_await decisions_.request_secret(deadline - env_.now());
  if (!requested.ok())
    co_return std::move(requested).error().with_context(
        "revoked, but the cluster secret was not replaced; run 'vortex secret replace'");
  co_return Status();
}

Task<Status> Administration::answer(net::RevokeTokenRequest request, Duration timeout) {
  return registry_.revoke_token(std::move(request.id), timeout);
}

Task<Result<net::ChangeSettingsResponse>> Administration::answer(net::ChangeSettingsRequest request, Duration timeout) {
  net::ChangeSettingsResponse response;
  CO_ASSIGN_OR_RETURN(response.settings, co_await membership_.change_settings(
                                             request.topology, milliseconds(request.heartbeat_ms), timeout));
  co_return response;
}

void Administration::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::CreateToken, net::ListTokens, net::RevokeToken, net::CreateKey, net::ListKeys, net::RevokeKey,
                net::ReplaceSecret, net::ChangeSettings, net::ReadRecords>(
      [this](net::RequestContext context, auto request) {
        return answer(std::move(request), context.deadline - env_.now());
      });
}

}  // namespace vnetfs::node
