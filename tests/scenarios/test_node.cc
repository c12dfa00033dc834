#include "tests/scenarios/test_node.h"

#include "base/hash.h"
#include "tests/scenarios/open_handshaker.h"

namespace vnetfs::sim {

net::Identity FixedCluster::identity(std::size_t number) const {
  Dice dice(seed, "identity", number);
  return net::Identity::generate(dice);
}

NodeId FixedCluster::id(std::size_t number) const {
  auto known = ids_->find(number);
  if (known == ids_->end()) known = ids_->emplace(number, identity(number).id()).first;
  return known->second;
}

net::Target FixedCluster::target(std::size_t number) const {
  Address address;
  address.host = "m" + std::to_string(number);
  address.port = kTestNodePort;
  return net::Target(id(number), address);
}

std::size_t FixedCluster::number_of(const NodeId& node) const {
  for (std::size_t number = 1; number <= nodes; ++number)
    if (id(number) == node) return number;
  return 0;
}

namespace {

net::Secret cluster_secret(const FixedCluster& facts) {
  Dice dice(facts.seed, "cluster secret");
  return net::Secret::random(dice);
}

// All clients use the same key, which permits everything.
constexpr const char* kClientKey = "client";
net::Secret client_secret(const FixedCluster& facts) {
  Dice dice(facts.seed, "client secret");
  return net::Secret::random(dice);
}

ClusterId cluster_id(const FixedCluster& facts) { return sha256(as_bytes("cluster " + std::to_string(facts.seed))); }

net::MemoryCredentials credentials_of(const FixedCluster& facts, net::Role role) {
  if (role == net::Role::client) return net::MemoryCredentials();
  net::MemoryCredentials credentials(cluster_id(facts), cluster_secret(facts));
  net::AccessKey key;
  key.secret = client_secret(facts);
  key.rights = facts.client_rights;
  credentials.add_access_key(kClientKey, std::move(key));
  return credentials;
}

net::LocalEndpoint local_end(const FixedCluster& facts, std::size_t number, std::uint64_t boot_epoch, net::Role role) {
  net::LocalEndpoint local;
  if (role == net::Role::member) local.identity = facts.identity(number);
  local.transport = facts.transport;
  local.boot_epoch = boot_epoch;
  return local;
}

net::PresentedCredential presented_by(const FixedCluster& facts, net::Role role) {
  net::PresentedCredential presented;
  if (role == net::Role::member) return presented;
  presented.credential_kind = net::CredentialKind::access_key;
  presented.credential = kClientKey;
  presented.secret = client_secret(facts);
  presented.cluster = cluster_id(facts);
  return presented;
}

std::unique_ptr<net::Handshaker> handshaker_of(Env& env, const FixedCluster& facts, std::size_t number,
                                               std::uint64_t boot_epoch, net::Role role,
                                               net::MemoryCredentials& credentials) {
  if (!facts.proven) return std::make_unique<OpenHandshaker>(facts.id(number), facts.target(number).address);
  return std::make_unique<net::SecureHandshaker>(env.random(), local_end(facts, number, boot_epoch, role), credentials,
                                                 presented_by(facts, role));
}

}  // namespace

std::optional<Address> FixedCluster::address_of(const NodeId& node) const {
  const std::size_t number = number_of(node);
  return number == 0 ? std::nullopt : std::optional(target(number).address);
}

TestEndpoint::TestEndpoint(Env& env, const FixedCluster& cluster, std::size_t number, std::uint64_t boot_epoch,
                           net::Role role)
    : credentials(credentials_of(cluster, role)),
      handshaker(handshaker_of(env, cluster, number, boot_epoch, role, credentials)),
      net_context(env, dispatcher),
      peers(net_context, *handshaker) {}

Task<void> TestNode::run() {
  const Status opened = co_await open();
  if (!opened.ok() && !opened.is(Code::cancelled)) env_.fail_stop(opened.error().to_string());
  bool orderly = opened.ok();
  if (opened.ok() && !stopping_) orderly = co_await ending_.wait();
  co_await close(orderly);
}

Task<void> TestNode::stop() {
  stopping_ = true;
  ending_.wake();
  co_return;
}

void TestNode::listen(net::Server& server) {
  Address everywhere;
  everywhere.port = kTestNodePort;
  const Status listening = server.listen(everywhere);
  CHECK_MSG(listening.ok(), listening.error().to_string());
}

}  // namespace vnetfs::sim
