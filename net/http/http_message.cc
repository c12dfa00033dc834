#include "net/http/http_message.h"

#include <algorithm>
#include <utility>

namespace vnetfs::http {

std::string_view HttpRequest::header(std::string_view name) const {
  auto found = std::ranges::find(headers, name, &HttpField::name);
  return found == headers.end() ? std::string_view() : std::string_view(found->value);
}

bool HttpRequest::has_header_with(std::string_view prefix) const {
  for (const HttpField& field : headers)
    if (field.name.starts_with(prefix)) return true;
  return false;
}

const std::string* HttpRequest::parameter(std::string_view name) const {
  auto found = std::ranges::find(query, name, &HttpField::name);
  return found == query.end() ? nullptr : &found->value;
}

std::string HttpRequest::parameter_text(std::string_view name) const {
  const std::string* value = parameter(name);
  return value ? *value : std::string();
}

void HttpResponse::add(std::string name, std::string value) {
  headers.reserve(kUsualHeaders);
  headers.push_back({std::move(name), std::move(value)});
}

std::string lower_case(std::string_view text) {
  std::string lower(text);
  for (char& c : lower)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  return lower;
}

std::string_view reason_phrase(unsigned status) {
  using Phrase = std::pair<unsigned, std::string_view>;
  static constexpr Phrase kPhrases[] = {{200, "OK"},
                                        {201, "Created"},
                                        {204, "No Content"},
                                        {206, "Partial Content"},
                                        {207, "Multi-Status"},
                                        {301, "Moved Permanently"},
                                        {303, "See Other"},
                                        {304, "Not Modified"},
                                        {307, "Temporary Redirect"},
                                        {400, "Bad Request"},
                                        {401, "Unauthorized"},
                                        {403, "Forbidden"},
                                        {404, "Not Found"},
                                        {405, "Method Not Allowed"},
                                        {409, "Conflict"},
                                        {411, "Length Required"},
                                        {412, "Precondition Failed"},
                                        {413, "Content Too Large"},
                                        {415, "Unsupported Media Type"},
                                        {416, "Range Not Satisfiable"},
                                        {423, "Locked"},
                                        {431, "Request Header Fields Too Large"},
                                        {500, "Internal Server Error"},
                                        {501, "Not Implemented"},
                                        {503, "Service Unavailable"},
                                        {507, "Insufficient Storage"}};
  const auto found = std::ranges::find(kPhrases, status, &Phrase::first);
  return found == std::end(kPhrases) ? "Other" : found->second;
}

}  // namespace vnetfs::http
