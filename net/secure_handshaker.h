// The handshake of production: TLS unless it is disabled, then Hello, in which both sides authenticate.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "base/random.h"
#include "net/credentials.h"
#include "net/frame.h"
#include "net/hello.h"
#include "net/tls_context.h"

namespace vnetfs::net {

enum class Transport { tls, plain };

// How this side describes itself.
struct LocalEndpoint {
  std::optional<Identity> identity;  // required for nodes and joiners
  std::uint64_t boot_epoch = 0;
  Address advertised;
  // `plain` connects without TLS and accepts both; `tls` requires TLS in both directions, except on private
  // connections. Joining always uses TLS.
  Transport transport = Transport::tls;
  std::uint16_t version_min = kVersionOldest;
  std::uint16_t version_max = kVersion;
  LevelRange levels = kProgramLevels;
};

// The credential that this side presents when it connects. For members the secret comes from Credentials.
struct PresentedCredential {
  CredentialKind credential_kind = CredentialKind::cluster_secret;
  std::string credential;  // id of the access key or join token
  Secret secret;           // secret of that key or token
  ClusterId cluster;       // for clients and joiners: the required cluster; zero if a client does not know it
};

// The stream of a handshake, for either side.
struct HelloStream {
  Connection& stream;
  std::optional<Id> binding;          // channel binding; nothing without TLS
  std::optional<NodeId> tls_peer;     // node id proven by TLS
  std::optional<std::uint8_t> first;  // first byte, if it was read already
};

class SecureHandshaker final : public Handshaker {
 public:
  // The credentials must outlive it.
  SecureHandshaker(Random& random, LocalEndpoint local, Credentials& credentials, PresentedCredential presented);

  // Changes the credential for later connections: a joiner becomes a member, or a member fetches a new secret.
  void present(PresentedCredential presented) { presented_ = std::move(presented); }
  void advertise(Address address) { local_.advertised = std::move(address); }

  Task<Result<AuthenticatedConnection>> as_client(std::unique_ptr<Connection> connection,
                                                  std::optional<NodeId> expected, Purpose purpose) override;
  Task<Result<AuthenticatedConnection>> as_server(std::unique_ptr<Connection> connection) override;

 private:
  Task<Result<AuthenticatedConnection>> accept_tls(std::unique_ptr<Connection> connection, std::uint8_t first);

  Random& random_;
  LocalEndpoint local_;
  Credentials& credentials_;
  PresentedCredential presented_;
  // Created on first use, because it takes memory and a signature.
  const TlsContext& tls();
  std::optional<TlsContext> tls_;
};

// The two sides of Hello, with or without TLS. All arguments must outlive the call.
Task<Result<PeerInfo>> initiate_hello(Random& random, const LocalEndpoint& local, Credentials& credentials,
                                      PresentedCredential presented, HelloStream over, std::optional<NodeId> expected,
                                      Purpose purpose);
// On failure the peer has been told what it may know.
Task<Result<PeerInfo>> accept_hello(Random& random, const LocalEndpoint& local, Credentials& credentials,
                                    HelloStream over);

}  // namespace vnetfs::net
