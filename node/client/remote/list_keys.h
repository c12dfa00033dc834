// Lists access keys over the network.
#pragma once

#include "net/messages/access.h"
#include "node/client/remote/session.h"

namespace vnetfs::node {

// Returns all keys that the key of the session manages, by id. `timeout` applies to each page.
Task<Result<std::vector<net::KeyReport>>> list_access_keys(Session& session, Duration timeout);

}  // namespace vnetfs::node
