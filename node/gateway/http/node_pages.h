// Pages below /_/ that are built on top of the gateway, such as the console.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/env.h"

namespace vnetfs::gateway {

class HttpConnection;
class KeyClients;
class RestService;
struct TransferLimits;

// Created, used and destroyed on the gateway's thread.
class NodePages {
 public:
  virtual ~NodePages() = default;
  // Answers the current request. `page`: its path without "/_/".
  virtual Task<void> serve(HttpConnection& http, std::string page) = 0;
  // The server is about to stop: responses that would never end must end now.
  virtual void stop() = 0;
};

// The arguments outlive the pages.
using MakePages = std::function<std::unique_ptr<NodePages>(Env&, KeyClients&, TransferLimits&, RestService&)>;

}  // namespace vnetfs::gateway
