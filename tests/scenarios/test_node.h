// The base of all nodes that consist of some layers of the product only. Their members are fixed and have numbers.
// FullNode runs the whole product.
#pragma once

#include <map>
#include "net/memory_credentials.h"
#include "net/peers.h"
#include "net/secure_handshaker.h"
#include "net/server.h"
#include "tests/sim/world.h"

namespace vnetfs::sim {

inline constexpr std::uint16_t kTestNodePort = 7400;

struct FixedCluster {
  std::uint64_t seed = 1;
  std::size_t nodes = 3;
  net::Transport transport = net::Transport::plain;
  bool proven = true;  // identities are authenticated; otherwise any claim is accepted, which is cheaper
  std::shared_ptr<const net::AccessRights> client_rights;

  net::Identity identity(std::size_t number) const;  // of node or client `number`, from 1
  NodeId id(std::size_t number) const;
  net::Target target(std::size_t number) const;
  std::size_t number_of(const NodeId& node) const;  // 0 if unknown
  std::optional<Address> address_of(const NodeId& node) const;

 private:
  // Cached ids, shared by all copies of this object, since creating an identity is slow.
  std::shared_ptr<std::map<std::size_t, NodeId>> ids_ = std::make_shared<std::map<std::size_t, NodeId>>();
};

// The network side of a node or client.
struct TestEndpoint {
  TestEndpoint(Env& env, const FixedCluster& cluster, std::size_t number, std::uint64_t boot_epoch = 0,
               net::Role role = net::Role::member);

  net::Dispatcher dispatcher;
  net::MemoryCredentials credentials;
  const std::unique_ptr<net::Handshaker> handshaker;
  net::NetworkContext net_context;
  net::Peers peers;
};

class TestNode : public Program {
 public:
  Task<void> run() final;
  Task<void> stop() final;

 protected:
  explicit TestNode(Env& env) : env_(env), ending_(env.loop()) {}
  // An error ends the process.
  virtual Task<Status> open() = 0;
  // Also after open() has failed. `orderly`: the node was asked to stop, and not killed.
  virtual Task<void> close(bool orderly) = 0;
  static void listen(net::Server& server);

  Env& env_;

 private:
  WaitPoint ending_;
  bool stopping_ = false;
};

}  // namespace vnetfs::sim
