// Basic and Bearer credentials.
#pragma once

#include <string>

#include "node/gateway/http/http_connection.h"
#include "node/gateway/http/key_clients.h"

namespace vnetfs::gateway {

struct Authenticated {
  std::string id;
  net::AccessKey key;
};
// `permission_denied` without valid credentials.
Task<Result<Authenticated>> authenticate_request(KeyClients& keys, HttpConnection& http);
// The client with the rights that bucket policies leave to the key on this connection.
Task<Result<std::shared_ptr<KeyClient>>> client_over(KeyClients& keys, const HttpConnection& http, std::string id,
                                                     const net::AccessKey& key);
// Counts the request towards the shares of the caller, and returns the client with its rights.
Task<Result<std::shared_ptr<KeyClient>>> admit_request(KeyClients& keys, HttpConnection& http,
                                                       const Authenticated& caller);

}  // namespace vnetfs::gateway
