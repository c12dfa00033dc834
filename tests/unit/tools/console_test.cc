#include <nlohmann/json.hpp>

#include "tests/sim/world.h"
#include "tests/unit/test.h"
#include "tools/console/authenticator.h"
#include "tools/console/id_token.h"
#include "tools/console/oidc_options.h"
#include "tools/console/shared_report.h"

using namespace vnetfs;

namespace {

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
  console::Authenticator authenticator(env, keys, "c");
  http::HttpRequest request;
  request.method = "GET";
  const auto key = co_await key_unless(&failure);
  request.headers.push_back(http::HttpField{"cookie", "c=stale; c=" + authenticator.open_session(*key, seconds(140))});
  // A cluster that cannot look up keys does not end sessions. At the last step, this one has expired.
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
  console::Viewer uncertain{.key_id = "id", .session = console::SessionToken()};
  uncertain.key.unconfirmed = true;
  const auto ended = co_await authenticator.make_certain(uncertain, seconds(1));
  EXPECT(ended.is(Code::unauthenticated));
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

TEST_CASE("a session stays ended when its sign-out is no longer listed") {
  node::SignOuts ended;
  for (std::uint64_t session = 0; session < 3 * node::SignOuts::kKept; ++session) {
    EXPECT_EQ(ended.has_ended(1000, 0), session > node::SignOuts::kKept);
    EXPECT(!ended.has_ended(session, session));
    ended.add(session);
    for (std::uint64_t earlier = 0; earlier <= session; ++earlier) EXPECT(ended.has_ended(earlier, earlier));
  }
  EXPECT_EQ(ended.latest.size(), node::SignOuts::kKept);
}

TEST_CASE("an identity provider needs HTTPS, unless it is on this machine") {
  auto accepts = [](const char* url) { return console::OidcOptions{.issuer = url, .client_id = "c"}.validate().ok(); };
  for (const char* url : {"https://id.example", "https://[::1]/realms/a/", "http://localhost:8080"})
    EXPECT(accepts(url));
  for (const char* url : {"", "id.example", "https://", "http://id.example", "http://127.example", "https://a/b\r\nc",
                          "http://localhost:1@id.example"})
    EXPECT(!accepts(url));
}

TEST_CASE("claims are found in nested objects, and deep nesting is dropped") {
  const std::string deep = std::string(100'000, '[') + std::string(100'000, ']');
  const nlohmann::json claims =
      console::parse_object(R"({"a": {"b": ["x", 1]}, "https://a.b": "y", "c": )" + deep + "}");
  EXPECT((console::texts_in(claims, "a.b") == std::vector<std::string>{"x"}));
  EXPECT_EQ(console::text_in(claims, "https://a.b"), "y");
  EXPECT(console::texts_in(claims, "a.b.c").empty());
  EXPECT(claims.dump().size() < 200);
}

TEST_CASE("a console session ends when it expires, or its key is revoked at another node") {
  sim::World world(1);
  world.run(world.add_machine(), revoke_elsewhere);
}

TEST_CASE("a report of the console is read once for all viewers") {
  sim::World world(1);
  world.run(world.add_machine(), share_report);
}
