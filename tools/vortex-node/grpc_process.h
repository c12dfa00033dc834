// Runs the program vortex-grpc for a node (tools/grpc/README.md), and starts it again if it ends.
#pragma once

#include <optional>

#include "base/task_group.h"
#include "node/node.h"
#include "tools/grpc/link.h"
#include "tools/vortex-node/settings.h"

namespace vnetfs {

// The path of vortex-grpc, or an error that tells how to get it.
Result<std::string> find_grpc_program();
// Opens the socket that all nodes of this machine share, if the settings ask for gRPC, and enters its port.
Status listen_for_grpc(NodeSettings& settings);

class GrpcProcess {
 public:
  // `nodes`: on this machine.
  GrpcProcess(Env& env, node::Node& node, const NodeSettings& settings, std::size_t nodes);
  Task<Status> start();
  // Lets it finish the calls in progress.
  Task<void> stop();

 private:
  Task<Status> launch();
  Status spawn();
  // Kills the process if it runs, and returns its exit status.
  int reap();
  Task<void> supervise();
  Task<void> serve_link();
  Task<void> answer(rpc::Question question);
  void count(const rpc::CallCounts& counts);

  Env& env_;
  node::Node& node_;
  const int listener_;
  rpc::ServerOptions options_;
  int pid_ = 0, socket_ = -1;
  std::optional<rpc::Link> link_;  // while there is a process
  bool stopping_ = false;
  TaskGroup supervising_;
};

}  // namespace vnetfs
