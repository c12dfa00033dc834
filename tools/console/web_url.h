// The addresses of an identity provider.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "base/network.h"

namespace vnetfs::console {

struct WebUrl {
  bool encrypted = true;
  Address server;
  std::string authority, target;  // for the request

  // Accepts http:// only for this machine.
  static Result<WebUrl> parse(std::string_view text) {
    const Error invalid(Code::invalid_argument, "expected https://HOST/PATH (http:// only for localhost)");
    WebUrl url{.encrypted = text.starts_with("https://")};
    auto unsafe = [](unsigned char c) { return c <= ' ' || c > '~' || c == '#' || c == '\\'; };
    if ((!url.encrypted && !text.starts_with("http://")) || std::any_of(text.begin(), text.end(), unsafe))
      return invalid;
    text.remove_prefix(text.find('/') + 2);
    url.authority = text.substr(0, text.find_first_of("/?"));
    text.remove_prefix(url.authority.size());
    url.target = std::string(text.starts_with('/') ? "" : "/").append(text);
    const bool has_port = url.authority.find(':') != std::string::npos && !url.authority.ends_with(']');
    const auto server = Address::parse(url.authority + (has_port ? "" : url.encrypted ? ":443" : ":80"));
    if (!server.ok() || url.authority.find('@') != std::string::npos) return invalid;
    url.server = *server;
    const bool local = server->host == "localhost" || server->host == "127.0.0.1" || server->host == "::1";
    if (!url.encrypted && !local) return invalid;
    return url;
  }
};

}  // namespace vnetfs::console
