#include "net/http/response.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "net/http/uri.h"

namespace vnetfs::http {

namespace {

Error bad_response(const std::string& what) { return Error(Code::bad_message, "malformed HTTP response: " + what); }

}  // namespace

std::string_view Response::header(std::string_view name) const {
  for (const HttpField& field : headers)
    if (field.name == name) return field.value;
  return {};
}

Result<ByteView> ResponseParser::parse(ByteView& bytes) {
  auto take = [&bytes](std::uint64_t size) {
    const ByteView front = bytes.first(std::min<std::uint64_t>(size, bytes.size()));
    bytes = bytes.subspan(front.size());
    return front;
  };
  if (state_ == State::body_until_close) return take(bytes.size());
  if (state_ == State::body || state_ == State::chunk) {
    const ByteView data = take(left_);
    left_ -= data.size();
    line_bytes_ = 0;
    if (left_ == 0) state_ = state_ == State::body ? State::ended : State::chunk_end;
    return data;
  }
  const std::string_view piece = as_text(take(std::min(as_text(bytes).find('\n'), bytes.size()) + 1));
  line_bytes_ += piece.size();
  if (line_bytes_ > kResponseLinesMax) return bad_response("the header is too long");
  line_.append(piece);
  if (!line_.ends_with('\n')) return ByteView();
  RETURN_IF_ERROR(read_line(std::string_view(line_).substr(0, line_.size() - (line_.ends_with("\r\n") ? 2 : 1))));
  line_.clear();
  return ByteView();
}

void ResponseParser::close() {
  if (state_ == State::body_until_close) state_ = State::ended;
}

Status ResponseParser::read_line(std::string_view line) {
  if (state_ == State::status) return read_status(line);
  if (state_ == State::chunk_size) return read_chunk_size(line);
  if (state_ == State::headers) {
    if (!line.empty()) return read_header(line);
    state_ = state_after_headers();
  } else if (state_ == State::chunk_end) {
    if (!line.empty()) return bad_response("a chunk is longer than its size");
    state_ = State::chunk_size;
  } else if (line.empty()) {
    state_ = State::ended;
  }
  return Status();
}

Status ResponseParser::read_status(std::string_view line) {
  const std::string_view version = take_until(line, ' ');
  const auto status = parse_number(take_until(line, ' '));
  if ((version != "HTTP/1.1" && version != "HTTP/1.0") || !status || *status < 100 || *status > 599)
    return bad_response("it does not begin with a status line");
  response_ = Response{.status = static_cast<unsigned>(*status), .keep_alive = version == "HTTP/1.1"};
  chunked_ = false;
  state_ = State::headers;
  return Status();
}

Status ResponseParser::read_header(std::string_view line) {
  if (line.find(':') == std::string_view::npos) return bad_response("a header has no colon");
  std::string name = lower_case(take_until(line, ':'));
  const std::string_view value = trimmed(line);
  if (name == "content-length") {
    const auto length = parse_number(value);
    if (!length || response_.length.value_or(*length) != *length) return bad_response("the length is invalid");
    response_.length = length;
  } else if (name == "transfer-encoding") {
    if (lower_case(value) != "chunked") return bad_response("the transfer encoding is unknown");
    chunked_ = true;
  } else if (name == "connection" && lower_case(value).find("close") != std::string::npos) {
    response_.keep_alive = false;
  }
  response_.headers.push_back({std::move(name), std::string(value)});
  return Status();
}

ResponseParser::State ResponseParser::state_after_headers() {
  if (response_.status < 200) return State::status;
  if (answers_head_ || response_.status == 204 || response_.status == 304) return State::ended;
  if (chunked_) return State::chunk_size;
  left_ = response_.length.value_or(0);
  if (response_.length) return left_ == 0 ? State::ended : State::body;
  response_.keep_alive = false;
  return State::body_until_close;
}

Status ResponseParser::read_chunk_size(std::string_view line) {
  const std::string_view digits = trimmed(take_until(line, ';'));
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), left_, 16);
  if (error != std::errc() || end != digits.data() + digits.size()) return bad_response("a chunk has no valid size");
  state_ = left_ == 0 ? State::trailers : State::chunk;
  return Status();
}

}  // namespace vnetfs::http
