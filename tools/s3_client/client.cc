#include "tools/s3_client/client.h"

#include <algorithm>
#include <array>

#include "base/deadline.h"
#include "base/units.h"
#include "node/gateway/http/dates.h"
#include "node/gateway/http/uri.h"

namespace vnetfs::s3_client {

namespace {

constexpr std::size_t kClientBufferSize = 256 * kKiB;
constexpr std::size_t kResponseTextMax = 16 * kMiB;

Error refusal_of(const Response& response) {
  Code code = Code::failed;
  if (response.status == 401 || response.status == 403) code = Code::permission_denied;
  if (response.status == 404) code = Code::not_found;
  if (response.status == 501) code = Code::unsupported;
  if (response.status == 503) code = Code::busy;
  std::string text = "status " + std::to_string(response.status);
  for (const char* name : {"Code", "Message"})
    if (const std::string part = xml_text(response.text, name); !part.empty()) text += ": " + part.substr(0, 200);
  std::replace_if(
      text.begin(), text.end(), [](unsigned char c) { return c < ' '; }, ' ');
  return Error(code, text);
}

}  // namespace

Result<Address> parse_endpoint(std::string_view url) {
  const Error invalid(Code::invalid_argument, "invalid endpoint '" + std::string(url) +
                                                  "': expected http://HOST:PORT (HTTPS is not supported)");
  constexpr std::string_view kScheme = "http://";
  if (!url.starts_with(kScheme)) return invalid;
  url.remove_prefix(kScheme.size());
  if (url.ends_with('/')) url.remove_suffix(1);
  const bool has_port = url.find(':') != std::string_view::npos && !url.ends_with(']');
  Result<Address> address = Address::parse(std::string(url) + (has_port ? "" : ":80"));
  if (!address.ok()) return invalid;
  return address;
}

void Request::set_body(std::string text) {
  length = text.size();
  source = [body = std::move(text)](MutableBytes into, std::uint64_t offset) {
    std::copy_n(body.data() + offset, into.size(), into.data());
  };
}

Client::Client(Env& env, Address server, Credentials credentials, Duration timeout)
    : env_(env),
      server_(std::move(server)),
      credentials_(std::move(credentials)),
      timeout_(timeout),
      buffer_(Buffer::allocate(kClientBufferSize)),
      signature_{.headers = {"host", "x-amz-content-sha256", "x-amz-date"}, .payload = "UNSIGNED-PAYLOAD"} {}

std::string Client::signed_header(const Request& request) {
  const Duration now = env_.clock().wall_now().time_since_epoch();
  if (std::exchange(signed_s_, now / seconds(1)) != now / seconds(1)) {
    signature_.time = gateway::basic_date(now.count());
    const std::string scope = signature_.time.substr(0, 8) + "/" + credentials_.region + "/s3/aws4_request";
    if (std::exchange(signature_.scope, scope) != scope) key_ = gateway::signing_key(credentials_.secret, scope);
  }
  const gateway::HttpRequest http{.method = request.method,
                                  .headers = {{"host", server_.to_string()},
                                              {"x-amz-content-sha256", signature_.payload},
                                              {"x-amz-date", signature_.time}},
                                  .path = request.path,
                                  .query = request.query};
  std::string text = http.method + " " + gateway::uri_encode(http.path, gateway::Slashes::keep);
  for (const gateway::HttpField& field : http.query)
    text += (&field == &http.query.front() ? "?" : "&") + field.name + "=" +
            gateway::uri_encode(field.value, gateway::Slashes::encode);
  text += " HTTP/1.1\r\n";
  for (const gateway::HttpField& field : http.headers)
    text.append(field.name).append(": ").append(field.value) += "\r\n";
  if (http.method == "PUT" || http.method == "POST")
    text += "content-length: " + std::to_string(request.length) + "\r\n";
  return std::move(text) + "authorization: AWS4-HMAC-SHA256 Credential=" + credentials_.key + "/" + signature_.scope +
         ", SignedHeaders=host;x-amz-content-sha256;x-amz-date, Signature=" + gateway::sign(http, signature_, key_) +
         "\r\n\r\n";
}

void Client::watch() {
  timer_ = kNoTimer;
  if (!deadline_) return;
  timed_out_ = env_.now() >= *deadline_;
  if (timed_out_) return connection_->close();
  timer_ = env_.clock().call_at(*deadline_, [this] { watch(); });
}

Task<Status> Client::write(const Request& request) {
  std::string header = signed_header(request);
  for (std::uint64_t offset = 0; !header.empty() || offset < request.length; header.clear()) {
    const MutableBytes piece =
        buffer_.writable().first(std::min<std::uint64_t>(buffer_.size(), request.length - offset));
    if (!piece.empty()) request.source(piece, offset);
    const std::array<ByteView, 2> pieces = {as_bytes(header), piece};
    CO_RETURN_IF_ERROR(co_await connection_->write(pieces));
    deadline_ = env_.now() + timeout_;
    offset += piece.size();
  }
  co_return Status();
}

Task<Result<Response>> Client::read(const Request& request) {
  ResponseParser parser(request.method == "HEAD");
  Response& response = parser.response();
  ByteView rest;
  for (std::uint64_t offset = 0; !parser.ended();) {
    if (rest.empty()) {
      const Result<std::size_t> got = co_await connection_->read_some(buffer_.writable());
      if (got.is(Code::end_of_stream)) parser.close();
      if (parser.ended()) break;
      if (got.is(Code::end_of_stream)) co_return Error(Code::closed, "the server has closed the connection too early");
      if (!got.ok()) co_return got.error();
      rest = buffer_.view().first(*got);
      deadline_ = env_.now() + timeout_;
      answered_ = true;
    }
    CO_ASSIGN_OR_RETURN(const ByteView data, parser.parse(rest));
    if (data.empty()) continue;
    if (request.sink && response.status < 300) {
      CO_RETURN_IF_ERROR(request.sink(data, offset));
    } else if (response.text.append(as_text(data)).size() > kResponseTextMax) {
      co_return Error(Code::too_large, "the response has more than " + format_size(kResponseTextMax));
    }
    offset += data.size();
  }
  if (!rest.empty()) response.keep_alive = false;
  co_return std::move(response);
}

Task<Result<Response>> Client::exchange(const Request& request) {
  timed_out_ = answered_ = false;
  if (!connection_) {
    CO_ASSIGN_OR_RETURN(connection_, co_await with_timeout(env_, timeout_, env_.network().connect(server_)));
  }
  deadline_ = env_.now() + timeout_;
  if (timer_ == kNoTimer) watch();
  // A server that refuses a request may close the connection without reading the body. Its response says why.
  const Status written = co_await write(request);
  Result<Response> response = co_await read(request);
  deadline_.reset();
  if (timed_out_ || !written.ok() || !response.ok() || !response->keep_alive) connection_.reset();
  if (timed_out_) co_return Error(Code::timed_out, "the server has not responded for " + format_duration(timeout_));
  if (!written.ok() && response.ok() && response->status < 300) co_return written.error();
  co_return response;
}

Task<Result<Response>> Client::send(const Request& request) {
  const bool reused = connection_ != nullptr;
  Result<Response> response = co_await exchange(request);
  // A server may close an idle connection at any time.
  if (reused && !answered_ && response.is(Code::closed)) response = co_await exchange(request);
  if (response.ok() && response->status < 300) co_return response;
  Error error = response.ok() ? refusal_of(*response) : response.error();
  co_return std::move(error).with_context(request.method + " http://" + server_.to_string() + request.path);
}

}  // namespace vnetfs::s3_client
