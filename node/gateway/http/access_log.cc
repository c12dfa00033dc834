#include "node/gateway/http/access_log.h"

#include <algorithm>
#include <array>

#include "base/bytes.h"
#include "node/gateway/http/dates.h"
#include "node/gateway/http/uri.h"

namespace vnetfs::gateway {

namespace {

// As nginx reports a request whose client has gone.
constexpr unsigned kNoResponse = 499;
// Of each text that the client chooses.
constexpr std::size_t kLoggedTextMax = 4096;
constexpr std::array<std::string_view, 15> kLoggedParameters = {
    "delimiter", "encoding-type", "key-marker",  "list-type", "marker",    "max-keys", "max-uploads",  "partNumber",
    "path",      "prefix",        "start-after", "uploadId",  "versionId", "x-id",     "X-Amz-Expires"};

std::string log_field(std::string_view text) {
  std::string field = "\"";
  for (const char c : text.empty() ? "-" : text.substr(0, kLoggedTextMax)) {
    if (c >= ' ' && c <= '~' && c != '"' && c != '\\') {
      field.push_back(c);
    } else {
      field.append("\\x").append(to_hex(as_bytes(std::string_view(&c, 1))));
    }
  }
  return field.append("\"");
}

std::string logged_request(const HttpRequest& request) {
  if (request.method.empty()) return std::string();
  std::string text = request.method + " " + uri_encode(request.path, Slashes::keep);
  const char* separator = "?";
  for (const HttpField& field : request.query) {
    text.append(separator).append(uri_encode(field.name, Slashes::encode));
    separator = "&";
    if (field.value.empty()) continue;
    const bool shown = std::ranges::count(kLoggedParameters, field.name) > 0;
    text.append("=").append(shown ? uri_encode(field.value, Slashes::keep) : "-");
  }
  const std::string_view version = request.takes_chunks ? " HTTP/1.1" : " HTTP/1.0";
  text.resize(std::min(text.size(), kLoggedTextMax - version.size()));
  return text.append(version);
}

}  // namespace

std::string access_log_line(const HttpRequest& request, const AccessRecord& record) {
  const std::string_view referrer = request.header("referer");
  const auto ms = record.duration / milliseconds(1);
  std::string line = record.peer + " - " + (record.user.empty() ? "-" : record.user);
  line.append(" [").append(log_date(record.begun_ns)).append("] ").append(log_field(logged_request(request)));
  line.append(" ").append(std::to_string(record.status == 0 ? kNoResponse : record.status));
  line.append(" ").append(std::to_string(record.bytes_sent));
  line.append(" ").append(log_field(referrer.substr(0, referrer.find_first_of("?#"))));
  line.append(" ").append(log_field(request.header("user-agent")));
  line.append(" ").append(log_field(request.header("host")));
  line.append(" ").append(std::to_string(ms / 1000)).append(".").append(std::to_string(1000 + ms % 1000).substr(1));
  return line.append("\n");
}

}  // namespace vnetfs::gateway
