#include "tools/console/web_client.h"

#include <array>
#include <nlohmann/json.hpp>

#include "base/deadline.h"
#include "tools/console/id_token.h"
#include "tools/console/web_url.h"
#include "tools/s3_client/response.h"

namespace vnetfs::console {

namespace {

constexpr Duration kProviderTimeout = seconds(10);
constexpr std::size_t kProviderResponseMax = 256 * kKiB, kErrorCodeMax = 40;

std::string request_text(const WebUrl& url, const WebRequest& request) {
  std::string text = (request.form.empty() ? "GET " : "POST ") + url.target + " HTTP/1.1\r\nHost: " + url.authority +
                     "\r\nAccept: application/json\r\nUser-Agent: VortexNetFS\r\nConnection: close\r\n";
  if (!request.authorization.empty()) text += "Authorization: " + request.authorization + "\r\n";
  if (!request.form.empty())
    text +=
        "Content-Type: application/x-www-form-urlencoded\r\nContent-Length: " + std::to_string(request.form.size()) +
        "\r\n";
  return text + "\r\n" + request.form;
}

Task<Result<s3_client::Response>> read_response(Connection& connection) {
  s3_client::ResponseParser parser(false);
  ByteVector buffer(16 * kKiB);
  while (!parser.ended()) {
    const Result<std::size_t> got = co_await connection.read_some(buffer);
    if (got.is(Code::end_of_stream)) parser.close();
    if (parser.ended()) break;
    if (!got.ok()) co_return got.error();
    for (ByteView rest = ByteView(buffer).first(*got); !rest.empty() && !parser.ended();) {
      CO_ASSIGN_OR_RETURN(const ByteView data, parser.parse(rest));
      if (parser.response().text.append(as_text(data)).size() > kProviderResponseMax)
        co_return Error(Code::too_large, "the response has more than 256 KiB");
    }
  }
  co_return std::move(parser.response());
}

Task<Result<s3_client::Response>> send_request(Env& env, const gateway::TlsCertificate& trusted,
                                               const WebRequest& request) {
  CO_ASSIGN_OR_RETURN(const WebUrl url, WebUrl::parse(request.url));
  if (request.authorization.find_first_of("\r\n") != std::string::npos)
    co_return Error(Code::bad_message, "the access token is malformed");
  CO_ASSIGN_OR_RETURN(std::unique_ptr<Connection> connection, co_await env.network().connect(url.server));
  if (url.encrypted) {
    auto stream = std::make_unique<gateway::HttpsStream>(env.loop(), trusted, std::move(connection));
    CO_RETURN_IF_ERROR(co_await stream->connect(url.server.host));
    connection = std::move(stream);
  }
  const std::string text = request_text(url, request);
  const std::array<ByteView, 1> pieces = {as_bytes(text)};
  CO_RETURN_IF_ERROR(co_await connection->write(pieces));
  co_return co_await read_response(*connection);
}

}  // namespace

std::string oauth_error_code(std::string_view text) {
  return std::string(text.substr(0, std::min(kErrorCodeMax, text.find_first_not_of("abcdefghijklmnopqrstuvwxyz_"))));
}

Task<Result<nlohmann::json>> fetch_json(Env& env, const gateway::TlsCertificate& trusted, WebRequest request) {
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
