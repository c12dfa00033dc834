#include "node/gateway/http/shared_limit.h"

#include <deque>

#include "node/client/remote/client_parts.h"
#include "tests/sim/world.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::gateway;

namespace {

struct SharingRig {
  node::ClientParts& client(std::string user, std::string tenant = "") {
    node::SessionOptions options;
    options.addresses.emplace_back();  // never contacted
    node::ClientParts& added = clients.emplace_back(env, options, seconds(1));
    added.administrator = user == "root";
    added.anonymous = user.starts_with("public");
    added.user = std::move(user);
    added.tenant = std::move(tenant);
    return added;
  }
  std::size_t take_all(const node::ClientParts& taker, std::string_view address = "") {
    const std::size_t before = permits.size();
    while (auto permit = RequestMemory(limit, address).try_acquire(taker, 1)) permits.push_back(std::move(*permit));
    return permits.size() - before;
  }

  Env& env;
  SharedLimit limit{env.loop(), 1000};
  std::deque<node::ClientParts> clients;
  std::deque<KeyPermit> permits;
};

using SharingTest = Task<void> (*)(SharingRig&);

Task<Status> with_sharing_rig(Env& env, SharingTest test) {
  SharingRig rig{env};
  co_await test(rig);
  for (node::ClientParts& client : rig.clients) co_await client.session.stop();
  co_return Status();
}

void run_sharing(SharingTest test) {
  sim::World world(1);
  EXPECT(world.run(world.add_machine(), with_sharing_rig, test).ok());
}

Task<void> take_in_turn(SharingRig& rig) {
  EXPECT_EQ(rig.take_all(rig.client("acme/ada", "acme")), 800);
  EXPECT_EQ(rig.take_all(rig.client("acme/ada", "acme")), 0);
  EXPECT_EQ(rig.take_all(rig.client("acme/bob", "acme")), 80);
  for (int i = 0; i < 10; ++i) rig.take_all(rig.client("acme/" + std::to_string(i), "acme"));
  EXPECT_EQ(rig.limit.used(), 889);
  for (int i = 0; i < 10; ++i) rig.take_all(rig.client("public" + std::to_string(i)));
  EXPECT_EQ(rig.take_all(rig.client("eve")), 10);
  EXPECT_EQ(rig.take_all(rig.client("root")), 127);
  co_return;
}

Task<void> visit_in_turn(SharingRig& rig) {
  const node::ClientParts& bucket = rig.client("public");
  EXPECT_EQ(rig.take_all(bucket, "192.0.2.1"), 728);
  EXPECT_EQ(rig.take_all(bucket, "192.0.2.2"), 66);
  rig.permits.clear();
  EXPECT_EQ(rig.take_all(rig.client("ada"), "192.0.2.1"), 800);
  co_return;
}

Task<void> wait_for_one(SharingRig& rig, node::ClientParts& client, std::string& admitted) {
  auto permit = co_await rig.limit.acquire(client, 1);
  EXPECT((permit.ok() || permit.is(Code::busy)));
  if (!permit.ok()) co_return;
  rig.permits.push_back(std::move(*permit));
  admitted += client.user;
}

Task<void> wait_in_turn(SharingRig& rig) {
  rig.permits.push_back(*rig.limit.try_acquire(rig.client("a"), 2));
  KeyPermit rest = *rig.limit.try_acquire(rig.client("root"), 998);
  std::string admitted;
  TaskGroup waiting(rig.env.loop());
  for (const char* user : {"a", "a", "b", "b", "c"}) waiting.spawn(wait_for_one(rig, rig.client(user), admitted));
  EXPECT((co_await sleep_for(rig.env, seconds(20))).ok());
  rest.shrink_to(994);
  co_await waiting.join();
  EXPECT_EQ(admitted, "bcba");
  EXPECT_EQ(rig.limit.refusals(), 1);
}

Task<void> borrow_in_turn(SharingRig& rig) {
  using enum node::TransferMemory::Term;
  KeyPermit slow = *rig.limit.try_acquire(rig.client("a"), 0), fast = *rig.limit.try_acquire(rig.client("b"), 0);
  EXPECT((slow.try_borrow(125, unknown) && !slow.try_borrow(126, unknown)));
  EXPECT((fast.try_borrow(250, brief) && !fast.try_borrow(251, brief)));
  EXPECT(slow.try_borrow(100, unknown));
  EXPECT_EQ(rig.take_all(rig.client("c")), 800);
  co_return;
}

}  // namespace

TEST_CASE("users, tenants and anonymous clients each leave memory to others, and all to administrators") {
  run_sharing(take_in_turn);
}
TEST_CASE("released memory goes to the user that has the least") { run_sharing(wait_in_turn); }
TEST_CASE("borrowed memory is limited, and delays no request") { run_sharing(borrow_in_turn); }
TEST_CASE("an anonymous client leaves memory to the other visitors of its bucket") { run_sharing(visit_in_turn); }
