#include "node/gateway/http/http_parser.h"

#include <algorithm>
#include <string>

#include "net/http/beast.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

namespace {

// "0\r\n\r\n", with which a body in chunks ends at the earliest. The parser cannot take it in smaller pieces.
constexpr std::size_t kBodyEnd = 5;

namespace beast_http = boost::beast::http;
using BeastError = boost::beast::error_code;
using BeastText = boost::beast::string_view;

std::string text_of(BeastText text) { return std::string(text.data(), text.size()); }

Error bad_request(const std::string& what) { return Error(Code::bad_message, "malformed HTTP request: " + what); }

}  // namespace

class HttpParser::Parser final : public beast_http::basic_parser<true> {
 public:
  Parser() {
    header_limit(kHttpHeaderMax);
    body_limit(UINT64_MAX);
  }
  HttpRequest request;
  int version = 0;  // 11: HTTP/1.1
  ByteView data;
  std::uint64_t chunk_left = 0;  // bytes

 private:
  void on_request_impl(beast_http::verb, BeastText method, BeastText target, int number, BeastError&) override {
    version = number;
    request.headers.reserve(http::kUsualHeaders);
    request.method = text_of(method);
    request.target = text_of(target);
  }
  void on_response_impl(int, BeastText, int, BeastError&) override {}
  void on_field_impl(beast_http::field, BeastText name, BeastText value, BeastError&) override {
    if (is_header_done()) return;  // a trailer
    request.headers.push_back({lower_case(std::string_view(name.data(), name.size())), text_of(value)});
  }
  void on_header_impl(BeastError&) override {}
  void on_body_init_impl(const boost::optional<std::uint64_t>&, BeastError&) override {}
  std::size_t on_body_impl(BeastText, BeastError&) override { return 0; }
  void on_chunk_header_impl(std::uint64_t size, BeastText, BeastError&) override { chunk_left = size; }
  std::size_t on_chunk_body_impl(std::uint64_t left, BeastText body, BeastError&) override {
    chunk_left = left - body.size();
    data = ByteView(reinterpret_cast<const std::uint8_t*>(body.data()), body.size());
    return body.size();
  }
  void on_finish_impl(BeastError&) override {}
};

HttpParser::HttpParser() : parser_(std::make_unique<Parser>()) {}
HttpParser::~HttpParser() = default;

bool HttpParser::has_header() const { return parser_->is_header_done(); }
bool HttpParser::ended() const { return parser_->is_done(); }

Result<HttpParser::Step> HttpParser::parse(ByteView bytes) {
  Step step;
  if (bytes.empty()) return step;
  parser_->data = ByteView();
  const bool in_header = !has_header();
  if (!in_header && parser_->chunk_left == 0 && bytes.size() < kBodyEnd) return step;
  BeastError error;
  try {
    step.used = parser_->put(boost::asio::const_buffer(bytes.data(), bytes.size()), error);
  } catch (const http::FailedAssertion&) {
    return bad_request("it cannot be parsed");
  }
  step.data = parser_->data;
  if (in_header) header_bytes_ += step.used;
  // The parser limits only what it has not parsed yet.
  if (error == beast_http::error::header_limit || header_bytes_ > kHttpHeaderMax)
    return Error(Code::too_large,
                 "the header of the request has more than " + std::to_string(kHttpHeaderMax) + " bytes");
  if (error && error != beast_http::error::need_more) return bad_request(error.message());
  return step;
}

Result<HttpRequest> HttpParser::take_request() {
  HttpRequest request = std::move(parser_->request);
  // A body whose length a proxy understands differently could hide another request.
  const bool encoded = !request.header("transfer-encoding").empty();
  if (encoded && !parser_->chunked()) return bad_request("unknown transfer encoding");
  if (encoded && parser_->version < 11) return bad_request("transfer encoding in HTTP/1.0");
  if (std::ranges::count(request.headers, "host", &HttpField::name) > 1) return bad_request("several Host headers");
  if (!parser_->chunked()) request.length = parser_->content_length().value_or(0);
  request.keep_alive = parser_->keep_alive();
  request.takes_chunks = parser_->version >= 11;
  std::string_view expected = request.header("expect");
  request.expects_continue = expected == "100-continue" || expected == "100-Continue";
  RETURN_IF_ERROR(parse_target(request));
  return request;
}

}  // namespace vnetfs::gateway
