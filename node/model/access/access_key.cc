#include "node/model/access/access_key.h"

#include <algorithm>

#include "base/hash.h"
#include "net/token_format.h"

namespace vnetfs::node {

namespace {
constexpr net::TokenFormat kFormat{"vxkey", '1', "access key"};
}  // namespace

std::string AccessKeyText::id_of(const net::Secret& secret) {
  Id id = hmac_sha256(secret.view(), as_bytes("vortex access key id"));
  return to_hex(ByteView(id.bytes).first(16));
}

std::string s3_secret_of(const net::Secret& secret) {
  constexpr std::size_t kBytes = 20;  // as long as the secrets of AWS: some clients have a limit
  const Id derived = hmac_sha256(secret.view(), as_bytes("vortex s3"));
  return to_hex(ByteView(derived.bytes).first(kBytes));
}

std::string s3_secret_of(const net::AccessKey& key) {
  return key.login.password.empty() ? s3_secret_of(key.secret) : key.login.password;
}

Status check_login_name(std::string_view name) {
  // These characters separate the parts of an Authorization header.
  const bool plain = name.find_first_of("/:,=") == std::string_view::npos &&
                     std::ranges::all_of(name, [](char c) { return c > ' ' && c < 127; });
  if (plain && name.size() >= kLoginNameMin && name.size() <= kLoginNameMax) return Status();
  return Error(Code::bad_config, "must be " + std::to_string(kLoginNameMin) + " to " + std::to_string(kLoginNameMax) +
                                     " ASCII characters, without spaces and without / : , =");
}

Status check_password(std::string_view password) {
  const bool printable = std::ranges::all_of(password, [](unsigned char c) { return c >= ' ' && c != 127; });
  if (printable && password.size() >= kPasswordMin && password.size() <= kPasswordMax) return Status();
  return Error(Code::bad_config, "must be " + std::to_string(kPasswordMin) + " to " + std::to_string(kPasswordMax) +
                                     " bytes, without control characters");
}

net::PresentedCredential AccessKeyText::present() const {
  return net::PresentedCredential{
      .credential_kind = net::CredentialKind::access_key, .credential = id(), .secret = secret, .cluster = cluster};
}

std::string AccessKeyText::to_text() const {
  ByteVector bytes = encode(*this);
  std::string text = kFormat.to_text(bytes);
  net::wipe(bytes);
  return text;
}

Result<AccessKeyText> AccessKeyText::parse(std::string_view text) {
  ASSIGN_OR_RETURN(ByteVector fields, kFormat.parse(text));
  auto key = decode<AccessKeyText>(fields);
  if (!key.ok()) return Error(Code::invalid_argument, "the access key is invalid: unknown format");
  return key;
}

}  // namespace vnetfs::node
