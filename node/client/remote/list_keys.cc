#include "node/client/remote/list_keys.h"

namespace vnetfs::node {

Task<Result<std::vector<net::KeyReport>>> list_access_keys(Session& session, Duration timeout) {
  std::vector<net::KeyReport> keys;
  net::ListKeysRequest request;
  do {
    CO_ASSIGN_OR_RETURN(net::ListKeysResponse page, co_await session.ask<net::ListKeys>(request, timeout));
    for (net::KeyReport& key : page.keys) keys.push_back(std::move(key));
    request.from = std::move(page.next);
  } while (!request.from.empty());
  co_return keys;
}

}  // namespace vnetfs::node
