// Parses HTTP/1.1 requests with the parser of Boost.Beast, which is slow to compile and hidden here.
#pragma once

#include <memory>

#include "base/bytes.h"
#include "base/limits.h"
#include "base/result.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

// The request line and all headers.
inline constexpr std::size_t kHttpHeaderMax = 32 * kKiB;

// One request.
class HttpParser {
 public:
  HttpParser();
  ~HttpParser();

  struct Step {
    std::size_t used = 0;  // 0: more bytes are needed
    ByteView data;         // of the body, without the encoding in chunks
  };
  // Parses from the front of `bytes`: the header, and then a body that is sent in chunks. Parsed bytes must not be
  // passed again, the others must. Other bodies are not encoded, so the caller takes them. Fails with `too_large` or
  // `bad_message`. Do not call it when `ended`.
  Result<Step> parse(ByteView bytes);
  bool has_header() const;
  bool ended() const;
  // Once, after the header.
  Result<HttpRequest> take_request();

 private:
  class Parser;
  std::unique_ptr<Parser> parser_;
  std::size_t header_bytes_ = 0;
};

}  // namespace vnetfs::gateway
