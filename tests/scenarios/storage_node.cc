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

namespace {

dht::Ring ring_of(const ClusterFacts& facts) {
  std::vector<dht::RingNode> members;
  for (std::size_t number = 1; number <= facts.nodes; ++number) members.push_back({facts.id(number), 1, {}});
  return dht::Ring(std::move(members));
}

node::FileServiceOptions service_options(node::ClusterView& view, node::ChunkHolders& holders) {
  node::FileServiceOptions options;
  options.active = [&view] { return node::Redundancy::of(view.ring().disks(), view.ring().machines()); };
  options.holders = &holders;
  options.prove = [&holders](NodeId node, ChunkId chunk, Duration timeout) {
    return node::prove(holders, node, chunk, timeout);
  };
  return options;
}

}  // namespace

MemberEndpoint::MemberEndpoint(Env& env, const ClusterFacts& known, std::size_t number, node::ClusterView* view,
                               net::Role role)
    : TestEndpoint(env, known, number, 0, role),
      facts(known),
      holders(env, peers, *this),
      ring_(view ? dht::Ring() : ring_of(facts)),
      view_(view) {
  net::serve_basics(dispatcher);
}

Task<void> MemberEndpoint::stop() { return peers.stop(); }

StorageNode::StorageNode(Env& env, const ClusterFacts& facts, std::size_t number, node::ClusterView* view)
    : TestNode(env),
      end_(env, facts, number, view),
      number_(number),
      server_(end_.net_context, *end_.handshaker),
      sealer_(as_bytes("receipts of " + std::to_string(facts.seed))),
      records_(env, *facts.partitions, facts.records),
      tree_(env, records_),
      names_(tree_, node::FileHandles(env.clock())),
      chunk_records_(env, records_),
      files_(file_service_, node::Caller::root()),
      reader_(env, files_, holders_),
      file_service_(env, names_, chunk_records_, reader_, sealer_, service_options(end_, holders_)) {}

Task<Status> StorageNode::open() {
  node::ChunkStoreOptions options;
  options.matches_id = node::is_chunk;
  options.on_damage = [this](const wal::values::Damage& damage) { damaged(damage); };
  CO_ASSIGN_OR_RETURN(store_, co_await node::ChunkStore::open(env_, "chunks", std::move(options)));
  NodeId self = end_.facts.id(number_);
  chunk_service_ = std::make_unique<node::ChunkService>(env_, self, *store_, sealer_);
  holders_.all = std::make_unique<node::MemberHolders>(self, *store_, *chunk_service_, end_.holders);
  holders_.own = holders_.all->own;
  holders_.all->encoder().serve(end_.dispatcher);
  chunk_service_->serve(end_.dispatcher);
  file_service_.serve(end_.dispatcher);
  add_services();
  listen(server_);
  co_return Status();
}

Task<void> StorageNode::close(bool) {
  co_await server_.stop();
  co_await file_service_.stop();
  co_await tree_.stop();
  co_await end_.stop();
  if (!store_) co_return;
  Status stopped = co_await store_->stop();
  if (!stopped.ok())
    env_.log().warn("node", "the chunk store failed to stop", Field("why", stopped.error().to_string()));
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
