// The address of a resource on another HTTP server.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "base/network.h"

namespace vnetfs::http {

struct Url {
  bool encrypted = true;
  Address server;
  std::string authority, target;  // for the request

  // The error does not repeat the text, which may contain a password.
  static Result<Url> parse(std::string_view text) {
    const Error invalid(Code::invalid_argument, "expected http[s]://HOST[:PORT]/PATH");
    Url url{.encrypted = text.starts_with("https://")};
    auto unsafe = [](unsigned char c) { return c <= ' ' || c > '~' || c == '#' || c == '\\'; };
    if ((!url.encrypted && !text.starts_with("http://")) || std::any_of(text.begin(), text.end(), unsafe))
      return invalid;
    text.remove_prefix(text.find('/') + 2);
    url.authority = text.substr(0, text.find_first_of("/?"));
    text.remove_prefix(url.authority.size());
    url.target = std::string(text.starts_with('/') ? "" : "/").append(text);
    const bool has_port = url.authority.contains(':') && !url.authority.ends_with(']');
    const auto server = Address::parse(url.authority + (has_port ? "" : url.encrypted ? ":443" : ":80"));
    if (!server.ok() || url.authority.contains('@')) return invalid;
    url.server = *server;
    return url;
  }

  // Accepts http:// only for this machine.
  static Result<Url> parse_secure(std::string_view text) {
    Result<Url> url = parse(text);
    const std::string host = url.ok() ? url->server.host : "";
    if (url.ok() && (url->encrypted || host == "localhost" || host == "127.0.0.1" || host == "::1")) return url;
    return Error(Code::invalid_argument, "expected https://HOST/PATH (http:// only for localhost)");
  }

  std::string origin() const { return (encrypted ? "https://" : "http://") + authority; }
};

}  // namespace vnetfs::http
