#include "node/server/checks/peer_checks.h"

#include <algorithm>

#include "net/messages/basic.h"
#include "net/typed_handlers.h"
#include "node/server/admin/ask_members.h"

namespace vnetfs::node {

namespace {
// The mean pause between rounds: usually, and for some time after a member has failed a check.
constexpr Duration kCheckPause = milliseconds(500), kCheckPauseInDoubt = milliseconds(100), kDoubtLasts = seconds(2);
constexpr Duration kCheckPauseAtRest = 5 * kRestTick;
// A node with work keeps those that it checks awake for so long. With no more time left, they do not pass that on.
constexpr Duration kAwakeForPeer = kRestAfter / 2;
constexpr Duration kCheckTimeout = seconds(1), kEchoTimeout = milliseconds(200);
// A check fills a packet. Now and then, and while a member fails, it fills a jumbo frame.
constexpr std::size_t kCheckBytes = 1500, kJumboCheckBytes = 9000;
constexpr unsigned kJumboRoundOneIn = 6;
// A member that has sent nothing for so long may be dead.
constexpr Duration kCheckSilence = milliseconds(900);
constexpr Duration kVerdictRenewal = seconds(2);
constexpr Duration kTimerLate = milliseconds(100), kTimerLateReported = seconds(3);
// Without a verdict, a node reports its own disk when it has failed or hung for so long.
constexpr Duration kOwnErrorsReportedAfter = seconds(3), kOwnHangReportedAfter = seconds(10);
constexpr std::size_t kFailingMax = 512;
}  // namespace

PeerChecks::PeerChecks(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership, std::list<DiskProbe> disks,
                       net::ReportProblems report)
    : env_(env),
      membership_(membership),
      disks_(std::move(disks)),
      report_(std::move(report)),
      payload_(Buffer::copy_of(ByteVector(kJumboCheckBytes))) {
  dispatcher.on<net::CheckPeer>(&PeerChecks::serve, this);
  dispatcher.on<net::DeclareImpaired>([this](net::RequestContext&, net::ImpairmentVerdict& verdict) {
    verdicts_.accept(verdict);
    return Status();
  });
}

Result<net::Reply<net::CheckPeer>> PeerChecks::serve(net::RequestContext& context, net::CheckPeerRequest& request) {
  if (request.working) env_.stay_awake(kAwakeForPeer);
  if (const auto caller = peers_.find(context.peer->id); caller != peers_.end()) caller->second.called = env_.now();
  resources_.exclude_check(context.payload.size());
  net::CheckPeerResponse response = own_condition();
  response.failing = failing_;
  response.verdict = verdicts_.find(context.peer->id);
  return net::Reply<net::CheckPeer>(std::move(response), std::move(context.payload));
}

net::CheckPeerResponse PeerChecks::own_condition() const {
  net::CheckPeerResponse own{.delayed = env_.now() < delayed_until_, .use = resources_.latest()};
  for (const DiskProbe& disk : disks_) {
    own.disk_us = std::max(own.disk_us, static_cast<std::uint64_t>(disk.latency() / microseconds(1)));
    if (disk.status().ok()) continue;
    own.fault = disk.status().is(Code::busy) ? net::Impairment::descriptors : net::Impairment::disk_errors;
  }
  return own;
}

// A node that the cluster cannot do without gets no verdict, but administrators must learn of its fault.
void PeerChecks::report_own_disks() {
  const net::CheckPeerResponse own = own_condition();
  if (!own.fault && microseconds(own.disk_us) < kCheckTimeout) disks_worked_ = env_.now();
  const Duration reported_after = own.fault ? kOwnErrorsReportedAfter : kOwnHangReportedAfter;
  std::vector<net::Problem> problems;
  if (env_.now() > disks_worked_ + reported_after && !directory_.impairment(membership_.id())) {
    const net::ImpairmentText text = describe(own.fault.value_or(net::Impairment::slow_disk));
    problems.push_back({"node " + directory_.name(membership_.id()) + " cannot store data: " + std::string(text.cause),
                        std::string(text.fix), true});
  }
  report_(std::move(problems));
}

Task<void> PeerChecks::run() {
  for (DiskProbe& disk : disks_) tasks_.spawn(disk.run());
  disks_worked_ = env_.now();
  Instant doubt_until{};
  for (unsigned number = 0;; ++number) {
    Instant begun = env_.now();
    const bool rested = env_.resting();
    // Varies, so that checks do not keep step with a periodic fault.
    const Duration mean = begun < doubt_until ? kCheckPauseInDoubt : kCheckPause;
    const Duration pause = mean / 2 + Duration(env_.random().below(static_cast<std::uint64_t>(mean.count())));
    const Status slept = co_await routine_pause(env_, pause, kCheckPauseAtRest);
    if (!slept.ok()) break;
    if (rested) begun = env_.now() - pause;
    if (env_.now() > begun + pause + kTimerLate) delayed_until_ = env_.now() + kTimerLateReported;
    verdicts_.expire();
    if (!peers_.empty()) resources_.update();
    report_own_disks();
    update_duties();
    const bool jumbo = rested || number % kJumboRoundOneIn == 0 || begun < doubt_until || !failing_.empty();
    const Buffer payload = jumbo ? payload_ : payload_.slice(0, kCheckBytes);
    TaskGroup checks(env_.loop());
    for (auto& [id, peer] : peers_) checks.spawn(check(id, peer, payload));
    co_await join_or_cancel(checks);
    if (checks.cancelled()) break;
    const Duration round = env_.now() - begun;
    if (round > pause + kCheckTimeout + kEchoTimeout + kTimerLate) delayed_until_ = env_.now() + kTimerLateReported;
    if (judge(std::min(round, pause + kCheckTimeout))) doubt_until = env_.now() + kDoubtLasts;
    if (env_.now() < doubt_until || !failing_.empty()) env_.stay_awake();
  }
  co_await tasks_.stop();
}

void PeerChecks::update_duties() {
  if (std::exchange(duties_as_of_, directory_.view_changes()) == directory_.view_changes()) return;
  duties_ = check_duties(directory_, membership_.id());
  std::erase_if(peers_, [this](const auto& peer) { return !duties_.peers.contains(peer.first); });
  for (const NodeId& id : duties_.peers) {
    const std::uint64_t boot_epoch = directory_.health_version(id).boot_epoch;
    if (peers_[id].boot_epoch != boot_epoch) peers_[id] = Peer{.boot_epoch = boot_epoch};
  }
}

Task<void> PeerChecks::check(NodeId id, Peer& peer, Buffer payload) {
  net::Peers& peers = membership_.peers();
  const net::Target target(id, directory_.find(id)->address);
  // The payloads of checks would take a tenth of a line of 1 Mbit/s, and overflow its queue.
  if (membership_.failure_detector().link_is_congested(id)) payload = Buffer();
  const net::CallOptions options(kCheckTimeout, std::move(payload));
  const Instant begun = env_.now();
  const bool connected = peers.connected(target);
  Result<net::Reply<net::CheckPeer>> reply = Code::unreachable;
  auto silent = [&] {
    return env_.now() > std::max(peer.called, membership_.failure_detector().liveness().heard(id)) + kCheckSilence;
  };
  // Connecting to members that are really dead is left to the failure detector.
  if (connected || !silent() || directory_.health(id) != dht::Health::dead) {
    const net::CheckPeerRequest request{.working = env_.loop().rest().begins() > begun + kAwakeForPeer};
    reply = co_await peers.call<net::CheckPeer>(target, request, options);
  }
  const bool reached = connected || peers.connected(target);
  // The heartbeats may be stuck behind a large packet. A small message over the other connection is not.
  if (!reply.ok() && reached && silent()) {
    const auto echo =
        co_await peers.call<net::EchoBulk>(target, net::EchoBulkRequest(), net::CallOptions(kEchoTimeout));
    if (echo.ok()) peer.called = env_.now();
  }
  CheckResult result{.response = kCheckTimeout};
  peer.failing.clear();
  if (reply.ok()) {
    net::CheckPeerResponse& response = reply->response;
    result = {.response = env_.now() - begun,
              .disk = microseconds(response.disk_us),
              .fault = response.fault,
              .delayed = response.delayed,
              .running = Duration(response.use.running_ns),
              .waiting = Duration(response.use.waiting_ns),
              .traffic = {response.use.bytes_received, response.use.bytes_sent}};
    resources_.exclude_check(reply->payload.size());
    peer.failing = std::move(response.failing);
    if (response.verdict) verdicts_.accept(*response.verdict);
  } else if (silent()) {
    result.outcome = CheckResult::Outcome::silent;
  } else {
    result.outcome = reached ? CheckResult::Outcome::unanswered : CheckResult::Outcome::no_connection;
  }
  peer.record.add(result, env_.now());
}

bool PeerChecks::judge(Duration round) {
  bool doubt = false;
  failing_.clear();
  for (const auto& [id, other_id] : duties_.observed) {
    // This condition ensures that two members always remain that are not impaired.
    if (!directory_.works(other_id) || directory_.impairment(membership_.id())) continue;
    Peer &peer = peers_.at(id), &other = peers_.at(other_id);
    const bool impaired = directory_.impairment(id).has_value();
    const bool other_agrees = std::ranges::count(other.failing, id) > 0;
    if ((peer.record.compare(other.record, round) || other_agrees) && !impaired) doubt = true;
    PeerRecord::Standing standing = other_agrees ? PeerRecord::Standing::suspected : PeerRecord::Standing::sound;
    if (impaired) standing = PeerRecord::Standing::impaired;
    const std::optional<net::Impairment> cause = peer.record.failure(env_.now(), standing);
    if (!cause || failing_.size() == kFailingMax) continue;
    failing_.push_back(id);
    if (!other_agrees || env_.now() < peer.declared + kVerdictRenewal) continue;
    peer.declared = env_.now();
    tasks_.spawn(declare({id, *cause}));
  }
  return doubt;
}

Task<void> PeerChecks::declare(net::ImpairedMember member) {
  const net::ImpairmentVerdict verdict = verdicts_.make(member);
  verdicts_.accept(verdict);
  auto take = [](net::Empty) {};
  co_await ask_members<net::DeclareImpaired>(env_, membership_, verdict, env_.now() + 2 * kVerdictRenewal, take);
  // It may seem dead, and yet serve the clients of a load balancer.
  if (directory_.health(member.id) != dht::Health::dead) co_return;
  const net::Target target(member.id, directory_.find(member.id)->address);
  const net::CallOptions options(kVerdictRenewal);
  (void)(co_await membership_.peers().call<net::DeclareImpaired>(target, verdict, options)).ok();
}

}  // namespace vnetfs::node
