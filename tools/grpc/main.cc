// vortex-grpc: the process in which a node serves gRPC.
#include <absl/synchronization/mutex.h>
#include <grpc/support/log.h>
#include <signal.h>

#include <iostream>

#include "base/real/runner.h"
#include "base/real/signals.h"
#include "tools/grpc/server.h"

// The allocator is configured as in vortex-node.
extern "C" const char* malloc_conf;
const char* malloc_conf = "background_thread:true,narenas:2";

namespace vnetfs::rpc {
namespace {

Result<node::SessionOptions> check_options(const Result<ServerOptions>& options, const std::string& node_version) {
  if (node_version != VORTEX_VERSION || !options.ok())
    return Error(Code::bad_config, "vortex-grpc has version " VORTEX_VERSION ", but the node has " + node_version);
  node::SessionOptions cluster;
  ASSIGN_OR_RETURN(cluster.addresses.emplace_back(), Address::parse(options->node));
  cluster.key.cluster = options->cluster;
  if (options->plain) cluster.transport = net::Transport::plain;
  return cluster;
}

int refuse_to_start(Link& link, const Error& error) {
  link.send(std::string(error.message()));
  return 2;
}

Task<int> run(Env& env, std::string node_version) {
  Signals signals(env.loop(), {SIGTERM});
  Link link(env.loop(), kLinkDescriptor);
  const auto options = co_await link.receive<ServerOptions>();
  const auto cluster = check_options(options, node_version);
  if (!cluster.ok()) co_return refuse_to_start(link, cluster.error());
  const ServerLimits limits(options->servers);
  Connections connections(env, *options, limits);
  if (const Status loaded = connections.load_certificate(); !loaded.ok())
    co_return refuse_to_start(link, loaded.error());
  link.send(std::string());

  ParentNode parent(env, link);
  gateway::KeyClients keys(env, std::bind_front(&ParentNode::find_key, &parent), *cluster);
  Dispatcher dispatcher(env, parent, keys, connections, limits);
  Server server(env, dispatcher, limits);
  TaskGroup background(env.loop()), accepting(env.loop());
  background.spawn(parent.receive_answers());
  background.spawn(parent.report_and_probe());
  background.spawn(keys.disconnect_unused(options->servers));
  background.spawn(connections.watch());
  accepting.spawn(connections.accept(kListenerDescriptor, std::bind_front(&Server::add_connection, &server)));
  (void)co_await signals.next();
  co_await accepting.stop();
  co_await server.stop();
  co_await connections.stop();
  co_await background.stop();
  co_await keys.stop();
  co_return 0;
}

}  // namespace
}  // namespace vnetfs::rpc

int main(int argc, char** argv) {
  if (argc != 3 || std::string_view(argv[1]) != "--node-version") {
    std::cerr << "vortex-grpc " VORTEX_VERSION " is not started by hand; use 'vortex-node --grpc HOST:PORT'\n";
    return 2;
  }
  ::signal(SIGHUP, SIG_IGN);
  // Any client could fill the log with the libraries' complaints about it.
  if (!std::getenv("GRPC_VERBOSITY")) gpr_set_log_function([](gpr_log_func_args*) {});
  google::protobuf::SetLogHandler(nullptr);
  // Debian's build of it checks the order of mutexes at each lock.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  vnetfs::RealOptions real;
  real.log_level = vnetfs::LogLevel::error;
  vnetfs::Runner runner(real);
  return runner.run_without_signals(vnetfs::rpc::run(runner.env(), argv[2]));
}
