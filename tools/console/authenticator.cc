#include "tools/console/authenticator.h"

#include <algorithm>
#include <map>
#include <span>

#include "base/hash.h"
#include "node/gateway/http/digest.h"
#include "node/gateway/http/uri.h"
#include "tools/console/cookie.h"

namespace vnetfs::console {

namespace {

constexpr std::string_view kBearer = "Bearer ";
// Not Basic, which browsers remember and add to the requests of other pages.
constexpr std::string_view kLoginScheme = "Login ";

Error unknown_key() { return Error(Code::unauthenticated, "this access key is not valid in this cluster"); }
Error no_session() { return Error(Code::unauthenticated, "sign in, or send an access key as Bearer credentials"); }

// SameSite cookies are not enough: other ports and subdomains of the host count as the same site.
bool is_from_console(const gateway::HttpRequest& request) {
  const std::string_view site = request.header("sec-fetch-site");
  if (!site.empty() && site != "same-origin" && site != "none") return false;
  return request.method == "GET" || request.method == "HEAD" || !request.header(kConsoleHeader).empty();
}

SessionSlot& slot_to_reuse(std::span<SessionSlot> slots, Instant now) {
  std::map<std::string_view, std::size_t> counts;
  for (SessionSlot& slot : slots) {
    if (slot.key.front() == 0 || slot.expires <= now) return slot;
    ++counts[slot.key.data()];
  }
  auto goes_before = [&counts](const SessionSlot& a, const SessionSlot& b) {
    const std::size_t of_a = counts[a.key.data()], of_b = counts[b.key.data()];
    return of_a != of_b ? of_a > of_b : a.opened < b.opened;
  };
  return *std::ranges::min_element(slots, goes_before);
}

}  // namespace

std::string Sessions::open(std::string key, Duration life) {
  Id secret;
  env_.random().fill(secret.bytes);
  std::string token = secret.hex();
  SessionSlot session{sha256(as_bytes(token)), {}, env_.now(), env_.now() + life};
  CHECK(key.size() < session.key.size());
  std::ranges::copy(key, session.key.begin());
  const auto slots = table_->lock();
  slot_to_reuse(*slots, session.opened) = session;
  return token;
}

std::string Sessions::key_of(std::string_view token) const {
  const Id hash = sha256(as_bytes(token));
  const auto slots = table_->lock();
  const auto found = std::ranges::find(*slots, hash, &SessionSlot::token_hash);
  return found != slots->end() && env_.now() < found->expires ? found->key.data() : "";
}

void Sessions::close(std::string_view token) {
  const Id hash = sha256(as_bytes(token));
  const auto slots = table_->lock();
  std::ranges::replace(*slots, hash, SessionSlot(), &SessionSlot::token_hash);
}

void Sessions::close_all_of(const std::string& key) {
  const auto slots = table_->lock();
  std::ranges::replace_if(
      *slots, [&key](const SessionSlot& slot) { return slot.key.data() == key; }, SessionSlot());
}

Authenticator::Authenticator(Env& env, gateway::KeyClients& keys, std::string cookie, bool encrypted,
                             std::shared_ptr<SessionTable> sessions)
    : keys_(keys),
      cookie_(std::move(cookie)),
      encrypted_(encrypted),
      sessions_(env, std::move(sessions)),
      confirming_(env.loop(), 1) {}

Task<Result<Viewer>> Authenticator::authenticate(const gateway::HttpRequest& request, std::string peer) {
  Viewer viewer;
  const std::string_view credentials = request.header("authorization");
  if (credentials.starts_with(kLoginScheme))
    co_return co_await check_login(credentials.substr(kLoginScheme.size()), std::move(peer));
  if (credentials.starts_with(kBearer)) {
    auto text = node::AccessKeyText::parse(credentials.substr(kBearer.size()));
    if (!text.ok()) co_return Error(Code::unauthenticated, std::string(text.error().message()));
    viewer.key_id = text->id();
    auto found = co_await look_up(std::move(viewer), std::move(peer));
    if (found.ok() && !(found->key.secret == text->secret)) co_return unknown_key();
    co_return found;
  }
  for (std::string_view token : cookies_named(request.header("cookie"), cookie_)) {
    viewer.token = token;
    viewer.key_id = sessions_.key_of(token);
    if (!viewer.key_id.empty()) break;
  }
  if (viewer.key_id.empty()) co_return no_session();
  if (!is_from_console(request))
    co_return Error(Code::permission_denied, "the request does not come from the page of the console");
  co_return co_await look_up(std::move(viewer), std::move(peer));
}

// A derived S3 secret is no password: it must not give more than access to files.
Task<Result<Viewer>> Authenticator::check_login(std::string_view credentials, std::string peer) {
  const ByteVector decoded = gateway::from_base64(credentials).value_or(ByteVector());
  std::string_view password = as_text(decoded);
  const std::string name(gateway::take_until(password, ':'));
  CO_ASSIGN_OR_RETURN(const net::AccessKey key, co_await keys_.log_in(name, std::string(password), peer,
                                                                      gateway::KeyClients::DerivedSecrets::refuse));
  Viewer viewer{.key_id = node::AccessKeyText::id_of(key.secret)};
  co_return co_await look_up(std::move(viewer), std::move(peer));
}

Task<Result<Viewer>> Authenticator::look_up(Viewer viewer, std::string peer) {
  auto key = co_await keys_.find(viewer.key_id, std::move(peer));
  if (!key.ok() && !key.is(Code::not_found)) co_return key.error();
  if (key.ok() && !key->expired) viewer.rights = std::dynamic_pointer_cast<const node::Rights>(key->rights);
  if (!viewer.rights) {
    sessions_.close_all_of(viewer.key_id);
    co_return unknown_key();
  }
  viewer.key = std::move(*key);
  co_return viewer;
}

Task<Status> Authenticator::confirm(const Viewer& viewer, std::string peer) {
  CO_ASSIGN_OR_RETURN(Permit permit, co_await confirming_.acquire(1));
  if (!viewer.token.empty() && sessions_.key_of(viewer.token).empty()) co_return no_session();
  Viewer again{.key_id = viewer.key_id};
  CO_RETURN_IF_ERROR(co_await look_up(std::move(again), std::move(peer)));
  co_return Status();
}

std::string Authenticator::sign_in(const gateway::HttpRequest& request, const Viewer& viewer, Duration life) {
  return cookie_text(request, sessions_.open(viewer.key_id, life), life);
}

std::string Authenticator::sign_out(const gateway::HttpRequest& request, const Viewer& viewer) {
  sessions_.close(viewer.token);
  return cookie_text(request, std::string(), Duration(0));
}

std::string Authenticator::cookie_text(const gateway::HttpRequest& request, const std::string& token,
                                       Duration life) const {
  // A proxy may have decrypted the request.
  const bool secure = encrypted_ || request.header("origin").starts_with("https:");
  return cookie_ + "=" + token + "; Path=/_/api/; Max-Age=" + std::to_string(life / seconds(1)) +
         "; HttpOnly; SameSite=Strict" + (secure ? "; Secure" : "");
}

}  // namespace vnetfs::console
