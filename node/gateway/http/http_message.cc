#include "node/gateway/http/http_message.h"

#include <algorithm>
#include <utility>

namespace vnetfs::gateway {

std::string_view HttpRequest::header(std::string_view name) const {
  auto found = std::ranges::find(headers, name, &HttpField::name);
  return found == headers.end() ? std::string_view() : std::string_view(found->value);
}

const std::string* HttpRequest::parameter(std::string_view name) const {
  auto found = std::ranges::find(query, name, &HttpField::name);
  return found == query.end() ? nullptr : &found->value;
}

void HttpResponse::add(std::string name, std::string value) { headers.push_back({std::move(name), std::move(value)}); }

std::string lower_case(std::string_view text) {
  std::string lower(text);
  for (char& c : lower)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  return lower;
}

std::string_view reason_phrase(unsigned status) {
  switch (status) {
    case 200:
      return "OK";
    case 201:
      return "Created";
    case 204:
      return "No Content";
    case 206:
      return "Partial Content";
    case 207:
      return "Multi-Status";
    case 301:
      return "Moved Permanently";
    case 303:
      return "See Other";
    case 304:
      return "Not Modified";
    case 400:
      return "Bad Request";
    case 401:
      return "Unauthorized";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 409:
      return "Conflict";
    case 411:
      return "Length Required";
    case 412:
      return "Precondition Failed";
    case 413:
      return "Content Too Large";
    case 415:
      return "Unsupported Media Type";
    case 416:
      return "Range Not Satisfiable";
    case 423:
      return "Locked";
    case 431:
      return "Request Header Fields Too Large";
    case 500:
      return "Internal Server Error";
    case 501:
      return "Not Implemented";
    case 503:
      return "Service Unavailable";
    case 507:
      return "Insufficient Storage";
    default:
      return "Other";
  }
}

}  // namespace vnetfs::gateway
