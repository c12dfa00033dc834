#include "net/s3/client.h"

#include <algorithm>

#include "base/hash.h"
#include "net/http/dates.h"
#include "net/http/uri.h"
#include "net/s3/listing.h"

namespace vnetfs::s3_client {

namespace {

constexpr Duration kFirstRetryPause = milliseconds(100), kRetryPauseMax = seconds(5);
constexpr std::uint64_t kRetryAfterSecondsMax = 60;
constexpr std::size_t kServerMessageMax = 200;

Code code_of_refusal(unsigned status, std::string_view name) {
  if (name == "NoSuchBucket") return Code::bad_config;
  if (status == 401 || status == 403) return Code::permission_denied;
  if (status == 404) return Code::not_found;
  if (status == 405 || status == 501) return Code::unsupported;
  if (status == 412) return Code::precondition_failed;
  if (status == 416) return Code::damaged;
  if (status == 507) return Code::no_space;
  if (status == 408 || status == 429 || status >= 500 || name == "RequestTimeout") return Code::busy;
  return Code::failed;
}

Error refusal_of(const Response& response) {
  std::string text = "status " + std::to_string(response.status);
  for (const char* name : {"Code", "Message"})
    if (const std::string part = xml_text(response.text, name); !part.empty())
      text += ": " + part.substr(0, kServerMessageMax);
  std::replace_if(text.begin(), text.end(), [](unsigned char c) { return c < ' '; }, ' ');
  const std::uint64_t wait_s = http::parse_number(response.header("retry-after")).value_or(0);
  return Error(code_of_refusal(response.status, xml_text(response.text, "Code")), text)
      .with_retry_after(static_cast<std::uint32_t>(1000 * std::min(wait_s, kRetryAfterSecondsMax)));
}

Id digest_of_body(const Request& request) {
  Sha256 digest;
  Buffer piece = Buffer::allocate(std::min<std::uint64_t>(request.length, 64 * kKiB));
  for (std::uint64_t offset = 0; offset < request.length; offset += piece.size()) {
    const MutableBytes next = piece.writable().first(std::min<std::uint64_t>(piece.size(), request.length - offset));
    request.source(next, offset);
    digest.update(next);
  }
  return digest.finish();
}

}  // namespace

Result<http::Url> parse_endpoint(std::string_view url) {
  Result<http::Url> endpoint = http::Url::parse(url);
  if (endpoint.ok() && endpoint->target == "/") return endpoint;
  return Error(Code::invalid_argument, "invalid endpoint: expected http://HOST[:PORT] or https://HOST[:PORT]");
}

Client::Client(Env& env, http::Url endpoint, Credentials credentials, ClientOptions options)
    : env_(env),
      credentials_(std::move(credentials)),
      retry_for_(options.retry_for),
      signs_bodies_(options.signs_bodies),
      http_(env, std::move(endpoint), options),
      signature_{.payload = "UNSIGNED-PAYLOAD"} {}

http::Request Client::signed_request(const Request& request) {
  http::Request sent{request, request.method, http::uri_encode(request.path, http::Slashes::keep), request.headers};
  for (const http::HttpField& field : request.query)
    sent.target += (&field == &request.query.front() ? "?" : "&") + field.name + "=" +
                   http::uri_encode(field.value, http::Slashes::encode);
  if (credentials_.key.empty()) return sent;

  const Duration now = env_.clock().wall_now().time_since_epoch();
  if (std::exchange(signed_s_, now / seconds(1)) != now / seconds(1)) {
    signature_.time = http::basic_date(now.count());
    const std::string scope = signature_.time.substr(0, 8) + "/" + credentials_.region + "/s3/aws4_request";
    if (std::exchange(signature_.scope, scope) != scope) key_ = http::signing_key(credentials_.secret, scope);
  }
  http::HttpRequest parts{
      .method = request.method, .headers = std::move(sent.headers), .path = request.path, .query = request.query};
  if (signs_bodies_) signature_.payload = to_hex(digest_of_body(request).bytes);
  parts.headers.push_back({"x-amz-content-sha256", signature_.payload});
  parts.headers.push_back({"x-amz-date", signature_.time});
  if (!credentials_.session_token.empty())
    parts.headers.push_back({"x-amz-security-token", credentials_.session_token});
  parts.headers.push_back({"host", http_.server().authority});
  signature_.headers.clear();
  for (const http::HttpField& field : parts.headers) signature_.headers.push_back(field.name);
  std::sort(signature_.headers.begin(), signature_.headers.end());
  std::string proof = "AWS4-HMAC-SHA256 Credential=" + credentials_.key + "/" + signature_.scope + ", SignedHeaders=";
  for (const std::string& name : signature_.headers) proof.append(name).push_back(';');
  proof.back() = ',';
  proof += " Signature=" + http::sign(parts, signature_, key_);
  sent.headers = std::move(parts.headers);
  sent.headers.back() = {"authorization", std::move(proof)};
  return sent;
}

Task<Result<http::Exchange>> Client::attempt(const Request& request, bool with_body) {
  const http::Request sent = signed_request(request);
  CO_ASSIGN_OR_RETURN(http::Exchange exchange, co_await http_.open(sent));
  const bool refused = exchange.response().status >= 300;
  if (with_body || refused) CO_RETURN_IF_ERROR(co_await exchange.read_all(request));
  if (refused) co_return refusal_of(exchange.response());
  co_return std::move(exchange);
}

Task<Result<http::Exchange>> Client::with_retries(const Request& request, bool with_body) {
  const Instant begun = env_.now();
  std::optional<Backoff> backoff;
  Instant deadline = begun + retry_for_;
  while (true) {
    if (env_.now() < paused_until_) CO_RETURN_IF_ERROR(co_await sleep_until(env_, std::min(paused_until_, deadline)));
    Result<http::Exchange> exchange = co_await attempt(request, with_body);
    if (exchange.ok()) co_return std::move(exchange);
    if (!backoff) {
      // A transfer that breaks after a long time is repeated, too.
      if (request.method == "GET" || request.length > 0) deadline = std::max(begun, last_progress()) + retry_for_;
      backoff.emplace(env_, deadline, kFirstRetryPause, kRetryPauseMax);
    }
    Error error = exchange.error();
    paused_until_ = std::max(paused_until_, env_.now() + milliseconds(error.retry_after_ms()));
    if (!code_info(error.code()).retry_may_help || paused_until_ >= deadline)
      co_return std::move(error).with_context(request.method + " " + http_.server().origin() + request.path);
    CO_RETURN_IF_ERROR(co_await backoff->pause());
  }
}

Task<Result<http::Exchange>> Client::open(const Request& request) { return with_retries(request, false); }

Task<Result<Response>> Client::send(const Request& request) {
  CO_ASSIGN_OR_RETURN(http::Exchange exchange, co_await with_retries(request, true));
  co_return std::move(exchange.response());
}

}  // namespace vnetfs::s3_client
