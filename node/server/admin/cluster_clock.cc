#include "node/server/admin/cluster_clock.h"

#include <algorithm>
#include <set>

#include "base/join_or_cancel.h"
#include "base/loop_scheduler.h"
#include "base/units.h"
#include "net/call_until_accepted.h"
#include "net/messages/admin.h"
#include "net/typed_handlers.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kClocksMax = 7;
constexpr Duration kClockAnswerWithin = seconds(1);
constexpr Duration kAgreedTimeValid = seconds(10), kUncertainTimeValid = seconds(1);
constexpr Duration kClockOffsetReported = std::chrono::minutes(1);
constexpr Duration kClockCheckedEvery = seconds(2), kClocksComparedEvery = std::chrono::minutes(10);

Task<Result<net::ReadClockResponse>> read_own_clock(CorrectedEnv& env, bool confirmed) {
  co_return net::ReadClockResponse{env.clock().machine_time().time_since_epoch().count(),
                                   confirmed ? env.clock().wall_now().time_since_epoch().count() : 0};
}

std::vector<net::Problem> problems_of_leap(Duration leap, Duration lag) {
  if (lag > Duration(0))
    return {{"the clock was set back by " + format_duration(std::chrono::round<std::chrono::days>(lag)) +
                 " while the node was off, so files are dated by the time before",
             "correct the date. If it is right now, restart the node"}};
  if (leap == Duration(0)) return {};
  return {{"the clock has leapt ahead by " + format_duration(std::chrono::round<std::chrono::days>(leap)) +
               ", so expiry by the trash, lifecycle rules and object locks is delayed for a day",
           "correct the date now, or files will be deleted early. If the machine was off for so long, do nothing"}};
}

}  // namespace

ClusterClock::ClusterClock(CorrectedEnv& env, net::Dispatcher& dispatcher, dht::Membership& membership,
                           ClockLeaps leaps)
    : env_(env),
      membership_(membership),
      leaps_(std::move(leaps)),
      offset_(env.metrics().gauge("vortex_clock_offset_seconds",
                                  "How far the clock of this machine is ahead of most others")),
      renewing_(env.loop(), 1) {
  dispatcher.on<net::ReadClock>(
      [this](net::RequestContext, net::ReadClockRequest) { return read_own_clock(env_, confirmed_); });
}

Task<void> ClusterClock::load() {
  const std::optional<WallTime> seen = co_await leaps_.load();
  if (seen) least_ = env_.clock().origin_of(*seen);
}

bool ClusterClock::is_connected(const dht::Member& member) const {
  return membership_.peers().connected(member.id, net::Purpose::control) != nullptr;
}

std::vector<dht::Member> ClusterClock::choose() const {
  std::vector<dht::Member> members, chosen;
  std::set<std::uint64_t> machines;
  membership_.directory().for_each([&](const dht::Member& member) {
    if (member.id == membership_.id()) machines.insert(member.domains().machine);
    if (dht::is_member(member.state)) members.push_back(member);
  });
  std::ranges::stable_sort(members, {}, &dht::Member::health);
  // Soon after a start, a node may commit changes with others whose health it does not know yet.
  if (!confirmed_) std::ranges::stable_partition(members, [this](const auto& member) { return is_connected(member); });
  for (dht::Member& member : members)
    if (chosen.size() + 1 < kClocksMax && machines.insert(member.domains().machine).second)
      chosen.push_back(std::move(member));
  return chosen;
}

Task<void> ClusterClock::ask(dht::Member member, std::vector<Duration>& origins) {
  const net::ReadClockRequest request;
  const net::Target target(member.id, member.address);
  auto reply =
      co_await net::call_until_accepted<net::ReadClock>(env_, membership_.peers(), target, request, kClockAnswerWithin);
  if (!reply.ok()) co_return;
  auto origin_of = [this](std::int64_t ns) { return env_.clock().origin_of(WallTime(Duration(ns))); };
  origins.push_back(origin_of(reply->response.wall_ns));
  if (confirmed_ || reply->response.confirmed_ns == 0) co_return;
  work_by(origin_of(reply->response.confirmed_ns));
  confirmed_ = true;
}

void ClusterClock::work_by(Duration origin) {
  env_.clock().confine(origin, origin);
  env_.clock().confine(std::min(origin, env_.clock().origin_of(WallTime())), origin);
}

