// A complete node as it runs in vortex-node, on a simulated machine; and a client with an access key, like the command
// line.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "node/client/remote/remote_namespace.h"
#include "node/client/remote/session.h"
#include "node/client/transfer/fetcher.h"
#include "node/client/transfer/storer.h"
#include "node/node.h"
#include "tests/sim/drive.h"
#include "tests/sim/machine.h"
#include "tests/sim/program.h"

namespace vnetfs::sim {

using EnvWrap = std::function<std::unique_ptr<Env>(Env&)>;

class FullNode final : public Program {
 public:
  // `wrap`, if set, replaces the Env that the node uses.
  FullNode(Env& env, node::NodeOptions options, const EnvWrap& wrap)
      : wrapped_(wrap ? wrap(env) : nullptr),
        env_(wrapped_ ? *wrapped_ : env),
        options_(std::move(options)),
        ending_(env.loop()) {}
  Task<void> run() override;
  Task<void> stop() override;
  node::Node* node() { return node_.get(); }

 private:
  const std::unique_ptr<Env> wrapped_;
  Env& env_;
  const node::NodeOptions options_;
  std::unique_ptr<node::Node> node_;
  WaitPoint ending_;
  bool stopping_ = false;
};

struct ClusterPlan {
  std::size_t nodes = 3;
  dht::Topology topology = dht::Topology::all_to_all;
  net::Transport transport = net::Transport::plain;
  std::uint32_t partitions = 16;
  Duration reclaim_grace = std::chrono::hours(1);
  std::uint64_t capacity = 10 * kGiB;  // for chunks; 0: the whole disk
  // Numbers of the machines whose addresses clients know; if empty, the first `nodes` machines.
  std::set<std::size_t> contacts;
  std::set<std::size_t> raw_devices;                    // numbers of the machines whose chunks are on a raw device
  std::map<std::size_t, node::ProgramFormats> formats;  // of the machines that run another version
  EnvWrap wrap;
  node::BackendPlugins backends;
  bool encrypted = false;
  std::uint16_t port = 7400;
  bool accept_old_data = false;
  bool new_root_key = false;
  Duration trash{0};  // unlike real nodes, none by default
  std::uint64_t metadata_memory = node::NodeOptions().metadata_memory;
  std::size_t part_entries = node::NodeOptions().part_entries;
  std::vector<net::NodeLocation> locations;  // the same
  std::uint64_t ledger_backlog = node::NodeOptions().ledger_backlog;
  Duration rereplicate_after = node::NodeOptions().rereplicate_after;
};

// For ClusterPlan::encrypted: two seeds in seven. Draws no random number.
bool encrypts_nodes(const World& world);

// Starts a node on each of the next machines; the first one creates the cluster and the others join. Returns the
// root key when all are members; reports a violation if that takes too long.
node::AccessKeyText start_cluster(World& world, const ClusterPlan& plan);

// Adds the next machine, with a node that joins by this token. is_ready() tells whether a node is in service.
void add_node(World& world, const ClusterPlan& plan, std::string token);
bool is_ready(World& world, std::size_t number);
// Cuts the power of all nodes at once, starts them, and runs until they are ready, for a minute at most.
void cut_power_and_restart(World& world, const ClusterPlan& plan);
// False for a node that is ready but waits, for example because its disk is old.
bool takes_part(World& world, std::size_t number);

// Starts the node on an existing machine again, with the settings of this plan. Kills its process first.
void restart_node(World& world, const ClusterPlan& plan, std::size_t number);

// Adds a machine with a copy of another one's disk, and starts the node on it under the same identity.
Machine& start_copy(World& world, const ClusterPlan& plan, const Backup& drive);

// How a client with this key reaches the cluster.
node::SessionOptions session_options(const ClusterPlan& plan, const node::AccessKeyText& key);

// The id of the only chunk of a file.
Task<Result<ChunkId>> chunk_of_file(node::MetadataClient& files, std::string path, Duration timeout);

struct FullClient {
  FullClient(Env& environment, const ClusterPlan& plan, node::AccessKeyText key);
  Env& env;
  node::Session session;
  node::RemoteMetadataClient files;
  node::RemoteHolders holders;
  node::RemoteNamespace names;
  node::Storer storer;
  node::Fetcher fetcher;
};

}  // namespace vnetfs::sim
