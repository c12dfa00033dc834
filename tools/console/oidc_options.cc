#include "tools/console/oidc_options.h"

#include "net/http/https_stream.h"
#include "net/http/url.h"
#include "node/model/schema/path.h"
#include "tools/cli/text.h"

namespace vnetfs::console {

namespace {

Error bad_oidc_setting(const std::string& name, std::string_view why) {
  return Error(Code::bad_config, "setting \"" + name + "\": " + std::string(why));
}

}  // namespace

void OidcOptions::declare(Settings& settings) {
  using std::chrono::hours;
  settings.text("oidc-issuer", issuer,
                "let people sign in to the console with the OpenID Connect provider at this URL");
  settings.text("oidc-client-id", client_id, "id of the console at that provider");
  settings.path("oidc-secret-file", client_secret_file, "FILE",
                "file with the client secret, unless the client is public");
  settings.path("oidc-ca-file", ca_file, "FILE", "verify the provider with these PEM certificates, not the system's");
  settings.text("oidc-scopes", scopes, "scopes to request besides openid, separated by spaces");
  settings.text("oidc-user-claim", user_claim, "claim with the name for a new user");
  settings.text("oidc-groups-claim", groups_claim, "claim with the groups of a user");
  settings.text("oidc-homes", homes, "create homes for the provider's users in this directory, such as /home");
  settings.duration("oidc-session-life", session_life, seconds(1), hours(7 * 24), "end their sessions after this time");
  settings.duration("oidc-key-life", key_life, seconds(1), hours(365 * 24),
                    "let their keys expire at most this long after they have signed in");
}

Status OidcOptions::validate() const {
  if (issuer.empty() != client_id.empty())
    return Error(Code::bad_config, "settings \"oidc-issuer\" and \"oidc-client-id\" must be given together");
  if (const auto url = http::Url::parse_secure(issuer); !issuer.empty() && !url.ok())
    return bad_oidc_setting("oidc-issuer", url.error().message());
  if (const auto path = node::Path::parse(homes);
      !homes.empty() && (!path.ok() || path->to_string() != homes || homes == "/"))
    return bad_oidc_setting("oidc-homes", "expected a directory of the cluster, such as /home");
  return Status();
}

Status OidcOptions::load_files() {
  if (issuer.empty()) return Status();
  ASSIGN_OR_RETURN(trusted, http::TlsCertificate::trust(ca_file));
  if (client_secret_file.empty()) return Status();
  const auto secret = cli::read_secret_file(client_secret_file);
  if (!secret.ok()) return bad_oidc_setting("oidc-secret-file", secret.error().message());
  if (secret->empty()) return bad_oidc_setting("oidc-secret-file", client_secret_file + " is empty");
  client_secret = *secret;
  return Status();
}

}  // namespace vnetfs::console
