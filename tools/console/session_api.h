// The parts of the API that open, describe and end sessions.
#pragma once

#include "tools/console/api.h"
#include "tools/console/console.h"
#include "tools/console/oidc_client.h"

namespace vnetfs::console {

class SessionApi {
 public:
  SessionApi(Env& env, Authenticator& authenticator, gateway::NodeAccounts accounts, const ConsoleOptions& options);

  Task<gateway::Reply> session(const http::HttpRequest& request, const Viewer& viewer);
  // Needs no credentials. GET names the provider, POST begins a sign-in, and PUT finishes it.
  Task<gateway::Reply> provider(const http::HttpRequest& request, std::string peer);
  Task<void> watch_provider(net::ReportProblems report) { return oidc_.watch(options_.address, std::move(report)); }

 private:
  Task<Result<gateway::Reply>> begin(const http::HttpRequest& request);
  Task<Result<gateway::Reply>> finish(const http::HttpRequest& request, std::string peer);
  Task<Status> sign_out(const Viewer& viewer);
  void count(const char* result);
  std::string attempt_cookie() const { return options_.cookie + "-attempt"; }
  void set_cookie(gateway::Reply& reply, const http::HttpRequest& request, const std::string& name,
                  const std::string& value, Duration life) const;

  Env& env_;
  Authenticator& authenticator_;
  const gateway::NodeAccounts accounts_;
  const ConsoleOptions options_;
  OidcClient oidc_;
  LruCache<std::string, Instant> sign_outs_;  // by key: the time of the next one
  Instant logs_from_ = Instant::min();
};

}  // namespace vnetfs::console
