// Reads any bytes as what an identity provider or a browser sends: a set of keys and a token on a line each, claims, a
// URL, or a session.
#include <cstdint>
#include <nlohmann/json.hpp>

#include "base/check.h"
#include "net/http/uri.h"
#include "net/http/url.h"
#include "tools/console/id_token.h"
#include "tools/console/session_token.h"

using namespace vnetfs;
using namespace vnetfs::console;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::string_view token = as_text(ByteView(data, size));
  const std::string_view line = http::take_until(token, '\n');
  const nlohmann::json object = parse_object(line);
  const ExpectedClaims expected{"https://id", "vortex", "n", 1000};
  // Only the claims of the seeds were ever signed.
  const auto claims = verify_id_token(token, object, expected);
  CHECK(claims.ok() ? text_in(*claims, "sub") == "the subject of the seeds" : claims.is(Code::unauthenticated));
  if (check_claims(object, expected).ok()) CHECK(object.at("nonce") == "n" && object.at("exp").get<double>() > 900);
  CHECK(texts_in(object, "realm.groups").size() <= size);
  if (const auto url = http::Url::parse_secure(line); url.ok()) {
    CHECK(url->encrypted || url->server.is_loopback());
    CHECK((url->authority + url->target).find_first_of(" \r\n") == std::string::npos);
  }
  if (const auto session = SessionToken::parse(line))
    CHECK(SessionToken::parse(session->sign(net::Secret()))->expires_ms == session->expires_ms);
  return 0;
}
