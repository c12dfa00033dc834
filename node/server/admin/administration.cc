#include "node/server/admin/administration.h"

#include "net/channel.h"
#include "net/typed_handlers.h"
#include "node/model/access/access_events.h"
#include "node/model/ledger/outbox.h"
#include "node/server/admin/read_records.h"
#include "node/server/admin/upgrades.h"

namespace vnetfs::node {

Task<Result<net::CreateTokenResponse>> Administration::act(LedgerEvent event, net::CreateTokenRequest request,
                                                           Duration timeout) {
  dht::TokenLimits limits;
  limits.uses = request.uses;
  if (request.life_s > static_cast<std::uint64_t>(to_seconds(kTokenLifeMax)))
    co_return Error(Code::invalid_argument, "a token can be valid for at most one year");
  limits.lifetime = seconds(request.life_s);
  const net::JoinToken token = dht::draft_token(membership_, env_.random());
  event.with("id", token.id()).with("uses", request.uses).with("seconds", request.life_s).action = "token create";
  RecordedAct recorded(env_, metadata_.records(), std::move(event));
  AccessRegistry registry(env_, recorded);
  CO_RETURN_IF_ERROR(co_await registry.add_token(token.secret, limits, timeout));
  const WallTime expires = env_.clock().wall_now() + limits.lifetime;
  co_return net::CreateTokenResponse{token.to_text(), token.id(), expires.time_since_epoch().count()};
}

Task<Result<net::ListTokensResponse>> Administration::answer(net::ListTokensRequest, Duration timeout) {
  CO_ASSIGN_OR_RETURN(std::vector<JoinTokenInfo> tokens, co_await registry_.tokens(timeout));
  net::ListTokensResponse response;
  for (const JoinTokenInfo& info : tokens) {
    const auto redeemed = static_cast<std::uint32_t>(info.redeemed_by.size());
    response.tokens.push_back({info.id, info.created_ns, info.expires_ns, info.uses_left, redeemed, info.maker});
  }
  co_return response;
}

Task<Status> Administration::act(LedgerEvent event, net::RevokeTokenRequest request, Duration timeout) {
  event.with("id", request.id).action = "token revoke";
  RecordedAct recorded(env_, metadata_.records(), std::move(event));
  AccessRegistry registry(env_, recorded);
  co_return co_await registry.revoke_token(std::move(request.id), timeout);
}

Task<Status> Administration::act(LedgerEvent event, net::ReplaceSecretRequest, Duration timeout) {
  event.action = "secret replace";
  RecordedAct recorded(env_, metadata_.records(), std::move(event));
  dht::DecisionStore decisions(env_, recorded);
  co_return co_await decisions.request_secret(timeout);
}

void Administration::serve(net::Dispatcher& dispatcher) {
  serve_upgrades(env_, dispatcher, membership_, metadata_.records());
  dispatcher.on<net::CreateToken, net::RevokeToken, net::ReplaceSecret>(
      [this](net::RequestContext context, auto request) {
        return act(event_by(context.peer->rights.get(), ""), std::move(request), context.deadline - env_.now());
      });
  dispatcher.on<net::ReadRecords>([this](net::RequestContext context, auto request) {
    return read_led_records(env_, metadata_, std::move(request), context.deadline);
  });
  dispatcher.on<net::ListTokens>([this](net::RequestContext context, auto request) {
    return answer(std::move(request), context.deadline - env_.now());
  });
}

}  // namespace vnetfs::node
