// Which settings create a cluster.
#include "node/node.h"

#include <string>

#include "node/model/access/access_key.h"
#include "tests/sim/program.h"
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

Task<void> start_until_cut(Env& env, node::NodeOptions options) {
  (void)(co_await start_and_stop(env, std::move(options))).ok();
}

Task<Status> find_key_and_bucket(Env& env, node::NodeOptions options) {
  CO_ASSIGN_OR_RETURN(auto started, co_await node::Node::start(env, std::move(options)));
  const auto bucket = co_await started->list_names("/photos", "");
  const auto key = co_await started->find_access_key("admin");
  const auto file = co_await started->read_credential("root.key");
  co_await started->stop();
  if (!bucket.ok() || !key.ok() || !file.ok()) co_return Code::not_found;
  CO_ASSIGN_OR_RETURN(const node::AccessKeyText root, node::AccessKeyText::parse(*file));
  if (!(root.secret == key->secret) || node::s3_secret_of(*key) != "open sesame") co_return Code::unauthenticated;
  co_return Status();
}

bool refused(const Status& started, const std::string& hint) {
  return started.is(Code::bad_config) && started.error().message().contains(hint);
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

TEST_CASE("a power cut during the first start loses neither the key nor the buckets") {
  constexpr int kCuts = 24;
  node::NodeOptions first = settings();
  first.create = true;
  first.root_login = {"admin", "open sesame"};
  first.buckets = {"photos"};
  sim::World undisturbed(1);
  REQUIRE(undisturbed.run(undisturbed.add_machine(), start_and_stop, first).ok());
  for (int cut = 1; cut <= kCuts; ++cut) {
    sim::World world(1);
    sim::Machine& machine = world.add_machine();
    machine.start(sim::program(start_until_cut, first));
    world.run_for(undisturbed.now() * cut / kCuts);
    machine.power_cut();
    // Once the cluster exists, the settings of the first start are not needed.
    Status found = world.run(machine, find_key_and_bucket, settings());
    if (refused(found, "does not belong")) found = world.run(machine, find_key_and_bucket, first);
    EXPECT(found.ok());
  }
}
