#include "tools/console/session_api.h"

#include <nlohmann/json.hpp>

#include "base/log.h"
#include "base/metrics.h"
#include "tools/console/cookie.h"

namespace vnetfs::console {

namespace {

using gateway::Reply;
using http::HttpRequest;

// Any key can sign out, which must not crowd out other changes of keys and users.
constexpr Duration kSignOutInterval = milliseconds(500);
constexpr std::size_t kSigningOutKeysMax = 1024;

}  // namespace

SessionApi::SessionApi(Env& env, Authenticator& authenticator, gateway::NodeAccounts accounts,
                       const ConsoleOptions& options)
    : env_(env),
      authenticator_(authenticator),
      accounts_(std::move(accounts)),
      options_(options),
      oidc_(env, options.oidc),
      sign_outs_(kSigningOutKeysMax) {}

void SessionApi::set_cookie(Reply& reply, const HttpRequest& request, const std::string& name, const std::string& value,
                            Duration life) const {
  // A proxy may have decrypted the request.
  const bool secure = options_.encrypted || request.header("origin").starts_with("https:");
  reply.head.add("Set-Cookie", name + "=" + value + "; Path=/_/api/; Max-Age=" + std::to_string(life / seconds(1)) +
                                   "; HttpOnly; SameSite=Strict" + (secure ? "; Secure" : ""));
}

Task<Status> SessionApi::sign_out(const Viewer& viewer) {
  authenticator_.end_local_session(viewer);
  const Instant turn = std::max(env_.now(), sign_outs_[viewer.key_id]);
  if (turn - env_.now() > kApiTimeout) co_return Code::busy;
  sign_outs_[viewer.key_id] = turn + kSignOutInterval;
  CO_RETURN_IF_ERROR(co_await sleep_for(env_, turn - env_.now()));
  co_return co_await accounts_.sign_out(viewer.key_id, viewer.session->id);
}

Task<Reply> SessionApi::session(const HttpRequest& request, const Viewer& viewer) {
  if (request.method != "GET" && request.method != "POST" && request.method != "DELETE")
    co_return json_reply(error_text(Error(Code::invalid_argument, "this page needs GET, POST or DELETE")), 405);
  const node::KeyIdentity& identity = viewer.rights->identity();
  const nlohmann::json fields = {{"key", viewer.key_id},
                                 {"label", viewer.rights->label()},
                                 {"rules", node::to_strings(viewer.rights->rules())},
                                 {"user", identity.user},
                                 {"groups", identity.groups},
                                 {"tenant", identity.tenant},
                                 {"home", identity.home},
                                 {"key_expires_s", Duration(identity.expires_ns) / seconds(1)},
                                 {"manages_keys", identity.stands_for_user() || viewer.rights->administer()},
                                 {"node", options_.node.hex()},
                                 {"address", options_.address.to_string()}};
  Reply reply = json_reply(json_text(fields));
  if (request.method == "DELETE" && viewer.session) {
    const auto ended = co_await sign_out(viewer);
    if (!ended.ok())
      reply = error_reply(Error(ended.error()).with_context("signed out, but a copy of the cookie would stay valid"));
    set_cookie(reply, request, options_.cookie, "", Duration(0));
  }
  if (request.method != "POST") co_return reply;
  if (viewer.session) co_return error_reply(Error(Code::permission_denied, "a new session needs the access key"));
  const auto life = requested_life(request, "12h");
  if (!life.ok()) co_return error_reply(life.error());
  set_cookie(reply, request, options_.cookie, authenticator_.open_session(viewer.key, *life), *life);
  co_return reply;
}

Task<Result<Reply>> SessionApi::begin(const HttpRequest& request) {
  const std::string attempt = oidc_.new_attempt();
  CO_ASSIGN_OR_RETURN(const std::string url, co_await oidc_.authorization_url(request, attempt));
  Reply reply = json_reply(json_text({{"url", url}}));
  set_cookie(reply, request, attempt_cookie(), attempt, kAttemptLife);
  co_return reply;
}

Task<Result<Reply>> SessionApi::finish(const HttpRequest& request, std::string peer) {
  const auto cookies = cookies_named(request.header("cookie"), attempt_cookie());
  const std::string attempt(cookies.size() == 1 ? cookies.front() : "");
  CO_ASSIGN_OR_RETURN(const node::ProviderUser person, co_await oidc_.finish(request, attempt, std::move(peer)));
  CO_ASSIGN_OR_RETURN(const net::AccessKey key, co_await accounts_.sign_in(person));
  const Duration life = options_.oidc.session_life;
  Reply reply = json_reply("{}");
  set_cookie(reply, request, options_.cookie, authenticator_.open_session(key, life), life);
  set_cookie(reply, request, attempt_cookie(), "", Duration(0));
  count("accepted");
  co_return reply;
}

void SessionApi::count(const char* result) {
  options_.metrics
      ->counter("vortex_oidc_sign_ins_total", "Sign-ins by OpenID Connect, by result: accepted, refused or failed",
                {{"result", result}})
      .add();
}

Task<Reply> SessionApi::provider(const HttpRequest& request, std::string peer) {
  const nlohmann::json fields = {{"issuer", options_.oidc.issuer}};
  if (request.method == "GET") co_return json_reply(json_text(fields));
  if (options_.oidc.issuer.empty()) co_return error_reply(Error(Code::not_found, "this node has no identity provider"));
  if (const Status own = check_from_console(request); !own.ok()) co_return error_reply(own.error());
  Result<Reply> reply = Error(Code::invalid_argument, "this page needs GET, POST or PUT");
  if (request.method == "POST") reply = co_await begin(request);
  if (request.method == "PUT") reply = co_await finish(request, peer);
  if (reply.ok()) co_return std::move(*reply);
  count(http_status(reply.error().code()) < 500 ? "refused" : "failed");
  // Any client can cause this line.
  if (env_.now() >= logs_from_) {
    logs_from_ = env_.now() + seconds(1);
    env_.log().warn("http", "a sign-in by OpenID Connect has failed", Field("client", peer),
                    Field("error", reply.error()));
  }
  co_return error_reply(reply.error());
}

}  // namespace vnetfs::console
