#include "node/gateway/http/authentication.h"

#include "node/gateway/http/shared_names.h"
#include "node/model/access/access_key.h"
#include "node/model/access/key_use.h"
#include "node/model/access/policy_limits.h"

namespace vnetfs::gateway {

namespace {

struct Credentials {
  std::string id;
  std::string password;               // the secret for S3, or the password of a user
  std::optional<net::Secret> secret;  // or that of the access key itself
};

std::optional<Credentials> credentials_in(const HttpRequest& request) {
  constexpr std::string_view kBasic = "Basic ", kBearer = "Bearer ";
  const std::string_view header = request.header("authorization");
  Credentials credentials;
  if (header.starts_with(kBearer)) {
    credentials.password = std::string(header.substr(kBearer.size()));
  } else if (header.starts_with(kBasic)) {
    const auto decoded = from_base64(header.substr(kBasic.size()));
    if (!decoded) return std::nullopt;
    std::string_view text = as_text(*decoded);
    credentials.id = take_until(text, ':');
    credentials.password = text;
  }
  if (auto key = node::AccessKeyText::parse(credentials.password); key.ok()) {
    credentials.id = key->id();
    credentials.secret = key->secret;
  }
  if (credentials.id.empty()) return std::nullopt;
  return credentials;
}

}  // namespace

Task<Result<Authenticated>> authenticate_request(KeyClients& keys, HttpConnection& http) {
  const auto credentials = credentials_in(http.request());
  if (!credentials) co_return Code::permission_denied;
  const std::string& peer = http.client_address();
  auto lookup = credentials->secret
                    ? keys.find(credentials->id, peer)
                    : keys.log_in(credentials->id, credentials->password, peer, KeyClients::DerivedSecrets::accept);
  auto key = co_await std::move(lookup);
  if (key.is(Code::not_found) || key.is(Code::unauthenticated)) co_return Code::permission_denied;
  if (!key.ok()) co_return key.error();
  if (key->expired || (credentials->secret && !(*credentials->secret == key->secret)))
    co_return Code::permission_denied;
  Authenticated caller{key->password ? node::AccessKeyText::id_of(key->secret) : credentials->id, std::move(*key)};
  co_return caller;
}

// A key gets a second client only if it needs one.
Task<Result<std::shared_ptr<KeyClient>>> client_over(KeyClients& keys, const HttpConnection& http, std::string id,
                                                     const net::AccessKey& key) {
  const auto* rights = dynamic_cast<const node::Rights*>(key.rights.get());
  const node::PolicyLimits* limits = rights ? rights->policy_limits() : nullptr;
  if (http.uses_tls() || !limits || !limits->depend_on_tls()) return keys.client(std::move(id), key.secret);
  return keys.client(node::credential_for(rights->identity().key, node::KeyUse::without_tls), key.secret,
                     rights->identity().tenant);
}

Task<Result<std::shared_ptr<KeyClient>>> admit_request(KeyClients& keys, HttpConnection& http,
                                                       const Authenticated& caller) {
  http.set_authenticated(net::share_of(caller.key.rights.get(), caller.id), is_administrator(caller.key));
  http.set_user(caller.id);
  return client_over(keys, http, caller.id, caller.key);
}

}  // namespace vnetfs::gateway
