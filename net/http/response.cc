#include "net/http/response.h"

#include <algorithm>
#include <utility>

#include "net/http/beast.h"

namespace vnetfs::http {

namespace {

Error bad_response(const std::string& what) { return Error(Code::bad_message, "malformed HTTP response: " + what); }

}  // namespace

std::string_view Response::header(std::string_view name) const {
  for (const HttpField& field : headers)
    if (field.name == name) return field.value;
  return {};
}

class ResponseParser::Parser final : public boost::beast::http::basic_parser<false> {
 public:
  explicit Parser(bool answers_head) {
    header_limit(kResponseLinesMax);
    body_limit(UINT64_MAX);
    skip(answers_head);
  }
  bool expects_data() const { return is_header_done() && (!chunked() || chunk_left_ > 0); }
  // Returns the number of bytes that it has consumed.
  Result<std::size_t> consume(ByteView bytes) {
    try {
      Failure failure;
      const std::size_t used = put(boost::asio::const_buffer(bytes.data(), bytes.size()), failure);
      if (failure && failure != boost::beast::http::error::need_more) return bad_response(failure.message());
      return used;
    } catch (const FailedAssertion&) {
      return bad_response("it cannot be parsed");
    }
  }
  Response response;

 private:
  using Failure = boost::beast::error_code;
  using Text = boost::beast::string_view;

  void on_request_impl(boost::beast::http::verb, Text, Text, int, Failure&) override {}
  void on_response_impl(int status, Text, int, Failure& failure) override {
    if (status < 100 || status > 599) failure = boost::beast::http::error::bad_status;
    response.status = static_cast<unsigned>(status);
  }
  void on_field_impl(boost::beast::http::field field, Text name, Text value, Failure& failure) override {
    if (is_header_done()) return;  // a trailer
    if (field == boost::beast::http::field::transfer_encoding && !boost::beast::iequals(value, "chunked"))
      failure = boost::beast::http::error::bad_transfer_encoding;
    response.headers.push_back({lower_case(std::string(name)), std::string(value)});
  }
  void on_header_impl(Failure&) override {
    if (const auto length = content_length()) response.length = *length;
    response.keep_alive = keep_alive();
  }
  void on_body_init_impl(const boost::optional<std::uint64_t>&, Failure&) override {}
  std::size_t on_body_impl(Text data, Failure&) override { return data.size(); }
  void on_chunk_header_impl(std::uint64_t size, Text, Failure&) override { chunk_left_ = size; }
  std::size_t on_chunk_body_impl(std::uint64_t left, Text data, Failure&) override {
    chunk_left_ = left - data.size();
    return data.size();
  }
  void on_finish_impl(Failure&) override {}

  std::uint64_t chunk_left_ = 0;  // bytes
};

ResponseParser::ResponseParser(bool answers_head) : parser_(std::make_unique<Parser>(answers_head)) {}
ResponseParser::ResponseParser(ResponseParser&&) noexcept = default;
ResponseParser::~ResponseParser() = default;

bool ResponseParser::has_header() const { return parser_->is_header_done(); }
bool ResponseParser::ended() const { return parser_->is_done(); }
Response& ResponseParser::response() { return parser_->response; }

// Beast keeps no input. All but data is collected line by line, so that data is never copied.
Result<ByteView> ResponseParser::parse(ByteView& bytes) {
  auto take = [&bytes](std::size_t size) { return std::exchange(bytes, bytes.subspan(size)).first(size); };
  if (parser_->expects_data()) {
    ASSIGN_OR_RETURN(const std::size_t used, parser_->consume(bytes));
    line_bytes_ = 0;
    return take(used);
  }
  const ByteView piece = take(std::min(as_text(bytes).find('\n'), bytes.size() - 1) + 1);
  line_bytes_ += piece.size();
  if (line_bytes_ > kResponseLinesMax) return bad_response("the header is too long");
  if (lines_.append(as_text(piece)).ends_with('\n')) RETURN_IF_ERROR(parse_lines());
  return ByteView();
}

Status ResponseParser::parse_lines() {
  // Simple receivers of webhooks omit the carriage return, or the space behind the status. Beast requires both.
  lines_.resize(lines_.size() - (lines_.ends_with("\r\n") ? 2 : 1));
  lines_ += parser_->got_some() ? "\r\n" : " \r\n";
  ASSIGN_OR_RETURN(const std::size_t used, parser_->consume(as_bytes(lines_)));
  lines_.erase(0, used);
  if (ended() && response().status < 200) parser_ = std::make_unique<Parser>(parser_->skip());
  return Status();
}

void ResponseParser::close() {
  boost::beast::error_code ignored;
  if (parser_->need_eof()) parser_->put_eof(ignored);
}

}  // namespace vnetfs::http
