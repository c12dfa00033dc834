// Finds out with which access key a request is made, and that no other web page has made it.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/env.h"
#include "net/http/http_message.h"
#include "node/gateway/http/key_clients.h"
#include "node/model/access/rights.h"
#include "tools/console/session_token.h"

namespace vnetfs::console {

// `permission_denied` if another web page may have made the request.
Status check_from_console(const http::HttpRequest& request);

struct Viewer {
  std::string key_id;
  net::AccessKey key;
  std::shared_ptr<const node::Rights> rights;  // not null
  std::optional<SessionToken> session;         // nothing if the request has the key itself
  bool local = false;                          // see open_session()

  const std::string& tenant() const { return rights->identity().tenant; }
  bool reads_everything() const { return rights->allow(node::Permission::read, "/"); }
};

class Authenticator {
 public:
  // `cookie`: its name.
  Authenticator(Env& env, gateway::KeyClients& keys, std::string cookie);

  // Identifies the viewer by an access key as Bearer credentials, or else by the cookie of a session. Secrets for S3
  // are not accepted: they must not lead to administration. Fails with `unauthenticated`, with `permission_denied` if
  // another web page may have made the request, and with other errors if keys cannot be looked up at the moment.
  // `peer`: the client's host.
  Task<Result<Viewer>> authenticate(const http::HttpRequest& request, std::string peer);
  // While the records of keys cannot be read, a sign-out may be unknown here. This waits for them.
  Task<Result<Viewer>> make_certain(Viewer viewer, Duration timeout);
  // For long responses: `unauthenticated` if the session has ended, or the key may see other reports by now.
  Task<Status> confirm(const Viewer& viewer, std::string peer);

  // Returns the value for the cookie.
  // While the key is unconfirmed, the session is a local one: without a majority, it may see reports here.
  std::string open_session(const net::AccessKey& key, Duration life);
  void end_local_session(const Viewer& viewer) { local_.take(viewer.session->id); }

 private:
  // `credentials`: NAME:PASSWORD in base64.
  Task<Result<Viewer>> check_login(std::string_view credentials, std::string peer);
  Task<Result<Viewer>> check_cookie(std::string_view text, std::string peer);
  // Fails unless the key is valid, and the session, if any, is open.
  Result<Viewer> viewer_with(Result<net::AccessKey> key, std::optional<SessionToken> session) const;

  Env& env_;
  gateway::KeyClients& keys_;
  const std::string cookie_;
  static constexpr std::size_t kLocalSessionsMax = 1024;
  LruCache<std::uint64_t, std::string> local_{kLocalSessionsMax};  // the ids of their keys, by their own
  Semaphore confirming_;  // for one task, so that many viewers with one key cause one lookup
};

}  // namespace vnetfs::console
