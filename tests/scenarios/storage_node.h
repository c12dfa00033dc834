// A node that serves the file system and stores chunks as an authenticated member, and its client. The records are kept
// by state machines outside the world: nothing is lost, but calls have the delays and unknown outcomes of a cluster.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "node/client/remote/remote_holders.h"
#include "node/client/remote/remote_metadata_client.h"
#include "node/client/transfer/fetcher.h"
#include "node/client/transfer/storer.h"
#include "node/server/service/chunk_service.h"
#include "node/server/service/file_service.h"
#include "node/server/service/local_metadata_client.h"
#include "node/server/service/member_holders.h"
#include "tests/scenarios/test_node.h"
#include "tests/sim/machine.h"
#include "tests/sim/program.h"
#include "tests/support/local_records.h"

namespace vnetfs::sim {

// Facts about the simulated cluster that every member knows.
struct ClusterFacts : FixedCluster {
  ClusterFacts() { client_rights = std::make_shared<node::Rights>(node::Rights::everything()); }
  dht::LocalPartitions* partitions = nullptr;
  dht::LocalRecordsOptions records;
};

// The network side shared by nodes and clients, and the location of chunks.
struct MemberEndpoint final : TestEndpoint, node::ClusterView {
  // `view`: the state of the cluster; without it all nodes are permanent members. `role`: member or client.
  MemberEndpoint(Env& env, const ClusterFacts& facts, std::size_t number, node::ClusterView* view = nullptr,
                 net::Role role = net::Role::member);
  Task<void> stop();

  const dht::Ring& ring() override { return view_ ? view_->ring() : ring_; }
  net::Target target(const NodeId& node) override {
    return view_ ? view_->target(node) : facts.target(facts.number_of(node));
  }
  bool dead(const NodeId& node) override { return view_ && view_->dead(node); }

  const ClusterFacts facts;
  node::RemoteHolders holders;

 private:
  dht::Ring ring_;
  node::ClusterView* view_;
};

// The holders as a member sees them: it has its own chunks without the network. Usable once `all` is set.
struct HoldersOfMember final : node::ChunkHolders {
  std::vector<NodeId> owners(const ChunkId& chunk, std::size_t count) override { return all->owners(chunk, count); }
  bool dead(const NodeId& node) override { return all->dead(node); }
  Task<Result<node::Receipt>> put(NodeId node, ChunkId chunk, std::uint16_t form, Buffer stored,
                                  Duration timeout) override {
    return all->put(node, chunk, form, std::move(stored), timeout);
  }
  Task<Result<node::Receipt>> touch(NodeId node, ChunkId chunk, Duration timeout) override {
    return all->touch(node, chunk, timeout);
  }
  Task<Result<std::vector<node::Receipt>>> sync(NodeId node, std::vector<node::Receipt> staged,
                                                Duration timeout) override {
    return all->sync(node, std::move(staged), timeout);
  }
  Task<Result<node::HeldBytes>> get(NodeId node, ChunkId chunk, std::uint64_t offset, std::uint64_t length,
                                    Duration timeout) override {
    return all->get(node, chunk, offset, length, timeout);
  }
  Task<Result<node::HeldBytes>> get_to_copy(NodeId node, ChunkId chunk, Duration timeout) override {
    return all->get_to_copy(node, chunk, timeout);
  }
  Task<Result<net::EncodedChunk>> encode(NodeId node, net::EncodeChunkRequest request, Buffer stored,
                                         Duration timeout) override {
    return all->encode(node, std::move(request), std::move(stored), timeout);
  }
  std::unique_ptr<node::MemberHolders> all;
};

class StorageNode : public TestNode {
 public:
  // `view`: as for MemberEndpoint.
  StorageNode(Env& env, const ClusterFacts& facts, std::size_t number, node::ClusterView* view = nullptr);

 protected:
  Task<Status> open() override;
  Task<void> close(bool orderly) override;
  // Called before the node listens.
  virtual void add_services() {}
  virtual void damaged(const wal::values::Damage&) {}

  MemberEndpoint end_;
  const std::size_t number_;
  net::Server server_;
  node::ReceiptSealer sealer_;
  std::unique_ptr<node::ChunkStore> store_;
  std::unique_ptr<node::ChunkService> chunk_service_;
  HoldersOfMember holders_;
  dht::LocalRecords records_;
  node::Tree tree_;
  node::Namespace names_;
  node::ChunkRecords chunk_records_;
  node::LocalMetadataClient files_;
  node::ChunkReader reader_;
  node::FileService file_service_;
};

// A client that may send its requests to any node.
struct ClientEndpoint final : node::NodeSelector {
  ClientEndpoint(Env& env, const ClusterFacts& facts, std::size_t number, node::ClusterView* view = nullptr);
  Task<void> stop() { return end.stop(); }

  net::Target next() override { return end.facts.target(1 + current_ % end.facts.nodes); }
  void failed(const net::Target&, const Error&) override { ++current_; }

  MemberEndpoint end;
  node::RemoteMetadataClient files;
  node::Storer storer;
  node::Fetcher fetcher;

 private:
  std::size_t current_;
};

// Creates the root directory before any client starts.
void make_root(World& world, Machine& machine, dht::LocalPartitions& partitions, node::FilePolicy policy);

}  // namespace vnetfs::sim
