// HTTP requests and responses without their bodies.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace vnetfs::http {

struct HttpField {
  std::string name, value;
  bool operator==(const HttpField&) const = default;
};
using HttpFields = std::vector<HttpField>;

// Room for so many is reserved at once.
inline constexpr std::size_t kUsualHeaders = 12;

struct HttpRequest {
  std::string method;
  std::string target;
  HttpFields headers;  // names in lower case
  // The parts of the target, decoded.
  std::string path;
  HttpFields query;
  std::optional<std::uint64_t> length;  // of the body; nothing if it is sent in chunks
  bool keep_alive = true;
  bool takes_chunks = true;  // the client understands a response in chunks
  bool expects_continue = false;

  // The first header with this name; empty if there is none.
  std::string_view header(std::string_view name) const;
  // Whether the name of a header begins like this.
  bool has_header_with(std::string_view prefix) const;
  // Null if there is no such parameter.
  const std::string* parameter(std::string_view name) const;
  // Empty if there is none.
  std::string parameter_text(std::string_view name) const;
};

struct HttpResponse {
  unsigned status = 200;
  HttpFields headers;

  explicit HttpResponse(unsigned code = 200) : status(code) {}
  void add(std::string name, std::string value);
};

// Limits what a browser does with a response. Without it, a response cannot run scripts or start downloads.
inline constexpr const char* kContentPolicy = "Content-Security-Policy";

std::string_view reason_phrase(unsigned status);
// As names of fields are compared: only ASCII letters are changed.
std::string lower_case(std::string_view text);

}  // namespace vnetfs::http
