// Verifies the ID tokens of OpenID Connect: JSON Web Tokens that are signed with RS256 or ES256.
#pragma once

#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"

namespace vnetfs::console {

// Between the clocks of the provider and of the nodes.
inline constexpr std::int64_t kClockSkewSeconds = 60;

struct ExpectedClaims {
  std::string issuer, client, nonce;
  std::int64_t now_s = 0;
};

// Returns the claims. `keys`: the provider's JSON Web Key Set. Fails with `unauthenticated`.
Result<nlohmann::json> verify_id_token(std::string_view token, const nlohmann::json& keys,
                                       const ExpectedClaims& expected);
Status check_claims(const nlohmann::json& claims, const ExpectedClaims& expected);

// Null unless the text is an object. What is nested too deeply is left out.
nlohmann::json parse_object(std::string_view text);
// These accept any value. Unless there is a member "a.b", that name means the member b of the member a.
const nlohmann::json& member_of(const nlohmann::json& object, std::string_view name);    // null if it is missing
std::string text_in(const nlohmann::json& object, std::string_view name);                // empty unless it is a string
std::vector<std::string> texts_in(const nlohmann::json& object, std::string_view name);  // one string, or a list

std::string to_base64url(ByteView bytes);

}  // namespace vnetfs::console
