#include "tools/console/oidc_client.h"

#include <nlohmann/json.hpp>

#include "base/hash.h"
#include "net/http/digest.h"
#include "net/http/uri.h"
#include "net/http/url.h"
#include "node/gateway/http/shared_limit.h"
#include "tools/console/api.h"
#include "tools/console/id_token.h"

namespace vnetfs::console {

namespace {

// Clients need no credentials to make the node ask the provider.
constexpr Duration kDiscoveryInterval = seconds(2);
constexpr std::size_t kSignInsAtOnce = 32;
constexpr Duration kProbeInterval = seconds(60), kSuspectInterval = seconds(5);

std::string form_value(std::string_view text) { return http::uri_encode(text, http::Slashes::encode); }

// The provider accepts only those that are registered.
std::string redirect_uri(const http::HttpRequest& request) { return std::string(request.header("origin")) + "/_/"; }

}  // namespace

OidcClient::OidcClient(Env& env, OidcOptions options)
    : env_(env), options_(std::move(options)), discovery_(env, kDiscoveryInterval) {}

std::string OidcClient::new_attempt() {
  return std::to_string(env_.clock().wall_now().time_since_epoch().count()) + "." + env_.random().id().hex();
}

std::string OidcClient::derive(const char* purpose, const std::string& attempt) const {
  return hmac_sha256(as_bytes(attempt), as_bytes(purpose + (" " + options_.issuer))).hex();
}

Task<Result<std::string>> OidcClient::read_discovery() {
  const std::string& issuer = options_.issuer;
  const WebRequest request{issuer + (issuer.ends_with('/') ? "" : "/") + ".well-known/openid-configuration"};
  CO_ASSIGN_OR_RETURN(const nlohmann::json provider, co_await fetch_json(env_, options_.trusted, request));
  if (text_in(provider, "issuer") != issuer)
    co_return Error(Code::unreachable, "the setting \"oidc-issuer\" differs from the issuer in " + request.url);
  for (const std::string name : {"authorization_endpoint", "token_endpoint", "jwks_uri", "userinfo_endpoint"}) {
    if (name == "userinfo_endpoint" && !provider.contains(name)) continue;
    const auto url = http::Url::parse_secure(text_in(provider, name));
    if (!url.ok() || (!url->encrypted && issuer.starts_with("https:")))
      co_return Error(Code::unreachable, request.url + " has no " + name + " with HTTPS");
  }
  co_return json_text(provider);
}

Task<Result<nlohmann::json>> OidcClient::discover() {
  SharedReport::Read read = [this] { return read_discovery(); };
  const auto text = co_await discovery_.get(std::move(read));
  if (text.ok()) co_return parse_object(**text);
  suspect_ = true;
  co_return text.error();
}

// Any client can make a sign-in fail, so only the node's own requests decide what is reported.
Task<Status> OidcClient::probe() {
  CO_ASSIGN_OR_RETURN(const std::string text, co_await read_discovery());
  const nlohmann::json provider = parse_object(text);
  const WebRequest for_keys{text_in(provider, "jwks_uri")};
  CO_RETURN_IF_ERROR(co_await fetch_json(env_, options_.trusted, for_keys));
  // The provider checks the client before it refuses the code. It may log that, so this is not done regularly.
  if (!suspect_) co_return Status();
  http::HttpRequest invented;
  invented.query.push_back({"code", "vortex-probe"});
  const WebRequest for_tokens = token_request(provider, invented, new_attempt());
  const auto tokens = co_await fetch_json(env_, options_.trusted, for_tokens);
  co_return tokens.ok() || tokens.is(Code::unauthenticated) ? Status() : tokens.error();
}

Task<void> OidcClient::watch(Address node, net::ReportProblems report) {
  for (Instant due = env_.now(); !options_.issuer.empty();) {
    Status done = co_await sleep_for(env_, kSuspectInterval);
    if (done.ok() && !suspect_ && env_.now() < due) continue;
    if (done.ok()) done = co_await probe();
    if (done.is(Code::cancelled)) co_return;
    due = env_.now() + kProbeInterval;
    suspect_ = !done.ok();
    std::vector<net::Problem> problems;
    if (suspect_)
      problems.push_back({"sign-in by OpenID Connect fails: " + std::string(done.error().message()),
                          "check the provider, and the settings oidc-* of the node at " + node.to_string()});
    report(std::move(problems));
  }
}

Task<Result<std::string>> OidcClient::authorization_url(const http::HttpRequest& request, std::string attempt) {
  CO_ASSIGN_OR_RETURN(const nlohmann::json provider, co_await discover());
  std::string url = text_in(provider, "authorization_endpoint");
  url += !url.contains('?') ? '?' : '&';
  const http::HttpFields query = {{"response_type", "code"},
                                  {"client_id", options_.client_id},
                                  {"redirect_uri", redirect_uri(request)},
                                  {"scope", std::string(http::trimmed("openid " + options_.scopes))},
                                  {"state", derive("state", attempt)},
                                  {"nonce", derive("nonce", attempt)},
                                  {"code_challenge", to_base64url(sha256(as_bytes(derive("verifier", attempt))).bytes)},
                                  {"code_challenge_method", "S256"}};
  co_return url + query_text(query);
}

WebRequest OidcClient::token_request(const nlohmann::json& provider, const http::HttpRequest& request,
                                     const std::string& attempt) const {
  http::HttpFields form = {{"grant_type", "authorization_code"},
                           {"code", request.parameter_text("code")},
                           {"redirect_uri", redirect_uri(request)},
                           {"code_verifier", derive("verifier", attempt)}};
  const std::vector<std::string> methods = texts_in(provider, "token_endpoint_auth_methods_supported");
  const std::string& secret = options_.client_secret;
  std::string authorization;
  if (!secret.empty() && (methods.empty() || std::ranges::count(methods, "client_secret_basic") > 0)) {
    authorization = "Basic " + to_base64(as_bytes(form_value(options_.client_id) + ":" + form_value(secret)));
  } else {
    form.push_back({"client_id", options_.client_id});
    if (!secret.empty()) form.push_back({"client_secret", secret});
  }
  return {text_in(provider, "token_endpoint"), authorization, query_text(form)};
}

Task<Result<nlohmann::json>> OidcClient::read_claims(const http::HttpRequest& request, std::string attempt) {
  CO_ASSIGN_OR_RETURN(const nlohmann::json provider, co_await discover());
  const WebRequest for_tokens = token_request(provider, request, attempt), for_keys{text_in(provider, "jwks_uri")};
  CO_ASSIGN_OR_RETURN(const nlohmann::json tokens, co_await fetch_json(env_, options_.trusted, for_tokens));
  // The keys are not cached, so new ones are accepted, and withdrawn ones refused, at once.
  CO_ASSIGN_OR_RETURN(const nlohmann::json keys, co_await fetch_json(env_, options_.trusted, for_keys));
  const ExpectedClaims expected{options_.issuer, options_.client_id, derive("nonce", attempt),
                                env_.clock().wall_now().time_since_epoch() / seconds(1)};
  CO_ASSIGN_OR_RETURN(nlohmann::json claims, verify_id_token(text_in(tokens, "id_token"), keys, expected));
  const WebRequest for_more{text_in(provider, "userinfo_endpoint"), "Bearer " + text_in(tokens, "access_token")};
  const bool lacks =
      member_of(claims, options_.user_claim).is_null() || member_of(claims, options_.groups_claim).is_null();
  if (!lacks || for_more.url.empty()) co_return claims;
  CO_ASSIGN_OR_RETURN(nlohmann::json more, co_await fetch_json(env_, options_.trusted, for_more));
  if (text_in(more, "sub") != text_in(claims, "sub"))
    co_return Error(Code::unauthenticated, "the identity provider has sent the claims of another subject");
  more.update(claims);
  co_return more;
}

Task<Result<node::ProviderUser>> OidcClient::finish(const http::HttpRequest& request, std::string attempt,
                                                    std::string peer) {
  const Duration now = env_.clock().wall_now().time_since_epoch();
  const Duration begun(static_cast<std::int64_t>(http::parse_number(attempt.substr(0, attempt.find('.'))).value_or(0)));
  if (begun < now - kAttemptLife || begun > now + seconds(kClockSkewSeconds) ||
      !equal_constant_time(as_bytes(request.parameter_text("state")), as_bytes(derive("state", attempt))))
    co_return Error(Code::unauthenticated, "this sign-in took too long, or was not begun in this browser; try again");
  if (const std::string* issuer = request.parameter("iss"); issuer && *issuer != options_.issuer)
    co_return Error(Code::unauthenticated, "the response is from another issuer");
  if (const std::string* error = request.parameter("error"))
    co_return Error(Code::unauthenticated,
                    "the identity provider has refused the sign-in: " + oauth_error_code(*error));
  if (!gateway::fits_share(kSignInsAtOnce, finishing_.size(), finishing_.count(peer), 1, false))
    co_return Error(Code::busy, "too many people are signing in at this node; try again");
  const auto place = finishing_.insert(peer);
  const auto claims = co_await read_claims(request, attempt);
  finishing_.erase(place);
  if (claims.is(Code::unreachable)) suspect_ = true;
  if (!claims.ok()) co_return claims.error();
  node::ProviderUser person{.subject = sha256(as_bytes(options_.issuer + " " + text_in(*claims, "sub"))),
                            .name = text_in(*claims, options_.user_claim),
                            .groups = texts_in(*claims, options_.groups_claim),
                            .begun_ns = begun.count(),
                            .key_life = options_.key_life,
                            .homes = options_.homes};
  if (person.name.empty())
    co_return Error(Code::permission_denied, "the identity provider has not sent the claim " + options_.user_claim);
  // Keycloak sends paths.
  for (std::string& group : person.groups)
    if (group.starts_with('/')) group.erase(0, 1);
  co_return person;
}

}  // namespace vnetfs::console
