// The text form of an access key: one word, which contains the cluster's id and the secret.
#pragma once

#include <string>
#include <string_view>

#include "net/credentials.h"
#include "net/messages/secret.h"
#include "net/secure_handshaker.h"

namespace vnetfs::node {

struct AccessKeyText {
  ClusterId cluster;
  net::Secret secret;

  // The id under which the cluster stores the key: derived from the secret, without revealing it.
  std::string id() const { return id_of(secret); }
  static std::string id_of(const net::Secret& secret);
  net::PresentedCredential present() const;

  // "vxkey1" and base32 of the fields and a checksum.
  std::string to_text() const;
  // Ignores spaces and line breaks. The error says what is wrong with the text.
  static Result<AccessKeyText> parse(std::string_view text);

  VORTEX_FIELDS(cluster, secret)
};

// S3 clients use the id of an access key, and this secret, which is derived from the key but does not reveal it.
std::string s3_secret_of(const net::Secret& secret);
// The password of the key's login replaces the derived secret.
std::string s3_secret_of(const net::AccessKey& key);

inline constexpr std::size_t kLoginNameMin = 3, kLoginNameMax = 128, kPasswordMin = 8, kPasswordMax = 256;
// The errors do not contain the text.
Status check_login_name(std::string_view name);
Status check_password(std::string_view password);

}  // namespace vnetfs::node
