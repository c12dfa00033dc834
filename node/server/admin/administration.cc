// Message handlers for join tokens, access keys and cluster settings.
#include "net/messages/key_secrets.h"
#include "net/typed_handlers.h"
#include "node/model/access/access_key.h"
#include "node/model/access/s3_secret.h"
#include "node/server/admin/admin_service.h"

namespace vnetfs::node {

namespace {

// A handler that is run only for administrators: `act(AdminService&, request, time left)`.
template <class Method>
using Act = Task<Result<typename Method::Response>> (*)(AdminService*, typename Method::Request, Duration);

template <class Method>
Task<Result<typename Method::Response>> guarded(AdminService* views, Env* env, Act<Method> act,
                                                net::RequestContext context, typename Method::Request request) {
  CO_RETURN_IF_ERROR(may_administer(context));
  Duration left = context.deadline - env->now();
  co_return co_await act(views, std::move(request), left);
}

Task<Result<net::ShowKeyResponse>> show_key(AccessRegistry& keys, std::string id, Duration timeout) {
  CO_ASSIGN_OR_RETURN(net::AccessKey key, co_await keys.find_key(std::move(id), timeout));
  net::ShowKeyResponse response;
  response.s3_secret = s3_secret_of(key.secret);
  const auto* rights = dynamic_cast<const Rights*>(key.rights.get());
  if (!rights) co_return response;
  response.label = rights->label();
  for (const AccessRule& rule : rights->rules()) response.rules.push_back(to_string(rule));
  co_return response;
}

}  // namespace

Status may_administer(const net::RequestContext& context) {
  if (context.peer->role == net::Role::member) return Status();
  const auto* rights = dynamic_cast<const Rights*>(context.peer->rights.get());
  if (rights && rights->administer()) return Status();
  return Error(Code::permission_denied, "permission denied: an administration key is required");
}

Task<Result<net::CreateTokenResponse>> AdminService::create_token(net::CreateTokenRequest request, Duration timeout) {
  dht::TokenLimits limits;
  limits.uses = request.uses;
  if (request.life_s > static_cast<std::uint64_t>(to_seconds(kTokenLifeMax)))
    co_return Error(Code::invalid_argument, "a token can be valid for at most one year");
  limits.lifetime = seconds(request.life_s);
  CO_ASSIGN_OR_RETURN(net::JoinToken token, co_await membership_.create_token(limits, timeout));
  net::CreateTokenResponse response;
  response.token = token.to_text();
  response.id = token.id();
  response.expires_ns = (env_.clock().wall_now() + limits.lifetime).time_since_epoch().count();
  co_return response;
}

Task<Result<net::ListTokensResponse>> AdminService::list_tokens(Duration timeout) {
  CO_ASSIGN_OR_RETURN(std::vector<JoinTokenInfo> tokens, co_await registry_.access().tokens(timeout));
  net::ListTokensResponse response;
  for (const JoinTokenInfo& info : tokens) {
    net::TokenReport& report = response.tokens.emplace_back();
    report.id = info.id;
    report.created_ns = info.created_ns;
    report.expires_ns = info.expires_ns;
    report.uses_left = info.uses_left;
    report.redeemed = static_cast<std::uint32_t>(info.redeemed_by.size());
  }
  co_return response;
}

Task<Result<net::CreateKeyResponse>> AdminService::create_key(net::CreateKeyRequest request, Duration timeout) {
  std::vector<AccessRule> rules;
  for (const std::string& text : request.rules) {
    CO_ASSIGN_OR_RETURN(AccessRule rule, parse_access_rule(text));
    rules.push_back(std::move(rule));
  }
  AccessKeyText key;
  key.cluster = membership_.cluster();
  CO_ASSIGN_OR_RETURN(key.secret, co_await registry_.access().create_key(std::move(rules), request.label, timeout));
  net::CreateKeyResponse response;
  response.key = key.to_text();
  response.id = key.id();
  co_return response;
}

Task<Result<net::ListKeysResponse>> AdminService::list_keys(Duration timeout) {
  CO_ASSIGN_OR_RETURN(std::vector<AccessKeyInfo> keys, co_await registry_.access().keys(timeout));
  net::ListKeysResponse response;
  for (const AccessKeyInfo& info : keys) {
    net::KeyReport& report = response.keys.emplace_back();
    report.id = info.id;
    report.label = info.label;
    for (const AccessRule& rule : info.rules) report.rules.push_back(to_string(rule));
    report.created_ns = info.created_ns;
  }
  co_return response;
}

// A key that could administer the cluster could also let nodes join, which then knew the cluster secret.
Task<Result<net::RevokeKeyResponse>> AdminService::revoke_key(std::string id, Duration timeout) {
  Instant deadline = env_.now() + timeout;
  CO_ASSIGN_OR_RETURN(net::AccessKey key, co_await registry_.access().find_key(id, timeout));
  CO_RETURN_IF_ERROR(co_await registry_.access().revoke_key(std::move(id), deadline - env_.now()));
  const auto* rights = dynamic_cast<const Rights*>(key.rights.get());
  if (!rights || !rights->administer()) co_return net::RevokeKeyResponse();
  Status requested = co_await decisions_.request_secret(deadline - env_.now());
  if (!requested.ok())
    co_return std::move(requested).error().with_context(
        "revoked, but the cluster secret was not replaced; run 'vortex secret replace'");
  co_return net::RevokeKeyResponse();
}

void AdminService::serve_administration(net::Dispatcher& dispatcher) {
  auto on = [this, &dispatcher]<class Method>(Method, Act<Method> act) {
    dispatcher.on<Method>([this, act](net::RequestContext context, typename Method::Request request) {
      return guarded<Method>(this, &env_, act, std::move(context), std::move(request));
    });
  };
  on(
      net::CreateToken(), +[](AdminService* self, net::CreateTokenRequest request, Duration left) {
        return self->create_token(std::move(request), left);
      });
  on(
      net::ListTokens(),
      +[](AdminService* self, net::ListTokensRequest, Duration left) { return self->list_tokens(left); });
  on(
      net::RevokeToken(),
      +[](AdminService* self, net::RevokeTokenRequest request,
          Duration left) -> Task<Result<net::RevokeTokenResponse>> {
        CO_RETURN_IF_ERROR(co_await self->registry_.access().revoke_token(std::move(request.id), left));
        co_return net::RevokeTokenResponse();
      });
  on(
      net::CreateKey(), +[](AdminService* self, net::CreateKeyRequest request, Duration left) {
        return self->create_key(std::move(request), left);
      });
  on(
      net::ListKeys(), +[](AdminService* self, net::ListKeysRequest, Duration left) { return self->list_keys(left); });
  on(
      net::ShowKey(), +[](AdminService* self, net::ShowKeyRequest request, Duration left) {
        return show_key(self->registry_.access(), std::move(request.id), left);
      });
  on(
      net::RevokeKey(), +[](AdminService* self, net::RevokeKeyRequest request, Duration left) {
        return self->revoke_key(std::move(request.id), left);
      });
  on(
      net::ReplaceSecret(),
      +[](AdminService* self, net::ReplaceSecretRequest, Duration left) -> Task<Result<net::ReplaceSecretResponse>> {
        CO_RETURN_IF_ERROR(co_await self->decisions_.request_secret(left));
        co_return net::ReplaceSecretResponse();
      });
  on(
      net::ChangeSettings(),
      +[](AdminService* self, net::ChangeSettingsRequest request,
          Duration left) -> Task<Result<net::ChangeSettingsResponse>> {
        net::ChangeSettingsResponse response;
        auto changing = self->membership_.change_settings(request.topology, milliseconds(request.heartbeat_ms), left);
        CO_ASSIGN_OR_RETURN(response.settings, co_await std::move(changing));
        co_return response;
      });
}

}  // namespace vnetfs::node
