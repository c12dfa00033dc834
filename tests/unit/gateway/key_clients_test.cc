#include "node/gateway/http/key_clients.h"

#include <array>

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

Task<void> name_unknown_keys(Env& env, KeyClients& keys) {
  while (true) {
    const auto key = co_await keys.find("unknown" + env.random().id().hex(), "a");
    if (!key.is(Code::not_found)) co_return;
  }
}

// Ten connections from one address name unknown keys for ten seconds. Returns the number of their lookups.
Task<Result<int>> guess_keys(Env& env, Lookups* lookups) {
  KeyClients keys(env, std::bind_front(look_up, lookups), node::SessionOptions());
  EXPECT((co_await keys.find("used", "a")).ok());
  TaskGroup guessers(env.loop());
  for (int i = 0; i < 10; ++i) guessers.spawn(name_unknown_keys(env, keys));
  EXPECT((co_await sleep_for(env, seconds(10))).ok());
  const int caused = lookups->all - 1;
  const Instant begun = env.now();
  EXPECT((co_await keys.find("used", "a")).ok());
  EXPECT((co_await keys.find("elsewhere", "b")).ok());
  EXPECT(env.now() - begun < milliseconds(10));
  EXPECT((co_await keys.find("new", "a")).ok());
  EXPECT(env.now() - begun < milliseconds(10));
  co_await guessers.stop();
  co_await keys.stop();
  co_return caused;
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

Task<Status> guess_for_many_names(Env& env) {
  GuessLimits limits(env);
  std::vector<std::string> events;
  limits.on_event = [&events](std::string text) { events.push_back(std::move(text)); };
  const std::function<bool()> wrong = [] { return false; };
  // Two guesses for each name. The first round stays below the limit, and must not hide its names from the second.
  const std::array<std::pair<std::string, int>, 3> rounds{{{"a", 31}, {"a", 50}, {"b", 50}}};
  for (const auto& [peer, names] : rounds) {
    for (int i = 0; i < 2 * names; ++i) {
      const std::string name = std::to_string(i / 2);
      CO_RETURN_IF_ERROR(
          co_await limits.check_password(name, peer, env.random().id(), GuessLimits::Account::invented, wrong));
      EXPECT_EQ(events.size(), i < 62 ? 0 : 1);
    }
    if (names >= 32) EXPECT_EQ(events.at(0), "wrong passwords for 32 names came from " + peer + " within a minute");
    events.clear();
    CO_RETURN_IF_ERROR(co_await sleep_for(env, GuessLimits::kFailuresWithin));
  }
  co_return Status();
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

Task<void> guess_password(Env& env, GuessLimits& limits, std::string name, GuessLimits::Account account, int* hashes) {
  const std::function<bool()> wrong = [hashes] { return ++*hashes < 0; };
  const Instant begun = env.now();
  const auto right = co_await limits.check_password(name, "a", env.random().id(), account, wrong);
  EXPECT(!right.value());
  // The first one is alone.
  if (name != "0") EXPECT(env.now() - begun >= seconds(1));
}

// Returns the number of hashes for which a user waits behind the last of some rounds of guesses for 100 names.
Task<Result<int>> sign_in_behind_guesses(Env& env, GuessLimits::Account account, int rounds) {
  GuessLimits limits(env);
  TaskGroup guessers(env.loop());
  int hashes = 0;
  for (int round = 0; round < rounds; ++round) {
    co_await guessers.join();
    hashes = 0;
    for (int i = 0; i < 100; ++i) guessers.spawn(guess_password(env, limits, std::to_string(i), account, &hashes));
  }
  CO_RETURN_IF_ERROR(co_await sleep_for(env, Duration(1)));
  const std::function<bool()> right = [] { return true; };
  const Id secret;
  EXPECT((co_await limits.check_password("ada", "a", secret, GuessLimits::Account::exists, right)).value());
  const int awaited = hashes;
  co_await guessers.join();
  co_return awaited;
}

Task<Result<int>> hashes_for_one_name(Env& env, GuessLimits::Account account) {
  GuessLimits limits(env);
  TaskGroup guessers(env.loop());
  int hashes = 0;
  for (int i = 0; i < 20; ++i) guessers.spawn(guess_password(env, limits, "0", account, &hashes));
  co_await guessers.join();
  co_return hashes;
}

Task<Result<int>> hashes_during_refusal(Env& env, GuessLimits::Account account) {
  GuessLimits limits(env);
  TaskGroup guessers(env.loop());
  int earlier = 0, hashes = 0;
  for (const char* name : {"0", "1"}) guessers.spawn(guess_password(env, limits, name, account, &earlier));
  EXPECT((co_await sleep_for(env, milliseconds(500))).ok());
  guessers.spawn(guess_password(env, limits, "1", account, &hashes));
  co_await guessers.join();
  co_return hashes;
}

}  // namespace

TEST_CASE("a guess during the refusal of another one for its name is hashed whether or not that exists") {
  for (const auto account : {GuessLimits::Account::exists, GuessLimits::Account::invented}) {
    sim::World world(1);
    EXPECT_EQ(world.run(world.add_machine(), hashes_during_refusal, account).value(), 1);
  }
}

TEST_CASE("simultaneous guesses for a name cost the same whether or not it exists") {
  for (const auto account : {GuessLimits::Account::exists, GuessLimits::Account::invented}) {
    sim::World world(1);
    EXPECT_EQ(world.run(world.add_machine(), hashes_for_one_name, account).value(), 20);
  }
}

TEST_CASE("a user waits neither for invented names nor for those that were guessed before") {
  using enum GuessLimits::Account;
  for (const auto& [account, rounds] : {std::pair(invented, 1), {invented, 5}, {exists, 2}, {exists, 5}}) {
    sim::World world(1);
    EXPECT_LT(world.run(world.add_machine(), sign_in_behind_guesses, account, rounds).value(), 10);
  }
}

TEST_CASE("invented names do not end the lockout of a user") {
  sim::World world(1);
  GuessLimits limits(world.add_machine().env());
  for (unsigned i = 0; i < GuessLimits::kFailuresMax; ++i) limits.note_wrong_secret("ada", "a", std::nullopt);
  for (int i = 0; i < 70'000; ++i)
    limits.note_wrong_secret(std::to_string(i), "a", std::nullopt, GuessLimits::Account::invented);
  EXPECT(limits.check("ada", "a").is(Code::busy));
}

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

TEST_CASE("unknown keys from an address cause few lookups, and lock out no other key") {
  sim::World world(1);
  Lookups lookups;
  EXPECT_LT(world.run(world.add_machine(), guess_keys, &lookups).value(), 600);
}

TEST_CASE("wrong secrets lock out one name at one address, for a minute") {
  sim::World world(1);
  GuessLimits limits(world.add_machine().env());
  for (int i = 0; i < 100; ++i) limits.note_wrong_secret("ada", "a", Id());
  for (unsigned i = 1; i < GuessLimits::kFailuresMax; ++i) {
    EXPECT(limits.check("ada", "a").ok());
    limits.note_wrong_secret("ada", "a", std::nullopt);
  }
  EXPECT(limits.check("ada", "a").is(Code::busy));
  EXPECT((limits.check("bob", "a").ok() && limits.check("ada", "b").ok()));
  world.run_for(2 * GuessLimits::kFailuresWithin);
  EXPECT(limits.check("ada", "a").ok());
}

TEST_CASE("one wrong password for each of many names raises an event") {
  sim::World world(1);
  EXPECT(world.run(world.add_machine(), guess_for_many_names).ok());
}

TEST_CASE("guesses raise an event, but cannot displace other events") {
  sim::World world(1);
  GuessLimits limits(world.add_machine().env());
  std::vector<std::string> events;
  limits.on_event = [&events](std::string text) { events.push_back(std::move(text)); };
  for (int i = 0; i < 100; ++i) limits.note_wrong_secret("ada", "fd00::" + std::to_string(i), std::nullopt);
  REQUIRE(events.size() == 1);
  EXPECT_EQ(events[0], "32 wrong secrets for ada came from fd00::31 within a minute");
  for (int i = 0; i < 4000; ++i) limits.note_wrong_secret(std::to_string(i % 100), "a", std::nullopt);
  EXPECT_EQ(events.size(), 8);
  EXPECT(events.back().ends_with("only the log of this node names further guesses"));
}
