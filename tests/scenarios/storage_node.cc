#include "tests/scenarios/storage_node.h"

#include <utility>

#include "base/hash.h"
#include "base/log.h"
#include "net/basic_service.h"
#include "node/model/access/rights.h"
#include "tests/scenarios/open_handshaker.h"
#include "tests/sim/dice.h"
#include "tests/sim/world.h"

namespace vnetfs::sim {

net::Identity ClusterFacts::identity(std::size_t number) const {
  Dice dice(seed, "identity", number);
  return net::Identity::generate(dice);
}

NodeId ClusterFacts::id(std::size_t number) const {
  auto known = ids_->find(number);
  if (known == ids_->end()) known = ids_->emplace(number, identity(number).id()).first;
  return known->second;
}

net::Target ClusterFacts::target(std::size_t number) const {
  Address address;
  address.host = "m" + std::to_string(number);
  address.port = kStoragePort;
  return net::Target(id(number), address);
}

std::size_t ClusterFacts::number_of(const NodeId& node) const {
  for (std::size_t number = 1; number <= nodes; ++number)
    if (id(number) == node) return number;
  return 0;
}

namespace {

net::Secret cluster_secret(const ClusterFacts& facts) {
  Dice dice(facts.seed, "cluster secret");
  return net::Secret::random(dice);
}

// All clients use the same key, which permits everything.
constexpr const char* kClientKey = "client";
net::Secret client_secret(const ClusterFacts& facts) {
  Dice dice(facts.seed, "client secret");
  return net::Secret::random(dice);
}

ClusterId cluster_id(const ClusterFacts& facts) { return sha256(as_bytes("cluster " + std::to_string(facts.seed))); }

net::MemoryCredentials credentials_of(const ClusterFacts& facts, net::Role role) {
  if (role == net::Role::client) return net::MemoryCredentials();
  net::MemoryCredentials credentials(cluster_id(facts), cluster_secret(facts));
  net::AccessKey key;
  key.secret = client_secret(facts);
  key.rights = std::make_shared<node::Rights>(node::Rights::everything());
  credentials.add_access_key(kClientKey, std::move(key));
  return credentials;
}

net::LocalEndpoint local_end(const ClusterFacts& facts, std::size_t number, net::Role role) {
  net::LocalEndpoint local;
  if (role == net::Role::member) local.identity = facts.identity(number);
  local.transport = facts.transport;
  return local;
}

net::PresentedCredential presented_by(const ClusterFacts& facts, net::Role role) {
  net::PresentedCredential presented;
  if (role == net::Role::member) return presented;
  presented.credential_kind = net::CredentialKind::access_key;
  presented.credential = kClientKey;
  presented.secret = client_secret(facts);
  presented.cluster = cluster_id(facts);
  return presented;
}

std::unique_ptr<net::Handshaker> handshaker_of(Env& env, const ClusterFacts& facts, std::size_t number, net::Role role,
                                               net::MemoryCredentials& credentials) {
  if (!facts.proven) return std::make_unique<OpenHandshaker>(facts.id(number), facts.target(number).address);
  return std::make_unique<net::SecureHandshaker>(env.random(), local_end(facts, number, role), credentials,
                                                 presented_by(facts, role));
}

dht::Ring ring_of(const ClusterFacts& facts) {
  std::vector<dht::RingNode> members;
  for (std::size_t number = 1; number <= facts.nodes; ++number) members.push_back({facts.id(number), 1, ""});
  return dht::Ring(std::move(members));
}

node::FileServiceOptions service_options(const ClusterFacts& facts, node::ChunkHolders& holders) {
  node::FileServiceOptions options;
  std::size_t nodes = facts.nodes;
  options.active_nodes = [nodes] { return nodes; };
  options.holders = &holders;
  options.prove = [&holders](NodeId node, ChunkId chunk, Duration timeout) {
    return node::prove(holders, node, chunk, timeout);
  };
  return options;
}

}  // namespace

MemberEndpoint::MemberEndpoint(Env& env, const ClusterFacts& known, std::size_t number, node::ClusterView* view,
                               net::Role role)
    : facts(known),
      credentials(credentials_of(facts, role)),
      handshaker(handshaker_of(env, facts, number, role, credentials)),
      net_context(env, dispatcher),
      peers(net_context, *handshaker),
      holders(env, peers, *this),
      ring_(view ? dht::Ring() : ring_of(facts)),
      view_(view) {
  net::serve_basics(dispatcher);
}

Task<void> MemberEndpoint::stop() { return peers.stop(); }

StorageNode::StorageNode(Env& env, const ClusterFacts& facts, std::size_t number)
    : env_(env),
      end_(env, facts, number),
      number_(number),
      server_(end_.net_context, *end_.handshaker),
      sealer_(as_bytes("receipts of " + std::to_string(facts.seed))),
      records_(env, *facts.partitions, facts.records),
      tree_(env, records_),
      names_(tree_, node::FileHandles(env.clock())),
      chunk_records_(env, records_),
      files_(file_service_, node::Caller::root()),
      reader_(env, files_, holders_),
      file_service_(env, names_, chunk_records_, reader_, sealer_, service_options(facts, holders_)),
      ending_(env.loop()) {}

Task<void> StorageNode::run() {
  node::ChunkStoreOptions options;
  options.matches_id = node::is_chunk;
  auto store = co_await node::ChunkStore::open(env_, "chunks", std::move(options));
  if (store.ok()) {
    store_ = std::move(*store);
    NodeId self = end_.facts.id(number_);
    chunk_service_ = std::make_unique<node::ChunkService>(env_, self, *store_, sealer_);
    holders_.all = std::make_unique<node::MemberHolders>(self, *store_, *chunk_service_, end_.holders);
    chunk_service_->serve(end_.dispatcher);
    file_service_.serve(end_.dispatcher);
    Address everywhere;
    everywhere.port = kStoragePort;
    Status listening = server_.listen(everywhere);
    CHECK_MSG(listening.ok(), listening.error().to_string());
    if (!stopping_) co_await ending_.wait();
  } else if (!store.is(Code::cancelled)) {
    env_.fail_stop(store.error().to_string());
  }
  co_await server_.stop();
  co_await file_service_.stop();
  co_await tree_.stop();
  co_await end_.stop();
  if (!store_) co_return;
  Status stopped = co_await store_->stop();
  if (!stopped.ok())
    env_.log().warn("node", "the chunk store failed to stop", Field("why", stopped.error().to_string()));
}

Task<void> StorageNode::stop() {
  stopping_ = true;
  ending_.wake();
  co_return;
}

ClientEndpoint::ClientEndpoint(Env& env, const ClusterFacts& facts, std::size_t number, node::ClusterView* view)
    : end(env, facts, number, view, net::Role::client),
      files(env, end.peers, *this),
      storer(env, files, end.holders),
      fetcher(env, files, end.holders),
      current_(number) {}

void make_root(World& world, Machine& machine, dht::LocalPartitions& partitions, node::FilePolicy policy) {
  auto body = [](Env& env, dht::LocalPartitions* in, node::FilePolicy with) -> Task<Status> {
    dht::LocalRecords records(env, *in);
    node::Tree tree(env, records);
    Status made = co_await tree.create_root(node::Attributes(), with, seconds(10));
    co_await tree.stop();
    co_return made;
  };
  Status made = world.run(machine, body, &partitions, policy);
  CHECK_MSG(made.ok(), made.error().to_string());
}

}  // namespace vnetfs::sim