// What a node dates too early expires too early, so it must not keep a wrong clock until a majority has answered.
void ClusterClock::presume(std::vector<Duration> origins, Duration own) {
  auto is_behind = [this](Duration origin) { return least_ && origin + CorrectedClock::kErrorTolerated < *least_; };
  std::erase_if(origins, is_behind);
  Duration likely = own;
  if (is_behind(own) || origins.size() > 2) likely = origins.empty() ? *least_ : origins[origins.size() / 2];
  work_by(likely);
}

void ClusterClock::compare_with_past(Duration own) {
  // The node works by the new time, which may be a correction. Only what expires goes by the old one.
  doubted_ = leaps_.observe(WallTime(own + env_.now().time_since_epoch()));
  if (doubted_ > Duration(0)) env_.clock().confine(own - doubted_, own);
  // A clock loses its date while the machine is off. A later step back is a correction.
  if (least_ && *least_ - own <= ClockLeaps::kLeapMin) least_.reset();
  if (least_) lag_ = *least_ - own;
}

Task<Status> ClusterClock::renew() {
  const std::vector<dht::Member> others = choose();
  const Duration own = env_.clock().origin_of(env_.clock().machine_time());
  std::vector<Duration> origins(1, own);
  alone_ = others.empty();
  if (!valid_until_ && !alone_) presume(origins, own);
  TaskGroup asking(env_.loop());
  for (const dht::Member& member : others)
    if (member.health != dht::Health::dead || (!confirmed_ && is_connected(member))) asking.spawn(ask(member, origins));
  co_await join_or_cancel(asking);
  if (asking.cancelled()) co_return Code::cancelled;
  std::ranges::sort(origins);
  const std::size_t majority = (others.size() + 1) / 2 + 1, counted = std::min(majority, origins.size());
  clocks_ = origins.size();
  agreed_ = counted == majority;
  earliest_ = origins[origins.size() - counted];
  latest_ = origins[counted - 1];
  valid_until_ = env_.now() + (agreed_ ? kAgreedTimeValid : kUncertainTimeValid);
  const bool close = !alone_ && agreed_ && latest_ - earliest_ < CorrectedClock::kErrorTolerated;
  if (!confirmed_) presume(origins, own);
  confirmed_ = confirmed_ || close;
  // The first machine that appears may make changes possible, which need its time.
  if (!confirmed_ && !alone_ && clocks_ == 1) valid_until_ = env_.now();
  if (agreed_) env_.clock().confine(earliest_, latest_);
  doubted_ = lag_ = Duration(0);
  if (alone_) compare_with_past(own);
  if (close) {
    leaps_.confirm(WallTime(earliest_ + env_.now().time_since_epoch()));
    least_.reset();
  }
  co_return Status();
}

Task<Result<ClusterTime>> ClusterClock::read() {
  const Instant asked = env_.now();
  const LoopCharge shared(env_.loop());
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await renewing_.acquire(1));
  if (!valid_until_ || *valid_until_ <= asked) CO_RETURN_IF_ERROR(co_await renew());
  const Duration now = env_.now().time_since_epoch();
  co_return ClusterTime{(earliest_ + now).count(), (latest_ + lag_ + now).count(), agreed_ && doubted_ == Duration(0)};
}

Task<void> ClusterClock::watch(std::function<void(std::string)> report, net::ReportProblems report_leap) {
  auto differs = [this] { return std::chrono::abs(env_.clock().error()) >= kClockOffsetReported; };
  bool reported = false;
  for (Status slept; slept.ok();) {
    const bool settled = confirmed_ && agreed_ && latest_ - earliest_ < kClockOffsetReported && !differs();
    if (!settled || *valid_until_ + kClocksComparedEvery <= env_.now()) {
      // Clocks that were set together must not be taken for wrong ones.
      if (!reported && differs()) valid_until_ = env_.now();
      const Result<ClusterTime> compared = co_await read();
      if (!compared.ok()) co_return;
    }
    report_leap(problems_of_leap(doubted_, lag_));
    const auto error = std::chrono::round<std::chrono::seconds>(env_.clock().error());
    offset_.set(error.count());
    if (!std::exchange(reported, differs()) && reported)
      report(format_duration(std::chrono::abs(error)) + (error > Duration(0) ? " ahead of" : " behind") +
             " most others");
    co_await leaps_.save();
    slept = co_await routine_pause(env_, kClockCheckedEvery);
  }
}

}  // namespace vnetfs::node
