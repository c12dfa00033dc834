// The text form of an access key: one word, which contains the cluster's id and the secret.
#pragma once

#include <string>
#include <string_view>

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

}  // namespace vnetfs::node
