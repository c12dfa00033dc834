#include "tools/console/web_client.h"

#include <nlohmann/json.hpp>

#include "base/deadline.h"
#include "net/http/client.h"
#include "tools/console/id_token.h"

namespace vnetfs::console {

namespace {

constexpr Duration kProviderTimeout = seconds(10);
constexpr std::size_t kProviderResponseMax = 256 * kKiB, kErrorCodeMax = 40;

Task<Result<http::Response>> send_request(Env& env, TrustedCertificates trusted, const WebRequest& request) {
  CO_ASSIGN_OR_RETURN(const http::Url url, http::Url::parse_secure(request.url));
  http::Request sent{{.text_max = kProviderResponseMax}, request.form.empty() ? "GET" : "POST", url.target};
  sent.headers.push_back({"Accept", "application/json"});
  if (!request.authorization.empty()) sent.headers.push_back({"Authorization", request.authorization});
  if (!request.form.empty()) sent.headers.push_back({"Content-Type", "application/x-www-form-urlencoded"});
  sent.set_body(request.form);
  http::Client client(env, url, {kProviderTimeout, std::move(trusted)});
  co_return co_await client.send(sent);
}

}  // namespace

std::string oauth_error_code(std::string_view text) {
  return std::string(text.substr(0, std::min(kErrorCodeMax, text.find_first_not_of("abcdefghijklmnopqrstuvwxyz_"))));
}

Task<Result<nlohmann::json>> fetch_json(Env& env, TrustedCertificates trusted, WebRequest request) {
  const auto response = co_await with_timeout(env, kProviderTimeout, send_request(env, trusted, request));
  if (response.is(Code::cancelled)) co_return response.error();
  const std::string failed = "cannot use the identity provider at " + request.url + ": ";
  if (!response.ok()) co_return Error(Code::unreachable, failed + std::string(response.error().message()));
  nlohmann::json object = parse_object(response->text);
  if (response->status == 200 && object.is_object()) co_return object;
  const std::string code = oauth_error_code(text_in(object, "error"));
  if (code == "invalid_client" || code == "unauthorized_client") co_return Error(Code::unreachable, failed + code);
  if (!code.empty() && response->status < 500)
    co_return Error(Code::unauthenticated, "the identity provider has refused the sign-in: " + code);
  co_return Error(Code::unreachable, failed + "unexpected response with status " + std::to_string(response->status));
}

}  // namespace vnetfs::console
