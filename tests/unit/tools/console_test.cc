#include "tests/sim/world.h"
#include "tests/unit/test.h"
#include "tools/console/authenticator.h"
#include "tools/console/shared_report.h"

using namespace vnetfs;

namespace {

Task<void> crowd_sessions(Env& env) {
  console::Sessions sessions(env);
  const std::string admin = sessions.open("admin", seconds(60)), first = sessions.open("guest", seconds(60));
  Status slept = co_await sleep_for(env, seconds(1));
  EXPECT(slept.ok());
  std::vector<std::string> tokens;
  for (std::size_t i = 0; i < console::kSessionsMax + 50; ++i) tokens.push_back(sessions.open("guest", seconds(60)));
  auto is_open = [&sessions](const std::string& token) { return sessions.key_of(token) == "guest"; };
  EXPECT_EQ(std::size_t(std::ranges::count_if(tokens, is_open)), console::kSessionsMax - 1);
  EXPECT(!is_open(first));
  EXPECT_EQ(sessions.key_of(admin), "admin");
  slept = co_await sleep_for(env, seconds(59));
  EXPECT_EQ(sessions.key_of(admin), "");
}

Task<Result<net::AccessKey>> key_unless(const std::optional<Code>* failure) {
  if (*failure) co_return **failure;
  net::AccessKey key;
  key.rights = std::make_shared<node::Rights>(node::Rights::everything());
  co_return key;
}

Task<void> revoke_elsewhere(Env& env) {
  std::optional<Code> failure;
  auto find = [&failure](std::string) { return key_unless(&failure); };
  gateway::KeyClients keys(env, find, node::SessionOptions());
  console::Authenticator authenticator(env, keys, "c", true);
  gateway::HttpRequest request;
  request.method = "GET";
  console::Viewer viewer;
  viewer.key_id = "id";
  const std::string cookie = authenticator.sign_in(request, viewer, seconds(3600));
  EXPECT(cookie.ends_with("; Secure"));
  request.headers.push_back(gateway::HttpField{"cookie", "c=stale; " + cookie.substr(0, cookie.find(';'))});
  // A cluster that cannot look up keys does not end sessions; a revoked key ends them for good.
  const std::vector<std::pair<std::optional<Code>, std::optional<Code>>> steps = {
      {std::nullopt, std::nullopt},
      {Code::timed_out, Code::timed_out},
      {std::nullopt, std::nullopt},
      {Code::not_found, Code::unauthenticated},
      {std::nullopt, Code::unauthenticated}};
  for (const auto& step : steps) {
    failure = step.first;
    Status slept = co_await sleep_for(env, seconds(31));
    EXPECT(slept.ok());
    auto found = co_await authenticator.authenticate(request, "peer");
    const bool expected = step.second ? found.is(*step.second) : found.ok();
    EXPECT(expected);
  }
  co_await keys.stop();
}

// Each read takes 100 ms and returns its number.
struct CountedReport {
  explicit CountedReport(Env& e) : env(e), report(e, seconds(2)) {}
  Task<Result<std::string>> read() {
    const int number = ++reads;
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(100)));
    co_return std::to_string(number);
  }
  Task<void> view() {
    console::SharedReport::Read reader = [this] { return read(); };
    auto text = co_await report.get(std::move(reader));
    seen += text.ok() ? **text : "-";
  }
  Env& env;
  console::SharedReport report;
  int reads = 0;
  std::string seen;
};

Task<void> share_report(Env& env) {
  CountedReport counted(env);
  TaskGroup viewers(env.loop()), leaving(env.loop());
  for (int i = 0; i < 100; ++i) viewers.spawn(counted.view());
  co_await viewers.join();
  co_await counted.view();
  EXPECT_EQ(std::exchange(counted.seen, ""), std::string(101, '1'));
  Status slept = co_await sleep_for(env, seconds(2));
  EXPECT(slept.ok());
  // The viewer that reads leaves, and another one takes over.
  leaving.spawn(counted.view());
  viewers.spawn(counted.view());
  co_await leaving.stop();
  co_await viewers.join();
  EXPECT_EQ(std::exchange(counted.seen, ""), "-3");
  // The cluster changes during a read.
  counted.report.expire();
  viewers.spawn(counted.view());
  counted.report.expire();
  co_await viewers.join();
  co_await counted.view();
  EXPECT_EQ(counted.seen, "45");
}

}  // namespace

TEST_CASE("console sessions are limited and expire, and one key cannot push out those of another") {
  sim::World world(1);
  world.run(world.add_machine(), crowd_sessions);
}

TEST_CASE("a console session ends when its key is revoked at another node") {
  sim::World world(1);
  world.run(world.add_machine(), revoke_elsewhere);
}

TEST_CASE("a report of the console is read once for all viewers") {
  sim::World world(1);
  world.run(world.add_machine(), share_report);
}
