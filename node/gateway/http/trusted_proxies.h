// Finds out where a request comes from if proxies have forwarded it.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "net/http/http_message.h"
#include "node/model/access/policy_statement.h"

namespace vnetfs::gateway {

struct RequestOrigin {
  std::string address;  // numeric
  bool uses_tls = false;
  bool forwarded = false;  // by a trusted proxy
};

class TrustedProxies {
 public:
  // "10.0.0.7,10.1.0.0/16,fd00::/8"; may be empty. Fails with `bad_config`.
  static Result<TrustedProxies> parse(std::string_view networks);

  // `peer`: the other end of the connection. The address is 0.0.0.0 if a proxy names something that is no address.
  RequestOrigin origin_of(const http::HttpRequest& request, RequestOrigin peer) const;

 private:
  bool contains(const std::string& address) const;

  std::vector<node::IpNetwork> networks_;
};

}  // namespace vnetfs::gateway
