// A test cluster of real processes on the local machine. Everything is in one directory: cluster.json (the processes),
// client.json (for `vortex --config`), s3.env (variables for S3 clients, to be sourced), and node-1, node-2, ... with
// the data of each node, beside its log. Machines with several disks have alpha/disk1, alpha/disk2, ... instead.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "tools/dev/child.h"

namespace vnetfs::dev {

// A machine: one vortex-node, which is a node itself or supervises one for each disk.
struct DevNode {
  std::size_t index = 0;  // from 1
  Child child;
  std::string address;
  std::string data;

  // Where the node serves HTTP: 1000 ports above its address, or below if that would exceed 65535.
  std::string http() const;
  // The same for gRPC, with 2000 ports.
  std::string grpc() const;
  // alpha, beta, ...
  std::string machine() const;
};

struct DevDisk {
  std::string name, address, data;
};

struct ClusterOptions {
  std::size_t nodes = 5;           // machines
  std::size_t disks = 0;           // of each machine; 0: one, without a supervisor
  std::size_t zones = 0;           // the nodes are assigned to zone-1, zone-2, … in turn; 0: to none
  std::uint16_t base_port = 7400;  // node I listens on base_port + I - 1
  std::string topology = "all-to-all";
  std::string transport = "tls";
  bool grpc = false;
  std::vector<std::string> more;  // further options, passed to every node at every start
};

inline constexpr std::size_t kDevNodesMax = 100;

class Cluster {
 public:
  // Fails with `exists` if the directory already contains a cluster.
  static Result<Cluster> create(std::string directory, ClusterOptions options);
  // Fails with `not_found` if the directory contains no cluster.
  static Result<Cluster> open(std::string directory);
  bool serves_grpc() const { return options_.grpc; }

  const std::vector<DevNode>& nodes() const { return nodes_; }
  std::vector<DevDisk> disks_of(const DevNode& node) const;
  std::string zone_of(const DevNode& node) const;
  bool has_several_disks() const { return options_.disks > 1; }
  std::string root_key_file() const { return state_of(nodes_.front()) + "/root.key"; }
  std::string client_config() const { return directory_ + "/client.json"; }
  std::string s3_environment() const { return directory_ + "/s3.env"; }

  // Fail with `not_found` if there is no such node. Do nothing if it already has the requested state.
  Status start(std::size_t index);
  Status stop(std::size_t index);
  Status kill(std::size_t index);
  // Kills the node of one disk, counted through all machines. Its supervisor restarts it.
  Status kill_disk(std::size_t index);
  // Adds a node and returns its index.
  Result<std::size_t> add();
  // Kills all nodes and removes the directory.
  Status down();

 private:
  explicit Cluster(std::string directory) : directory_(std::move(directory)) {}
  // The state directory. Credentials are not kept with encrypted data.
  std::string state_of(const DevNode& node) const;
  Result<DevNode*> find(std::size_t index);
  // Enters the node into cluster.json, which other processes may have changed.
  Status record(const DevNode& node);
  // A file with a token for the next node.
  Result<std::string> join_token_file() const;
  Status launch(DevNode& node, const std::vector<std::string>& first_time);
  // Writes root_key_file(), which an encrypted node does not.
  Status unseal_root_key() const;
  Status end(std::size_t index, int signal);
  Status save() const;
  Status save_client() const;
  Status save_s3_environment() const;

  std::string directory_;
  ClusterOptions options_;
  std::vector<DevNode> nodes_;
};

}  // namespace vnetfs::dev
