#include "dht/cluster/bootstrap.h"

#include <algorithm>
#include <set>

#include "base/hash.h"
#include "base/join_or_cancel.h"
#include "base/log.h"
#include "net/typed_handlers.h"

namespace vnetfs::dht {

namespace {

constexpr Duration kPeerAnswerTimeout = seconds(3), kPeerJoinTimeout = seconds(10);
constexpr Duration kRoundPauseMin = milliseconds(250), kRoundPauseMax = seconds(1);
constexpr Duration kRepeatReasonAfter = seconds(60);

// Why this peer keeps a cluster from being created. Empty if it does not.
std::string objection_of(const Result<net::AskPeerResponse>& response, const Id& list) {
  if (response.is(Code::unauthenticated)) return "has another secret or none: compare --cluster-secret-file";
  if (!response.ok()) return std::string(response.error().message());
  if (!response->cluster.is_zero())
    return "belongs to cluster " + response->cluster.short_hex() + ", which admits no nodes at the moment";
  if (response->list != list) return "has another list of peers";
  if (response->vacancy == 0) return "is joining a cluster, or its machine has a disk that may belong to one";
  return "";
}

BootstrapStep wait_because(std::string reason) { return {.reason = std::move(reason)}; }

BootstrapStep create_or_wait(const net::AskPeerResponse& own, const std::vector<PeerAnswer>& answers) {
  std::string awaited;
  std::set<NodeId> nodes;
  for (const auto& [address, response] : answers) {
    std::string objection = objection_of(response, own.list);
    // An outdated DNS record could hide the peer that has the cluster.
    if (objection.empty() && !nodes.insert(response->id).second) objection = "leads to the same node as another peer";
    if (!objection.empty()) awaited += (awaited.empty() ? "" : ", ") + address.to_string() + " (" + objection + ")";
  }
  if (!awaited.empty()) return wait_because("waiting for " + awaited);
  if (answers.front().response->id == own.id) return {.action = BootstrapStep::Action::create};
  return wait_because("waiting for " + answers.front().address.to_string() + " to create the cluster");
}

bool is_same_answer(const PeerAnswer& first, const PeerAnswer& second) {
  return first.response.ok() && second.response.ok() && *first.response == *second.response;
}

}  // namespace

BootstrapStep choose_step(const net::AskPeerResponse& own, const std::vector<PeerAnswer>& answers) {
  CHECK(!answers.empty());
  BootstrapStep step{.action = BootstrapStep::Action::join};
  bool listed = false;
  for (const auto& [address, response] : answers) {
    listed = listed || (response.ok() && response->id == own.id);
    if (!response.ok() || response->cluster.is_zero()) continue;
    if (!step.cluster.is_zero() && step.cluster != response->cluster)
      return wait_because(address.to_string() + " belongs to another cluster than the peers before it: check --peers");
    step.cluster = response->cluster;
    if (response->admits) step.members.push_back(address);
  }
  if (step.members.empty()) return create_or_wait(own, answers);
  // No peer asks this node, so it must not be left as the only one that knows the cluster.
  if (!listed && 2 * step.members.size() <= answers.size())
    return wait_because("this node is not among the peers, and waits until most of them are running members");
  return step;
}

Bootstrap::Bootstrap(Env& env, net::Dispatcher& dispatcher, Membership& membership, BootstrapOptions options)
    : env_(env), membership_(membership), options_(std::move(options)) {
  dispatcher.on<net::AskPeer>(
      [this](net::RequestContext&, net::AskPeerRequest&) -> Result<net::AskPeerResponse> { return own_answer(); });
}

net::AskPeerResponse Bootstrap::own_answer() const {
  return {.id = membership_.id(),
          .cluster = membership_.cluster(),
          .admits = admits_ && membership_.takes_part(),
          .list = sha256(encode(options_.peers)),
          .vacancy = vacancy_};
}

void Bootstrap::renew_vacancy() { vacancy_ = options_.may_have_cluster ? 0 : env_.random().next() | 1; }

Task<Status> Bootstrap::find_cluster(bool has_partitions) {
  CO_RETURN_IF_ERROR(membership_.listen());
  renew_vacancy();
  for (Duration pause = kRoundPauseMin;; pause = std::min<Duration>(2 * pause, kRoundPauseMax)) {
    const std::vector<PeerAnswer> answers = co_await ask_all();
    const BootstrapStep step = choose_step(own_answer(), answers);
    if (step.action == BootstrapStep::Action::wait) {
      report(step.reason);
    } else if (step.action == BootstrapStep::Action::create) {
      // The answers are from different moments. If none changes, all were true between the two rounds.
      const std::vector<PeerAnswer> again = co_await ask_all();
      if (std::ranges::equal(answers, again, is_same_answer)) break;
    } else if (has_partitions) {
      co_return Error(Code::wrong_cluster,
                      "the peers have a cluster, but this node has metadata of another one: start it with an empty "
                      "data directory");
    } else {
      const Status joined = co_await join(step);
      if (membership_.has_cluster() || joined.is(Code::cancelled)) co_return joined;
      renew_vacancy();
      report("cannot join cluster " + step.cluster.short_hex() + " yet: " + std::string(joined.error().message()));
    }
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, pause));
  }
  vacancy_ = 0;
  env_.log().info("members", "no peer belongs to a cluster; creating one", Field("peers", options_.peers.size()));
  co_return Status();
}

Task<void> Bootstrap::ask(PeerAnswer& peer) {
  peer.response = co_await membership_.ask_peer(peer.address, kPeerAnswerTimeout);
}

Task<std::vector<PeerAnswer>> Bootstrap::ask_all() {
  std::vector<PeerAnswer> answers;
  for (const Address& address : options_.peers) answers.push_back({.address = address});
  TaskGroup asking(env_.loop());
  for (PeerAnswer& peer : answers) asking.spawn(ask(peer));
  co_await join_or_cancel(asking);
  co_return answers;
}

Task<Status> Bootstrap::join(BootstrapStep step) {
  // The response may arrive after its sender has lost its disk and asked this node.
  vacancy_ = 0;
  const Address& member = step.members[env_.random().below(step.members.size())];
  net::JoinToken token{.cluster = step.cluster, .secret = options_.secret};
  token.addresses.push_back(member);
  co_return co_await membership_.join(std::move(token), kPeerJoinTimeout);
}

void Bootstrap::report(const std::string& reason) {
  if (reason == reported_ && env_.now() < report_again_at_) return;
  reported_ = reason;
  report_again_at_ = env_.now() + kRepeatReasonAfter;
  env_.log().warn("members", "this node has no cluster yet", Field("why", reason));
  if (options_.on_waiting) options_.on_waiting(reason);
}

}  // namespace vnetfs::dht
