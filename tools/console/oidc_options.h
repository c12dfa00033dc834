// The settings of a node for OpenID Connect.
#pragma once

#include <memory>
#include <string>

#include "base/settings.h"

namespace vnetfs::http {
class TlsCertificate;
}

namespace vnetfs::console {

struct OidcOptions {
  std::string issuer;  // empty: there is no provider
  std::string client_id, client_secret_file, ca_file, homes;
  std::string scopes = "profile", user_claim = "preferred_username", groups_claim = "groups";
  Duration session_life = std::chrono::hours(12), key_life = std::chrono::hours(30 * 24);
  // The following values are read from files.
  std::string client_secret;
  std::shared_ptr<const http::TlsCertificate> trusted;

  void declare(Settings& settings);
  // Both fail with `bad_config`.
  Status validate() const;
  Status load_files();
};

}  // namespace vnetfs::console
