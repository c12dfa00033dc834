#include "net/fair_queue.h"

#include <algorithm>
#include <cmath>

#include "base/loop_scheduler.h"
#include "base/semaphore.h"
#include "net/wait_queue.h"

namespace vnetfs::net {

namespace {

// The share beside a party that waits for one request all the time. It grows up to the second number beside one that
// mostly waits for none, since delays cost that party little, while a small window lets few commits share a sync.
constexpr double kShareBesideOne = 2, kShareBesideIdle = 12;

// How many requests of a party have been under way lately, on average over time.
class Occupancy {
 public:
  explicit Occupancy(Instant now) : at_(now) {}
  double at(Instant now) const { return requests_ * std::exp(-to_seconds(now - at_) / kAveragedFor); }
  void add(Duration time, Instant now) {
    requests_ = at(now) + to_seconds(std::max(time, kRequestTimeMin)) / kAveragedFor;
    at_ = now;
  }

 private:
  static constexpr double kAveragedFor = 0.2;  // seconds
  // The server does not see the time in the network and in its sockets.
  static constexpr Duration kRequestTimeMin = std::chrono::microseconds(300);

  double requests_ = 1;
  Instant at_;
};

// Finds the multiple of its share that a party can run without queueing inside the server. As in TCP BBR, a short probe
// with the share alone measures the time of a request, and later rounds are compared with that.
class SpareCapacity {
 public:
  double factor() const { return probing_ ? 1 : factor_; }
  void note_waiting() { wanted_more_ = true; }

  // `next`: the number of the next request. Earlier ones have run beside those of the previous round.
  void add(std::uint64_t number, Duration time, std::size_t window, std::uint64_t next, Instant now) {
    if (number < round_from_) return;
    total_ += time;
    if (++samples_ < std::max(kRoundSamples, window)) return;
    const double mean = to_seconds(total_ + Duration(1)) / static_cast<double>(samples_);
    if (probing_) {
      // The first probe waits behind what was admitted without competition, so another one follows it.
      if (std::exchange(unloaded_, mean) > 0)
        probe_at_ = now + std::max<Duration>(kProbeEvery, kProbeRatio * total_ / static_cast<int>(window));
    } else {
      // More requests do not make each faster, so the probe has waited behind a backlog.
      if (mean * kSpeedupMax < unloaded_) probe_at_ = now;
      const double growth_max = wanted_more_ && window < FairQueue::kWindowMax ? kSlowdownMax : 1;
      factor_ = std::max(1.0, factor_ * std::clamp(kSlowdownMax * unloaded_ / mean, 0.5, growth_max));
    }
    probing_ = now >= probe_at_;
    round_from_ = next;
    samples_ = 0;
    total_ = Duration(0);
    wanted_more_ = false;
  }

 private:
  static constexpr std::size_t kRoundSamples = 32;
  static constexpr double kSlowdownMax = 1.15, kSpeedupMax = 1.5;
  static constexpr Duration kProbeEvery = milliseconds(500);
  static constexpr int kProbeRatio = 10;  // of the time between probes to that of a probe, at least

  double factor_ = 1, unloaded_ = 0;
  bool probing_ = true, wanted_more_ = false;
  Instant probe_at_;
  std::uint64_t round_from_ = 0;
  std::size_t samples_ = 0;
  Duration total_{0};
};

}  // namespace

class FairQueue::Party {
 public:
  explicit Party(Env& env)
      : env_(env), line_(env.loop(), 1), first_(env), active_at_(env.now()), occupancy_(env.now()) {}

  // A flood that delays the requests of a party must not make it look idle.
  bool active() const { return env_.now() - active_at_ < (running_.empty() ? kActiveFor : 10 * kActiveFor); }
  // A party with expensive requests wants few at once, but has had its share, and gains nothing if others yield.
  void note_pause() { paused_at_ = env_.now(); }
  double share_of_others() const {
    if (paused_at_ > env_.now() - kActiveFor) return kWindowMax;
    const double waiting = std::clamp(occupancy_.at(env_.now()), kShareBesideOne / kShareBesideIdle, 1.0);
    return std::max(demand_ / 2, kShareBesideOne / waiting);
  }
  // kWindowMax: there is no competition.
  void set_share(double share) {
    share_ = std::min<double>(share, kWindowMax);
    if (share_ == kWindowMax) spare_ = SpareCapacity();
  }

