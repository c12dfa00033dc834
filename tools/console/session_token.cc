#include "tools/console/session_token.h"

#include "base/hash.h"
#include "net/http/uri.h"

namespace vnetfs::console {

std::string SessionToken::sign(const net::Secret& secret) const {
  std::string text = key + ".";
  for (const std::uint64_t number : {id, sign_outs, expires_ms}) text += std::to_string(number) + ".";
  return text + hmac_sha256(secret.view(), as_bytes("vortex console session " + text)).hex();
}

std::optional<SessionToken> SessionToken::parse(std::string_view text) {
  SessionToken token{.key = std::string(http::take_until(text, '.'))};
  for (std::uint64_t* field : {&token.id, &token.sign_outs, &token.expires_ms}) {
    const auto number = http::parse_number(http::take_until(text, '.'));
    if (!number) return std::nullopt;
    *field = *number;
  }
  return token;
}

}  // namespace vnetfs::console
