// Parses the responses of an HTTP/1.1 server, with the parser of Boost.Beast.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/limits.h"
#include "base/result.h"
#include "net/http/http_message.h"

namespace vnetfs::http {

// All lines before, between or behind the data of a response.
inline constexpr std::size_t kResponseLinesMax = 64 * kKiB;

struct Response {
  unsigned status = 0;
  HttpFields headers;                   // names in lower case
  std::optional<std::uint64_t> length;  // the value of Content-Length
  bool keep_alive = true;
  std::string text;  // the body, if the client has kept it

  // The first header with this name; empty if there is none.
  std::string_view header(std::string_view name) const;
};

// One response. It skips interim ones, such as "100 Continue".
class ResponseParser {
 public:
  // A response to HEAD has no body.
  explicit ResponseParser(bool answers_head);
  ResponseParser(ResponseParser&&) noexcept;
  ~ResponseParser();

  // Removes at least one byte from the front of `bytes`, and returns those of them that are data of the body. Fails
  // with `bad_message`. Do not call it without bytes, after a failure, or when ended().
  Result<ByteView> parse(ByteView& bytes);
  // The server has closed the connection. That ends a body without a length.
  void close();
  bool has_header() const;
  bool ended() const;
  Response& response();

 private:
  class Parser;
  Status parse_lines();

  std::unique_ptr<Parser> parser_;
  std::string lines_;           // received, but not yet consumed by the parser
  std::size_t line_bytes_ = 0;  // since the last data
};

}  // namespace vnetfs::http
