// Finds out with which access key a request is made, and that no other web page has made it.
#pragma once

#include <array>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "base/env.h"
#include "base/id.h"
#include "base/real/shared_memory.h"
#include "node/gateway/http/http_message.h"
#include "node/gateway/http/key_clients.h"
#include "node/model/access/rights.h"

namespace vnetfs::console {

inline constexpr std::size_t kSessionsMax = 1024;

struct SessionSlot {
  Id token_hash;             // so that the time of a lookup tells nothing about tokens
  std::array<char, 72> key;  // its id, ended by a zero; empty: the slot is free
  Instant opened, expires;
};
using SessionTable = SharedMemory<std::array<SessionSlot, kSessionsMax>>;

// The sessions of the console at one machine. They are kept in memory, and end when its service stops.
class Sessions {
 public:
  // Without a table, the sessions are not shared.
  explicit Sessions(Env& env, std::shared_ptr<SessionTable> table = nullptr)
      : env_(env), table_(table ? std::move(table) : std::make_shared<SessionTable>()) {}

  // Returns the secret token. If there are too many sessions, the key with the most loses its oldest one, so that a
  // key cannot push out the few sessions of others.
  std::string open(std::string key, Duration life);
  // The id of the session's access key; empty if there is no such session, or if it has expired.
  std::string key_of(std::string_view token) const;
  void close(std::string_view token);
  void close_all_of(const std::string& key);

 private:
  Env& env_;
  const std::shared_ptr<SessionTable> table_;
};

// Browsers let other pages send a header of their choice only if the server permits it, which the console never does.
inline constexpr const char* kConsoleHeader = "x-vortex-console";

struct Viewer {
  std::string key_id;
  net::AccessKey key;
  std::shared_ptr<const node::Rights> rights;  // not null
  std::string token;                           // of its session; empty if the request has the key itself

  bool reads_everything() const { return rights->allow(node::Permission::read, "/"); }
};

class Authenticator {
 public:
  // `cookie`: its name. `encrypted`: clients connect with TLS.
  Authenticator(Env& env, gateway::KeyClients& keys, std::string cookie, bool encrypted,
                std::shared_ptr<SessionTable> sessions = nullptr);

  // By the access key as Bearer credentials, or else by the cookie of a session. Secrets for S3 are not accepted: they
  // must not lead to administration. Fails with `unauthenticated`, with `permission_denied` if another web page may
  // have made the request, and with other errors if keys cannot be looked up at the moment. `peer`: the client's host.
  Task<Result<Viewer>> authenticate(const gateway::HttpRequest& request, std::string peer);
  // For long responses: `unauthenticated` if the session has ended or the key was revoked meanwhile.
  Task<Status> confirm(const Viewer& viewer, std::string peer);

  // Both return the value for a Set-Cookie header.
  std::string sign_in(const gateway::HttpRequest& request, const Viewer& viewer, Duration life);
  std::string sign_out(const gateway::HttpRequest& request, const Viewer& viewer);
  void sign_out_all_of(const std::string& key_id) { sessions_.close_all_of(key_id); }

 private:
  // Adds the key and its rights.
  // `credentials`: NAME:PASSWORD in base64.
  Task<Result<Viewer>> check_login(std::string_view credentials, std::string peer);
  Task<Result<Viewer>> look_up(Viewer viewer, std::string peer);
  std::string cookie_text(const gateway::HttpRequest& request, const std::string& token, Duration life) const;

  gateway::KeyClients& keys_;
  const std::string cookie_;
  const bool encrypted_;
  Sessions sessions_;
  Semaphore confirming_;  // for one task, so that many viewers with one key cause one lookup
};

}  // namespace vnetfs::console
