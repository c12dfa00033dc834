// The settings of unattended clusters, and what a node concludes from the answers of its peers.
#include "base/hash.h"
#include "dht/cluster/bootstrap.h"
#include "node/options.h"
#include "tests/unit/test.h"

using namespace vnetfs;

namespace {

struct ThreePeers {
  using Action = dht::BootstrapStep::Action;
  ThreePeers() {
    for (const std::string name : {"a", "b", "c"})
      answers.push_back({Address{name, 1}, net::AskPeerResponse{.id = sha256(as_bytes(name)), .vacancy = 1}});
  }
  net::AskPeerResponse& at(std::size_t index) { return *answers[index].response; }
  Action action(const net::AskPeerResponse& own) const { return dht::choose_step(own, answers).action; }
  bool first_waits(const char* why) { return dht::choose_step(at(0), answers).reason.contains(why); }
  void make_member(std::size_t index, std::string_view cluster) {
    at(index).cluster = sha256(as_bytes(cluster));
    at(index).admits = true;
  }
  std::vector<dht::PeerAnswer> answers;
};

}  // namespace

TEST_CASE("only the first peer creates a cluster, and only if all are known to have none") {
  ThreePeers peers;
  REQUIRE(peers.action(peers.at(0)) == ThreePeers::Action::create);
  REQUIRE(peers.action(peers.at(1)) == ThreePeers::Action::wait);
  peers.at(2).id = peers.at(1).id;
  REQUIRE(peers.first_waits("c:1 (leads to the same node"));
  peers.at(2).vacancy = 0;
  REQUIRE(peers.first_waits("c:1 (is joining"));
  peers.at(2).list = peers.at(0).id;
  REQUIRE(peers.first_waits("c:1 (has another list"));
  peers.at(2).cluster = peers.at(0).id;
  REQUIRE(peers.first_waits("c:1 (belongs to cluster"));
  peers.answers[2].response = Code::unauthenticated;
  REQUIRE(peers.first_waits("c:1 (has another secret"));
  peers.answers[2].response = Code::timed_out;
  REQUIRE(peers.first_waits("c:1"));
}

TEST_CASE("a peer joins any member, another node a majority, and none joins one of two clusters") {
  ThreePeers peers;
  peers.make_member(2, "one");
  REQUIRE(peers.action(peers.at(0)) == ThreePeers::Action::join);
  REQUIRE(peers.action({}) == ThreePeers::Action::wait);
  peers.make_member(1, "one");
  REQUIRE(peers.action({}) == ThreePeers::Action::join);
  peers.make_member(1, "two");
  REQUIRE(peers.first_waits("another cluster"));
}

TEST_CASE("peers are sorted, have a default port, and need a long secret") {
  node::NodeOptions options;
  options.data = "data";
  options.peers.list = "b,a:1,[::1]";
  const std::vector<Address> sorted = {{"::1", 7400}, {"a", 1}, {"b", 7400}};
  REQUIRE((*node::peers_of(options) == sorted));
  REQUIRE(node::validate(options).is(Code::bad_config));
  options.peers.secret_file = "secret";
  REQUIRE(node::validate(options).ok());
  for (const char* wrong : {"a,a:7400", "a,,b", "a, b", "a:0"}) {
    options.peers.list = wrong;
    REQUIRE(node::validate(options).is(Code::bad_config));
  }
  const std::string secret(32, 'x');
  REQUIRE((*node::parse_peers_secret(secret) == *node::parse_peers_secret(" " + secret + "\r\n")));
  REQUIRE(node::parse_peers_secret(secret.substr(1) + "\n").is(Code::bad_config));
}
