#include "tools/console/authenticator.h"

#include "net/http/digest.h"
#include "net/http/uri.h"
#include "node/model/access/access_records.h"
#include "tools/console/cookie.h"

namespace vnetfs::console {

namespace {

constexpr std::string_view kBearer = "Bearer ";
// The scheme is not Basic, which browsers remember and add to the requests of other pages.
constexpr std::string_view kLoginScheme = "Login ";
// Browsers let other pages send a header of their choice only if the server permits it, which the console never does.
constexpr const char* kConsoleHeader = "x-vortex-console";
constexpr std::size_t kCookiesTriedMax = 4;
constexpr Duration kLookupPause = milliseconds(100);

Error unknown_key() { return Error(Code::unauthenticated, "this access key is not valid in this cluster"); }
Error no_session() { return Error(Code::unauthenticated, "sign in, or send an access key as Bearer credentials"); }
// A site at another port or subdomain can add the cookie of its own session, to receive what the viewer uploads.
Error several_sessions() {
  return Error(Code::permission_denied, "the browser has sent several sessions; delete its cookies for this domain");
}

std::uint64_t wall_ms(WallTime time) { return static_cast<std::uint64_t>(time.time_since_epoch() / milliseconds(1)); }

}  // namespace

// SameSite cookies are not enough: other ports and subdomains of the host count as the same site.
Status check_from_console(const http::HttpRequest& request) {
  const std::string_view site = request.header("sec-fetch-site");
  const bool own_site = site.empty() || site == "same-origin" || site == "none";
  const bool reads = request.method == "GET" || request.method == "HEAD";
  if (own_site && (reads || !request.header(kConsoleHeader).empty())) return Status();
  return Error(Code::permission_denied, "the request does not come from the page of the console");
}

Authenticator::Authenticator(Env& env, gateway::KeyClients& keys, std::string cookie)
    : env_(env), keys_(keys), cookie_(std::move(cookie)), confirming_(env.loop(), 1) {}

Task<Result<Viewer>> Authenticator::authenticate(const http::HttpRequest& request, std::string peer) {
  const std::string_view credentials = request.header("authorization");
  if (credentials.starts_with(kLoginScheme))
    co_return co_await check_login(credentials.substr(kLoginScheme.size()), std::move(peer));
  if (credentials.starts_with(kBearer)) {
    auto text = node::AccessKeyText::parse(credentials.substr(kBearer.size()));
    if (!text.ok()) co_return Error(Code::unauthenticated, std::string(text.error().message()));
    auto key = co_await keys_.find(text->id(), std::move(peer));
    if (key.ok() && !(key->secret == text->secret)) co_return unknown_key();
    co_return viewer_with(std::move(key), std::nullopt);
  }
  const std::vector<std::string_view> cookies = cookies_named(request.header("cookie"), cookie_);
  if (cookies.size() > kCookiesTriedMax) co_return several_sessions();
  Result<Viewer> found = no_session();
  for (const std::string_view cookie : cookies) {
    CO_RETURN_IF_ERROR(check_from_console(request));
    auto viewer = co_await check_cookie(cookie, peer);
    if (viewer.is(Code::unauthenticated)) continue;
    if (!viewer.ok()) co_return viewer;
    if (found.ok()) co_return several_sessions();
    found = std::move(viewer);
  }
  co_return found;
}

// A derived S3 secret is no password: it must not give more than access to files.
Task<Result<Viewer>> Authenticator::check_login(std::string_view credentials, std::string peer) {
  const ByteVector decoded = from_base64(credentials).value_or(ByteVector());
  std::string_view password = as_text(decoded);
  const std::string name(http::take_until(password, ':'));
  CO_ASSIGN_OR_RETURN(const net::AccessKey key, co_await keys_.log_in(name, std::string(password), peer,
                                                                      gateway::KeyClients::DerivedSecrets::refuse));
  // The password may just have been changed.
  auto present = co_await keys_.look_up(node::AccessKeyText::id_of(key.secret));
  co_return viewer_with(std::move(present), std::nullopt);
}

Task<Result<Viewer>> Authenticator::check_cookie(std::string_view text, std::string peer) {
  const std::optional<SessionToken> session = SessionToken::parse(text);
  if (!session || !node::is_credential_id(session->key)) co_return no_session();
  auto key = co_await keys_.find(session->key, std::move(peer));
  if (key.ok() && !equal_constant_time(as_bytes(text), as_bytes(session->sign(key->secret)))) co_return no_session();
  // The session may just have been ended at another node. Without a majority, asking again would only take time.
  if (key.ok() && !key->unconfirmed) key = co_await keys_.look_up(session->key);
  CO_ASSIGN_OR_RETURN(Viewer viewer, viewer_with(std::move(key), session));
  // With a majority, it can be ended at other nodes.
  if (!viewer.key.unconfirmed) end_local_session(viewer);
  const std::string* opened_with = local_.find(session->id);
  viewer.local = opened_with != nullptr && *opened_with == session->key;
  co_return viewer;
}

Result<Viewer> Authenticator::viewer_with(Result<net::AccessKey> key, std::optional<SessionToken> session) const {
  if (!key.ok()) return key.is(Code::not_found) ? unknown_key() : key.error();
  auto rights = std::dynamic_pointer_cast<const node::Rights>(key->rights);
  if (key->expired || !rights) return unknown_key();
  if (session && (session->expires_ms <= wall_ms(env_.clock().wall_now()) ||
                  rights->identity().sign_outs.has_ended(session->id, session->sign_outs)))
    return no_session();
  return Viewer{node::AccessKeyText::id_of(key->secret), std::move(*key), std::move(rights), std::move(session)};
}

Task<Result<Viewer>> Authenticator::make_certain(Viewer viewer, Duration timeout) {
  for (const Instant deadline = env_.now() + timeout; viewer.session && viewer.key.unconfirmed;) {
    if (env_.now() >= deadline)
      co_return Error(Code::busy,
                      "cannot verify the session: the access keys cannot be read now; try again, or reload the page "
                      "and sign in with a password or key");
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kLookupPause));
    auto key = co_await keys_.look_up(viewer.key_id);
    CO_ASSIGN_OR_RETURN(viewer, viewer_with(std::move(key), viewer.session));
  }
  co_return viewer;
}

Task<Status> Authenticator::confirm(const Viewer& viewer, std::string peer) {
  CO_ASSIGN_OR_RETURN(Permit permit, co_await confirming_.acquire(1));
  auto key = co_await keys_.find(viewer.key_id, std::move(peer));
  CO_ASSIGN_OR_RETURN(const Viewer now, viewer_with(std::move(key), viewer.session));
  if (now.reads_everything() != viewer.reads_everything()) co_return no_session();
  co_return Status();
}

std::string Authenticator::open_session(const net::AccessKey& key, Duration life) {
  const SessionToken token{.key = node::AccessKeyText::id_of(key.secret),
                           .id = env_.random().next(),
                           .sign_outs = dynamic_cast<const node::Rights&>(*key.rights).identity().sign_outs.count,
                           .expires_ms = wall_ms(env_.clock().wall_now() + life)};
  if (key.unconfirmed) local_.put(token.id, token.key);
  return token.sign(key.secret);
}

}  // namespace vnetfs::console
