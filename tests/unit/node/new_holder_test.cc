// A client and a node that has joined since the client has listed the members.
#include "net/messages/admin.h"
#include "tests/unit/node/mount_rig.h"

namespace vnetfs::node {

namespace {

Task<Status> ask_new_holder(Env& env, MountedCluster cluster) {
  const Duration timeout = seconds(10);
  sim::FullClient admin(env, cluster.plan, cluster.key), reader(env, cluster.plan, cluster.key);
  CO_RETURN_IF_ERROR(co_await admin.session.connect(timeout));
  const net::CreateTokenRequest request;
  CO_ASSIGN_OR_RETURN(const auto created, co_await admin.session.ask<net::CreateToken>(request, timeout));
  CO_RETURN_IF_ERROR(co_await reader.session.connect(timeout));
  sim::add_node(*cluster.world, cluster.plan, created.token);
  while (!sim::is_ready(*cluster.world, cluster.world->machines()))
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(10)));
  const NodeId joined = cluster.world->machine(cluster.world->machines()).as<sim::FullNode>().node()->id();
  EXPECT(reader.session.target(joined).address.host.empty());
  const ChunkId chunk = env.random().id();
  const auto answer = co_await reader.holders.get(joined, chunk, 0, 1, timeout);
  EXPECT(answer.is(Code::not_found));
  co_await reader.session.stop();
  co_await admin.session.stop();
  co_return Status();
}

}  // namespace

TEST_CASE("a client reaches a holder that has just joined") { MountRig().run(ask_new_holder); }

}  // namespace vnetfs::node
