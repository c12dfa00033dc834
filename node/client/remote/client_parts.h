// All objects that make up a client, on one event loop.
#pragma once

#include "node/client/remote/remote_holders.h"
#include "node/client/remote/remote_metadata_client.h"
#include "node/client/remote/remote_namespace.h"
#include "node/client/remote/session.h"

namespace vnetfs::node {

struct ClientParts {
  ClientParts(Env& e, SessionOptions options, Duration request_timeout)
      : env(e),
        timeout(request_timeout),
        session(e, std::move(options)),
        files(e, session.peers(), session),
        holders(env, session.peers(), session),
        names(e, files) {}

  Env& env;
  const Duration timeout;  // for one request
  // Set by programs that limit what each of their clients may use. `user`: or else the id of the key.
  bool administrator = false, anonymous = false;
  std::string tenant, user;
  Session session;
  RemoteMetadataClient files;
  RemoteHolders holders;
  RemoteNamespace names;
};

}  // namespace vnetfs::node
