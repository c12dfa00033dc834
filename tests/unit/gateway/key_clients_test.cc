#include "node/gateway/http/key_clients.h"

#include "tests/sim/world.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::gateway;

namespace {

struct Lookups {
  int all = 0;
  int refused = 0;
};

Task<Result<net::AccessKey>> look_up(Lookups* lookups, std::string id) {
  ++lookups->all;
  if (id.starts_with("unknown")) co_return Code::not_found;
  co_return net::AccessKey();
}

// Names unknown keys from one address, and then known ones from there and from another address.
Task<void> guess_keys(Env& env, Lookups* lookups) {
  auto find = [lookups](std::string id) { return look_up(lookups, std::move(id)); };
  KeyClients keys(env, find, node::SessionOptions());
  auto used = co_await keys.find("used", "a");
  EXPECT(used.ok());
  for (int i = 0; i < 1000; ++i) {
    auto key = co_await keys.find("unknown" + std::to_string(i), "a");
    if (key.is(Code::busy)) ++lookups->refused;
  }
  Status slept = co_await sleep_for(env, seconds(40));
  EXPECT(slept.ok());
  used = co_await keys.find("used", "a");
  EXPECT(used.ok());
  auto fresh = co_await keys.find("new", "a");
  EXPECT(fresh.is(Code::busy));
  fresh = co_await keys.find("new", "b");
  EXPECT(fresh.ok());
  slept = co_await sleep_for(env, seconds(40));
  EXPECT(slept.ok());
  fresh = co_await keys.find("unknown", "a");
  EXPECT(fresh.is(Code::not_found));
  co_await keys.stop();
}

// Each key is looked up for as long as it has a client.
Task<void> leave_client_unused(Env& env, std::string id, Lookups* lookups) {
  auto find = [lookups, id](std::string) { return look_up(lookups, id); };
  node::SessionOptions nowhere;
  nowhere.addresses.emplace_back();
  KeyClients keys(env, find, nowhere);
  const net::Secret secret{};
  auto client = co_await keys.client(id, secret);
  EXPECT(!client.ok());
  co_await keys.disconnect_unused();
  co_await keys.stop();
}

Task<Result<net::AccessKey>> look_up_slowly(Env* env, Lookups* lookups, std::string id) {
  CO_RETURN_IF_ERROR(co_await sleep_for(*env, milliseconds(5)));
  co_return co_await look_up(lookups, std::move(id));
}

Task<void> use_new_key(KeyClients& keys, Lookups* lookups) {
  auto key = co_await keys.find("new", "a");
  lookups->refused += !key.ok();
}

Task<void> begin_many_connections(Env& env, Lookups* lookups) {
  KeyClients keys(env, std::bind_front(look_up_slowly, &env, lookups), node::SessionOptions());
  TaskGroup connections(env.loop());
  for (int i = 0; i < 100; ++i) connections.spawn(use_new_key(keys, lookups));
  co_await connections.join();
  co_await keys.stop();
}

}  // namespace

TEST_CASE("many connections that begin with one key share its lookup") {
  sim::World world(1);
  Lookups lookups;
  world.add_machine().start(sim::program(begin_many_connections, &lookups));
  world.run_for(seconds(1));
  EXPECT_EQ(lookups.refused, 0);
  EXPECT_EQ(lookups.all, 1);
}

TEST_CASE("the client of a revoked key is disconnected at once, and an unused one later") {
  Lookups revoked, valid;
  sim::World world(1);
  world.add_machine().start(sim::program(leave_client_unused, std::string("unknown"), &revoked));
  world.add_machine().start(sim::program(leave_client_unused, std::string("valid"), &valid));
  world.run_for(std::chrono::hours(1));
  EXPECT_EQ(revoked.all, 1);
  EXPECT_LT(100, valid.all);
  EXPECT_LT(valid.all, 130);
}

TEST_CASE("an address cannot cause any number of lookups with unknown keys") {
  sim::World world(1);
  Lookups lookups;
  world.add_machine().start(sim::program(guess_keys, &lookups));
  world.run_for(seconds(100));
  EXPECT_EQ(lookups.refused, 1000 - 32);
  EXPECT_EQ(lookups.all, 32 + 4);
}
