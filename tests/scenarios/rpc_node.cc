#include "tests/scenarios/rpc_node.h"

namespace vnetfs::sim {

namespace {

FixedCluster rpc_cluster(const World& world, net::Transport transport) {
  FixedCluster cluster;
  cluster.seed = world.seed();
  cluster.transport = transport;
  return cluster;
}

class SlowEcho {
 public:
  SlowEcho(Env& env, Duration timeout) : env_(&env), timeout_(timeout) {}
  Task<Result<net::Reply<net::Echo>>> operator()(net::RequestContext context, net::EchoRequest request) const {
    auto longest = static_cast<std::uint64_t>(timeout_.count());
    CO_RETURN_IF_ERROR(co_await sleep_for(*env_, Duration(env_->random().below(longest))));
    net::EchoResponse response;
    response.data = std::move(request.data);
    co_return net::Reply<net::Echo>(std::move(response), std::move(context.payload));
  }

 private:
  Env* env_;
  Duration timeout_;
};

Result<net::Reply<net::Echo>> echo_at_once(net::RequestContext& context, net::EchoRequest& request) {
  net::EchoResponse response;
  response.data = std::move(request.data);
  return net::Reply<net::Echo>(std::move(response), std::move(context.payload));
}

}  // namespace

net::Identity RpcNode::identity(const World& world, std::uint32_t number) {
  return rpc_cluster(world, net::Transport::plain).identity(number);
}

RpcNode::RpcNode(Env& e, World& world, std::uint32_t number, RpcSettings settings)
    : TestEndpoint(e, rpc_cluster(world, settings.transport), number, 1),
      env(e),
      server(net_context, *handshaker),
      closing_(e.loop()) {
  if (settings.echo_delay > Duration(0)) {
    dispatcher.on<net::Echo>(SlowEcho(e, settings.echo_delay));
  } else {
    dispatcher.on<net::Echo>(echo_at_once);
  }
}

Status RpcNode::listen() {
  Address everywhere;
  everywhere.port = kRpcPort;
  return server.listen(everywhere);
}

Task<void> RpcNode::stop() {
  closing_.spawn(peers.stop());
  closing_.spawn(server.stop());
  co_await closing_.join();
}

net::EchoRequest echo_request(std::size_t size) {
  net::EchoRequest request;
  request.data.assign(size, 'x');
  return request;
}

}  // namespace vnetfs::sim
