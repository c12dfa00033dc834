#include "tools/console/id_token.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>

#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>

#include "net/http/digest.h"
#include "net/http/uri.h"

namespace vnetfs::console {

namespace {

constexpr int kJsonDepthMax = 16, kRsaBitsMin = 2048;
constexpr std::size_t kP256Bytes = 32, kSigningKeysMax = 64;

template <class T>
using Owned = std::unique_ptr<T, void (*)(T*)>;

Error bad_token(const char* why) { return Error(Code::unauthenticated, std::string("the ID token ") + why); }

// Empty if the text is malformed.
ByteVector from_base64url(std::string_view text) {
  std::string standard(text);
  for (char& c : standard) c = c == '-' ? '+' : c == '_' ? '/' : c;
  standard.append((4 - text.size() % 4) % 4, '=');
  return from_base64(standard).value_or(ByteVector());
}

Owned<BIGNUM> big_number(ByteView bytes) {
  Owned<BIGNUM> number(BN_bin2bn(bytes.data(), static_cast<int>(bytes.size()), nullptr), BN_free);
  CHECK(number != nullptr);
  return number;
}

// Null if the key is invalid.
Owned<EVP_PKEY> public_key_in(const nlohmann::json& key, bool rsa) {
  auto field = [&key](const char* name) { return from_base64url(text_in(key, name)); };
  const Owned<OSSL_PARAM_BLD> builder(OSSL_PARAM_BLD_new(), OSSL_PARAM_BLD_free);
  const Owned<BIGNUM> modulus = big_number(field("n")), exponent = big_number(field("e"));
  const std::string point = std::string("\x04").append(as_text(field("x"))).append(as_text(field("y")));
  if (rsa) {
    OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_N, modulus.get());
    OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_E, exponent.get());
  } else {
    OSSL_PARAM_BLD_push_utf8_string(builder.get(), OSSL_PKEY_PARAM_GROUP_NAME, "P-256", 0);
    OSSL_PARAM_BLD_push_octet_string(builder.get(), OSSL_PKEY_PARAM_PUB_KEY, point.data(), point.size());
  }
  const Owned<OSSL_PARAM> parameters(OSSL_PARAM_BLD_to_param(builder.get()), OSSL_PARAM_free);
  const Owned<EVP_PKEY_CTX> context(EVP_PKEY_CTX_new_from_name(nullptr, rsa ? "RSA" : "EC", nullptr),
                                    EVP_PKEY_CTX_free);
  const bool strong = !rsa || (BN_num_bits(modulus.get()) >= kRsaBitsMin && BN_num_bits(exponent.get()) > 1);
  EVP_PKEY* made = nullptr;
  if (strong && parameters && EVP_PKEY_fromdata_init(context.get()) == 1)
    EVP_PKEY_fromdata(context.get(), &made, EVP_PKEY_PUBLIC_KEY, parameters.get());
  return Owned<EVP_PKEY>(made, EVP_PKEY_free);
}

// A token has the two numbers side by side, and OpenSSL needs DER.
ByteVector ecdsa_as_der(ByteView signature) {
  if (signature.size() != 2 * kP256Bytes) return ByteVector();
  const Owned<ECDSA_SIG> pair(ECDSA_SIG_new(), ECDSA_SIG_free);
  ECDSA_SIG_set0(pair.get(), big_number(signature.first(kP256Bytes)).release(),
                 big_number(signature.last(kP256Bytes)).release());
  ByteVector der(static_cast<std::size_t>(i2d_ECDSA_SIG(pair.get(), nullptr)));
  std::uint8_t* end = der.data();
  i2d_ECDSA_SIG(pair.get(), &end);
  return der;
}

bool is_signed_by(const nlohmann::json& key, const nlohmann::json& header, ByteView message, ByteVector signature) {
  const std::string algorithm = text_in(header, "alg"), id = text_in(header, "kid");
  const bool rsa = algorithm == "RS256";
  auto permits = [&key](const char* name, const std::string& value) {
    return !key.contains(name) || text_in(key, name) == value;
  };
  if (text_in(key, "kty") != (rsa ? "RSA" : "EC") || !permits("use", "sig") || !permits("alg", algorithm)) return false;
  if (!id.empty() && !permits("kid", id)) return false;
  if (!rsa) signature = ecdsa_as_der(signature);
  const Owned<EVP_PKEY> public_key = public_key_in(key, rsa);
  const Owned<EVP_MD_CTX> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  const bool valid =
      public_key && !signature.empty() &&
      EVP_DigestVerifyInit(context.get(), nullptr, EVP_sha256(), nullptr, public_key.get()) == 1 &&
      EVP_DigestVerify(context.get(), signature.data(), signature.size(), message.data(), message.size()) == 1;
  ERR_clear_error();
  return valid;
}

}  // namespace

