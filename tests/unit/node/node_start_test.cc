// Which settings create a cluster.
#include "node/node.h"

#include <string>

#include "tests/sim/world.h"
#include "tests/unit/test.h"

using namespace vnetfs;

namespace {

node::NodeOptions settings() {
  node::NodeOptions options;
  options.data = "data";
  options.advertise = Address{"m1", 7400};
  options.transport = net::Transport::plain;
  options.partitions = 4;
  options.capacity = kGiB;
  return options;
}

Task<Status> start_and_stop(Env& env, node::NodeOptions options) {
  auto node = co_await node::Node::start(env, std::move(options));
  if (!node.ok()) co_return std::move(node).error();
  co_await (*node)->stop();
  co_return Status();
}

bool refused(const Status& started, const std::string& hint) {
  return started.is(Code::bad_config) && started.error().message().find(hint) != std::string::npos;
}

}  // namespace

TEST_CASE("only an explicit request creates a cluster, not a configuration file that outlives the disk") {
  sim::World world(1);
  sim::Machine& machine = world.add_machine();
  node::NodeOptions options = settings();
  options.create_in_file = true;
  EXPECT(refused(world.run(machine, start_and_stop, options), "mount its disk"));
  options.create = true;
  options.contact = "m2:7400";
  EXPECT(refused(world.run(machine, start_and_stop, options), "contact"));
  options.contact.clear();
  EXPECT(world.run(machine, start_and_stop, options).ok());
  // The same file at later starts.
  options.create = false;
  EXPECT(world.run(machine, start_and_stop, options).ok());
}

TEST_CASE("a missing token file is named, but not what may be a mistyped token") {
  sim::World world(1);
  node::NodeOptions options = settings();
  options.join = "missing/token";
  EXPECT(refused(world.run(world.add_machine(), start_and_stop, options), "token file missing/token"));
  options.join = "xjoin-secret";
  const Status started = world.run(world.machine(1), start_and_stop, options);
  EXPECT(refused(started, "cannot read the token file"));
  EXPECT(!refused(started, options.join));
}