  // Returns whether the request may begin at once.
  bool arrive() {
    const bool free = has_space() && waiting_ == 0;
    demand_ += (static_cast<double>(running_.size() + waiting_ + 1) - demand_) / 16;
    return free;
  }

  Task<Result<std::uint64_t>> begin_later(std::string user) {
    const auto own = users_.try_emplace(std::move(user), env_.loop()).first;
    ++waiting_;
    ++own->second.requests;
    const auto number = co_await begin_behind(own->second.line);
    --waiting_;
    if (--own->second.requests == 0) users_.erase(own);
    co_return number;
  }

  std::uint64_t begin() {
    running_[next_] = active_at_ = env_.now();
    return next_++;
  }

  void end(std::uint64_t number) {
    const auto request = running_.extract(number);
    if (!request) return;
    const Instant now = env_.now();
    const Duration time = std::min(now - request.mapped(), kCountedMax);
    occupancy_.add(time, now);
    if (share_ < kWindowMax) spare_.add(number, time, window(), next_, now);
    first_.notify_one();
  }

 private:
  struct User {
    explicit User(Loop& loop) : line(loop, 1) {}
    Semaphore line;            // held by its request that is in the line of the party
    std::size_t requests = 0;  // that wait
  };

  Task<Result<std::uint64_t>> begin_behind(Semaphore& of_user) {
    CO_ASSIGN_OR_RETURN(const Permit first_of_user, co_await of_user.acquire(1));
    CO_ASSIGN_OR_RETURN(const Permit first, co_await line_.acquire(1));
    while (!has_space()) {
      spare_.note_waiting();
      const Status woken = co_await first_.wait(running_.begin()->second + kCountedMax);
      if (woken.is(Code::cancelled)) co_return woken.error();
    }
    co_return begin();
  }

  std::size_t window() const { return std::min(static_cast<std::size_t>(share_ * spare_.factor()), kWindowMax); }

  bool has_space() {
    while (!running_.empty() && env_.now() >= running_.begin()->second + kCountedMax) end(running_.begin()->first);
    return running_.size() < window();
  }

  Env& env_;
  Semaphore line_;                            // held by the first request that waits
  WaitQueue first_;                           // for that one
  std::map<std::uint64_t, Instant> running_;  // the requests that count, and when they began
  std::map<std::string, User> users_;         // those with requests that wait
  std::size_t waiting_ = 0;
  std::uint64_t next_ = 0;
  Instant active_at_, paused_at_ = Instant::min();
  Occupancy occupancy_;
  double demand_ = 1;  // the moving average of its requests that run or wait
  double share_ = kWindowMax;
  SpareCapacity spare_;
};

FairQueue::Turn::~Turn() {
  if (party_) party_->end(number_);
}

void FairQueue::compare_parties() {
  compare_at_ = env_.now() + milliseconds(5);
  std::erase_if(parties_, [](const auto& each) { return !each.second->active() && each.second.use_count() == 1; });
  // The two smallest shares that parties leave to others, and the party with the first.
  double least = kWindowMax, second = kWindowMax;
  const Party* most_modest = nullptr;
  for (const auto& [name, party] : parties_) {
    if (!party->active()) continue;
    if (LoopScheduler::pauses(env_.loop(), name)) party->note_pause();
    const double share = party->share_of_others();
    second = std::min(second, std::max(least, share));
    if (share < least) most_modest = party.get();
    least = std::min(least, share);
  }
  for (const auto& [name, party] : parties_) party->set_share(party.get() == most_modest ? second : least);
}

Task<Result<FairQueue::Turn>> FairQueue::enter(std::string tenant, std::string user) {
  std::shared_ptr<Party>& known = parties_[tenant];
  if (!known) known = std::make_shared<Party>(env_);
  const std::shared_ptr<Party> party = known;
  if (!tenant.empty()) tenants_active_until_ = env_.now() + kActiveFor;
  if (env_.now() >= compare_at_) compare_parties();
  if (party->arrive() || tenant.empty()) co_return Turn(party, party->begin());
  CO_ASSIGN_OR_RETURN(const std::uint64_t number, co_await party->begin_later(std::move(user)));
  co_return Turn(party, number);
}

}  // namespace vnetfs::net
