// The authorization code flow of OpenID Connect, with PKCE. The browser keeps the only state of an attempt, a secret
// from which state, nonce and code verifier are derived. So any node can finish what another one has begun.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <set>
#include <string>

#include "net/http/http_message.h"
#include "net/messages/problem.h"
#include "node/model/access/sign_in.h"
#include "tools/console/oidc_options.h"
#include "tools/console/shared_report.h"
#include "tools/console/web_client.h"

namespace vnetfs::console {

inline constexpr Duration kAttemptLife = std::chrono::minutes(10);

class OidcClient {
 public:
  OidcClient(Env& env, OidcOptions options);

  // The secret of a new attempt.
  std::string new_attempt();
  // Where to send the browser. The provider sends it back to the console at the origin of the request.
  Task<Result<std::string>> authorization_url(const http::HttpRequest& request, std::string attempt);
  // `request` has the parameters with which the browser came back. `peer`: the client's host.
  Task<Result<node::ProviderUser>> finish(const http::HttpRequest& request, std::string attempt, std::string peer);
  // Reports whether this `node` can use the provider, if there is one. Runs until it is cancelled.
  Task<void> watch(Address node, net::ReportProblems report);

 private:
  Task<Status> probe();
  std::string derive(const char* purpose, const std::string& attempt) const;
  Task<Result<nlohmann::json>> discover();
  Task<Result<std::string>> read_discovery();
  WebRequest token_request(const nlohmann::json& provider, const http::HttpRequest& request,
                           const std::string& attempt) const;
  Task<Result<nlohmann::json>> read_claims(const http::HttpRequest& request, std::string attempt);

  Env& env_;
  const OidcOptions options_;
  SharedReport discovery_;
  bool suspect_ = true;                   // no probe has succeeded since the start, or since the last failure
  std::multiset<std::string> finishing_;  // the hosts of the clients
};

}  // namespace vnetfs::console