std::string to_base64url(ByteView bytes) {
  std::string text = to_base64(bytes);
  std::erase(text, '=');
  for (char& c : text) c = c == '+' ? '-' : c == '/' ? '_' : c;
  return text;
}

nlohmann::json parse_object(std::string_view text) {
  // Copying a value is recursive.
  auto shallow = [](int depth, nlohmann::json::parse_event_t, nlohmann::json&) { return depth <= kJsonDepthMax; };
  nlohmann::json value = nlohmann::json::parse(text, shallow, false);
  if (!value.is_object()) value = nullptr;
  return value;
}

const nlohmann::json& member_of(const nlohmann::json& object, std::string_view name) {
  static const nlohmann::json kMissing;
  if (const auto found = object.find(std::string(name)); found != object.end()) return *found;
  const auto outer = object.find(std::string(http::take_until(name, '.')));
  return outer == object.end() ? kMissing : member_of(*outer, name);
}

std::string text_in(const nlohmann::json& object, std::string_view name) {
  const nlohmann::json& value = member_of(object, name);
  return value.is_string() ? value.get<std::string>() : std::string();
}

std::vector<std::string> texts_in(const nlohmann::json& object, std::string_view name) {
  std::vector<std::string> texts;
  const nlohmann::json& list = member_of(object, name);
  for (const nlohmann::json& value : list)
    if (value.is_string() && !list.is_object()) texts.push_back(value.get<std::string>());
  return texts;
}

Status check_claims(const nlohmann::json& claims, const ExpectedClaims& expected) {
  auto is_after = [&claims](const char* name, std::int64_t time_s) {
    const nlohmann::json& value = member_of(claims, name);
    return value.is_number() && value.get<double>() > static_cast<double>(time_s);
  };
  const std::vector<std::string> audience = texts_in(claims, "aud");
  const bool names_party = audience.size() > 1 || claims.contains("azp");
  if (text_in(claims, "iss") != expected.issuer) return bad_token("is from another issuer");
  if (std::count(audience.begin(), audience.end(), expected.client) == 0 ||
      (names_party && text_in(claims, "azp") != expected.client))
    return bad_token("is for another client");
  if (!is_after("exp", expected.now_s - kClockSkewSeconds)) return bad_token("has expired");
  if (is_after("iat", expected.now_s + kClockSkewSeconds) || is_after("nbf", expected.now_s + kClockSkewSeconds))
    return bad_token("is not valid yet; compare the clocks of the node and the provider");
  if (text_in(claims, "nonce") != expected.nonce) return bad_token("belongs to another sign-in");
  if (text_in(claims, "sub").empty()) return bad_token("has no subject");
  return Status();
}

Result<nlohmann::json> verify_id_token(std::string_view token, const nlohmann::json& keys,
                                       const ExpectedClaims& expected) {
  const std::vector<std::string_view> parts = http::split_at(token, '.');
  if (parts.size() != 3) return bad_token("is missing, malformed or encrypted");
  const nlohmann::json header = parse_object(as_text(from_base64url(parts[0])));
  const std::string algorithm = text_in(header, "alg");
  if (algorithm != "RS256" && algorithm != "ES256") return bad_token("is not signed with RS256 or ES256");
  if (header.contains("crit")) return bad_token("needs an unknown extension");
  const nlohmann::json& candidates = member_of(keys, "keys");
  if (candidates.size() > kSigningKeysMax) return bad_token("cannot be verified: the provider has too many keys");
  auto has_signed = [&](const nlohmann::json& key) {
    return is_signed_by(key, header, as_bytes(token.substr(0, token.rfind('.'))), from_base64url(parts[2]));
  };
  if (std::none_of(candidates.begin(), candidates.end(), has_signed))
    return bad_token("is not signed with a key of the provider");
  nlohmann::json claims = parse_object(as_text(from_base64url(parts[1])));
  RETURN_IF_ERROR(check_claims(claims, expected));
  return claims;
}

}  // namespace vnetfs::console
