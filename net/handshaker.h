// The interface of handshakes, which authenticate a connection before it becomes a channel.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "base/loop_scheduler.h"
#include "base/network.h"
#include "net/messages/levels.h"
#include "net/messages/method.h"

namespace vnetfs::net {

// The rights of an access key. Defined by higher modules and only stored here.
struct AccessRights {
  virtual ~AccessRights() = default;
  // Administrators are served even if other clients use up their share of the node's limits.
  virtual bool administrator() const { return false; }
  // Empty if the key belongs to none.
  virtual std::string_view tenant() const { return {}; }
  virtual std::string_view user() const { return {}; }
};

inline std::string share_of_tenant(std::string_view tenant) { return std::string(tenant).append("/"); }

// The name under which an access key gets its share of a limit. All keys of a tenant have one share together, and so
// have those of a user without a tenant. What a client appends to the id of its key, behind a colon, does not count.
inline std::string share_of(const AccessRights* rights, const std::string& key) {
  if (rights && !rights->tenant().empty()) return share_of_tenant(rights->tenant());
  if (rights && !rights->user().empty() && !rights->administrator()) return std::string("/").append(rights->user());
  return key.substr(0, key.find(':'));
}

// The client to which the processor time for an access key is charged.
inline LoopClient loop_client_of(const AccessRights* rights, const std::string& key) {
  if (!rights || rights->administrator()) return {};
  return {share_of(rights, key), std::string(rights->user())};
}

// The purpose of a connection, chosen by the side that connects.
enum class Purpose : std::uint8_t { control, bulk };
constexpr Purpose max_enum_value(Purpose) { return Purpose::bulk; }

// What the handshake has proven about the peer.
struct PeerInfo {
  NodeId id;  // SHA-256 of its public key; zero if it has none
  Role role = Role::unauthenticated;
  std::uint16_t version = 0;  // the negotiated protocol version
  ClusterId cluster;
  std::string credential;  // id of the access key or join token; empty for members
  bool encrypted = false;
  Address address;               // the remote address of the connection
  Address advertised;            // where the peer says it listens; empty if it does not
  std::uint64_t boot_epoch = 0;  // as reported by the peer; zero for clients
  Purpose purpose = Purpose::control;
  // The epoch of the proven cluster secret. An older epoch than ours means that the peer has yet to fetch the new
  // secret.
  std::uint32_t cluster_key_epoch = 0;
  LevelRange levels;                           // of its program
  std::shared_ptr<const AccessRights> rights;  // rights of a client's access key
  // The access key could not be looked up, so it may have been revoked. Until it is confirmed, only the methods in
  // kDiagnosticMethods are served.
  bool unconfirmed = false;

  PeerInfo() = default;

  std::string_view tenant() const { return rights ? rights->tenant() : std::string_view(); }
  std::string share() const { return share_of(rights.get(), credential); }
  bool may_call(const MethodInfo& method) const {
    return net::may_call(role, method.caller, rights && rights->administrator());
  }
};

// An authenticated connection. Nothing has been read beyond the handshake.
struct AuthenticatedConnection {
  std::unique_ptr<Connection> connection;
  PeerInfo peer;

  AuthenticatedConnection(std::unique_ptr<Connection> stream, PeerInfo info)
      : connection(std::move(stream)), peer(std::move(info)) {}
};

// Several handshakes can run at the same time. Both calls return `cancelled` as soon as the task is cancelled; cancel
// them to limit their time. On failure the connection is closed. The error contains only what the caller may know
// (`wrong_cluster`, `unauthenticated`, `expired`, `unsupported_version`, `bad_message`, …).
class Handshaker {
 public:
  virtual ~Handshaker() = default;
  // `expected`: the required id of the peer; without it, any member of the cluster is accepted.
  virtual Task<Result<AuthenticatedConnection>> as_client(std::unique_ptr<Connection> connection,
                                                          std::optional<NodeId> expected, Purpose purpose) = 0;
  virtual Task<Result<AuthenticatedConnection>> as_server(std::unique_ptr<Connection> connection) = 0;
};

}  // namespace vnetfs::net
