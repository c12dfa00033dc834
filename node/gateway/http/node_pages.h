// Pages below /_/ that are built on top of the gateway, such as the console.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/env.h"
#include "net/credentials.h"
#include "net/messages/problem.h"
#include "node/model/access/sign_in.h"

namespace vnetfs::gateway {

class HttpConnection;
class KeyClients;
class RestService;
class SharedLimit;

// Created, used and destroyed on the gateway's thread.
class NodePages {
 public:
  virtual ~NodePages() = default;
  // Answers the current request. `page`: its path without "/_/".
  virtual Task<void> serve(HttpConnection& http, std::string page) = 0;
  // Looks for problems until it is cancelled.
  virtual Task<void> watch(net::ReportProblems report) = 0;
  // The server is about to stop: responses that would never end must end now.
  virtual void stop() = 0;
};

// The methods of the node with these names, for the gateway's thread.
struct NodeAccounts {
  std::function<Task<Result<net::AccessKey>>(node::ProviderUser)> sign_in;
  std::function<Task<Status>(std::string key, std::uint64_t session)> sign_out;
};

// The arguments outlive the pages.
using MakePages = std::function<std::unique_ptr<NodePages>(Env&, KeyClients&, SharedLimit&, RestService&)>;

}  // namespace vnetfs::gateway
