// A cluster of nodes that only store records, in this process, with a client. Each node has its own thread.
#pragma once

#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/real/runner.h"
#include "dht/groups/host.h"
#include "dht/heartbeat/failure_detector.h"
#include "dht/members/member_directory.h"
#include "dht/partition/partition_machine.h"
#include "dht/records_client/records_client.h"
#include "dht/records_client/records_server.h"
#include "dht/records_client/remote_partition_client.h"
#include "net/memory_credentials.h"
#include "net/peers.h"
#include "net/secure_handshaker.h"
#include "net/server.h"

namespace vnetfs::bench {

// The network endpoint of a member, with its own event loop.
class RecordsEndpoint {
 public:
  // The identity is derived from the number, so that it survives a restart.
  explicit RecordsEndpoint(std::uint64_t number, std::uint64_t boot_epoch = 1);
  Env& env() { return runner_.env(); }
  const NodeId& id() const { return id_; }

 protected:
  Runner runner_;
  NodeId id_;
  net::Dispatcher dispatcher_;
  net::MemoryCredentials credentials_;
  net::SecureHandshaker handshaker_;
  net::NetworkContext net_context_;
  net::Peers peers_;

 private:
  net::LocalEndpoint local_end(std::uint64_t number, std::uint64_t boot_epoch);
};

// The addresses of all nodes.
using Targets = std::vector<net::Target>;

class RecordsNode final : public RecordsEndpoint {
 public:
  RecordsNode(std::uint64_t number, std::uint64_t boot_epoch, std::string directory, std::uint32_t partitions);
  ~RecordsNode();

  // Starts the thread, which runs until the node is destroyed. Returns the address.
  Result<net::Target> listen();
  // Opens the data on disk. The `creator` creates missing partitions, with itself and two other nodes as voters.
  // Returns the seconds that opening took.
  Result<double> join(Targets all_nodes, bool creator);

 private:
  Task<int> live();
  Task<Status> open();
  Task<Status> create_partitions();
  Targets members_of(std::uint32_t partition) const;
  Task<Status> grow(std::uint32_t partition);
  Task<void> close();
  void fill_directory();
  dht::AddressOf addresses() const;

  const std::uint64_t boot_epoch_;
  const std::string directory_path_;
  const std::uint32_t partitions_;
  Targets all_nodes_;
  bool creator_ = false;
  double opening_ = 0;
  dht::MemberDirectory directory_;
  std::unique_ptr<net::Server> server_;
  std::unique_ptr<dht::FailureDetector> failure_detector_;
  dht::PartitionMachineFactory machines_;
  dht::PartitionTable table_;
  std::unique_ptr<dht::groups::Host> host_;
  std::unique_ptr<dht::RecordsServer> records_;
  WaitPoint changed_;
  bool joined_ = false, leaving_ = false;
  std::promise<Result<net::Target>> listening_;
  std::promise<Result<double>> ready_;
  std::thread thread_;
};

class BenchClient final : public RecordsEndpoint {
 public:
  explicit BenchClient(Targets all_nodes);
  using Work = std::function<Task<Result<double>>(Env&, dht::RecordsClient&)>;
  Result<double> run(const Work& work);

 private:
  Task<Result<double>> body(const Work& work);
  dht::PartitionTable table_;
  dht::RemotePartitionClient port_;
  dht::RecordsClient client_;
};

struct RecordsClusterOptions {
  std::string directory;  // has one subdirectory per node
  std::size_t nodes = 3;
  std::uint32_t partitions = 16;
  std::uint64_t boot_epoch = 1;  // increased when the directory is reused
};

class RecordsCluster {
 public:
  // Starts the nodes and waits until every partition has a leader. `opening` is set to the longest time a node took to
  // open its data.
  static Result<std::unique_ptr<RecordsCluster>> start(const RecordsClusterOptions& options, double* opening = nullptr);
  const Targets& targets() const { return targets_; }

 private:
  std::vector<std::unique_ptr<RecordsNode>> nodes_;
  Targets targets_;
};

}  // namespace vnetfs::bench
