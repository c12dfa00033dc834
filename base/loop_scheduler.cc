#include "base/loop_scheduler.h"

#include <algorithm>
#include <cmath>
#include <deque>
#include <list>
#include <map>
#include <utility>

#include "base/hash.h"
#include "base/lru_cache.h"
#include "base/processor_shares.h"

namespace vnetfs {

namespace {

// After a slice of processor time, a party goes to the end of the run queue.
constexpr Duration kTimeSliceMin = std::chrono::microseconds(200), kTimeSliceMax = milliseconds(2);
// A step cannot be interrupted, and a request of another client needs the loop many times. So a party that overruns its
// slice pauses for a multiple of that time, though the loop may then be idle.
constexpr Duration kOverrunFree = std::chrono::microseconds(500);
// So does a request that computes for longer than this, in however many turns.
constexpr Duration kComputationFree = milliseconds(1);
// The multiple grows with the recent steps of others: an occasional request does not justify an idle loop.
constexpr double kPausePerOverrunMax = 15, kStepsPerMultiple = 16;
// A commit or a request of an administrator is noted once, but takes about so many steps.
constexpr std::uint64_t kUnchargedWeight = 8;
// Occasional overruns are forgiven.
constexpr Duration kPauseForgiven = milliseconds(100), kPartyPauseMax = seconds(1);
// A party competes for this long after a step.
constexpr Duration kCompetesFor = milliseconds(100);
// With a slice for each of a thousand parties in the run queue, handshakes and pings would time out behind them.
constexpr int kSlicesPostedMax = 8;
// A party that is evicted loses only its debt.
constexpr std::size_t kLoopPartiesMax = 16'384;
// A commit of a party may cause so many of background jobs, which it is not to take for those of a competitor.
constexpr std::uint64_t kFollowUpCommits = 2;
// Replicating and logging a commit, in batches that have no single payer.
constexpr ProcessorShares::Use kCostOfCommit{.time = std::chrono::microseconds(50), .waits = 2};
// What a request costs beyond this is expensive. Ordinary requests are shared by their number.
constexpr Duration kOrdinaryCost = milliseconds(1);
// An ordinary request spreads that over many steps. What it computes beyond this without a wait is expensive, too.
constexpr Duration kOrdinaryComputation = std::chrono::microseconds(200);
// Page faults and cache misses make some ordinary steps as long. So that holds only while such steps take most of the
// time of a party, on average over so much of it.
constexpr Duration kLongStepsAveraged = milliseconds(50);
// The excess makes this multiple of the ordinary part expensive, too. Otherwise a flood of requests that cost little
// more would keep most of its time.
constexpr int kRevokedPerExcess = 2;
// What a request waits for is mostly work of other threads and nodes, which do not know whom to charge.
constexpr Duration kCostOfWait = std::chrono::microseconds(30);
// ProcessorShares has a lock, so it is told of so much at once.
constexpr ProcessorShares::Use kReportedAtOnce{.time = milliseconds(1), .waits = 8};
// A step is an overrun beyond this time if its request is expensive, or comes from another process. If both hold, it is
// one entirely.
constexpr Duration kShortStep = std::chrono::microseconds(150);
constexpr LoopPayer kExpensivePayer = 0x8000;

LoopPayer party_hash(LoopPayer payer) { return payer & (kExpensivePayer - 1); }
LoopPayer party_hash(const std::string& party) {
  return static_cast<LoopPayer>(1 + xxh3(as_bytes(party)) % (kExpensivePayer - 1));
}

}  // namespace

struct LoopWork {
  std::shared_ptr<LoopScheduler::Party> party;  // null after the end of its LoopCharge
  std::string user;
  Duration computed{0};    // since it has waited for anything but a turn
  bool continues = false;  // the present step follows another one without such a wait
  Duration ordinary_left = kOrdinaryCost;
  Duration revocable{0};  // of the ordinary part
  bool remote = false;

  bool transfers() const { return ordinary_left > kOrdinaryCost; }
  // What a step adds to the expensive time of its request. `ordinary` is the part of its cost within kOrdinaryCost.
  Duration take_expensive(Duration cost, Duration ordinary, bool mostly_long) {
    if (transfers()) return Duration(0);
    const Duration too_long = mostly_long ? std::min(cost, computed - kOrdinaryComputation) : Duration(0);
    const Duration excess = std::max(cost - ordinary, too_long);
    revocable += cost - excess;
    const Duration revoked = std::min(kRevokedPerExcess * excess, revocable);
    revocable -= revoked;
    return excess + revoked;
  }
};

struct LoopScheduler::State {
  Loop& loop;
  Clock& clock;
  const std::unique_ptr<StepTimer> timer;
  ProcessorShares* const processors;
  LruCache<std::string, std::shared_ptr<Party>> parties{kLoopPartiesMax};
  LruCache<LoopPayer, std::shared_ptr<Party>> by_hash{kLoopPartiesMax};  // also those that only other processes serve
  int backlogged = 0;                                                    // parties with steps that wait
  const void* latest = nullptr;  // the party of the latest step; null for administrators
  Instant latest_at = Instant::min(), other_at = Instant::min();  // that step, and the latest of any other party
  std::uint64_t steps = 0, uncharged_steps = 0;

  std::shared_ptr<Party> party_of(LoopPayer payer);

  int slices_posted = 0;
  std::deque<std::move_only_function<void()>> slices_due;  // beyond those

  void post_slice(std::move_only_function<void()> slice) {
    if (slices_posted == kSlicesPostedMax) return slices_due.push_back(std::move(slice));
    ++slices_posted;
    asio::post(loop.context(), [this, slice = std::move(slice)]() mutable {
      slice();
      --slices_posted;
      if (slices_due.empty()) return;
      post_slice(std::move(slices_due.front()));
      slices_due.pop_front();
    });
  }

  std::map<std::uint64_t, std::move_only_function<void()>> slices_paused;
  std::uint64_t pauses = 0;
  bool may_pause = true;

  void post_slice_at(Instant due, std::move_only_function<void()> slice) {
    if (!may_pause) return post_slice(std::move(slice));
    slices_paused.emplace(++pauses, std::move(slice));
    clock.call_at(due, [this, pause = pauses] { post_slice(std::move(slices_paused.extract(pause).mapped())); });
  }

  Instant step_begun{};
  void begin_step() {
    step_begun = clock.now();
    timer->start();
  }

  void note_activity(const void* party) {
    if (!party) ++uncharged_steps;
    if (std::exchange(latest, party) != party) other_at = latest_at;
    latest_at = clock.now();
    if (processors && !party && uncharged_steps % kReportedAtOnce.waits == 0)
      processors->count_uncharged(kReportedAtOnce.waits, latest_at);
  }
  bool has_competitor(const void* party, Instant at) const {
    return (party == latest ? other_at : latest_at) > at - kCompetesFor;
  }
};

class LoopScheduler::Party : public std::enable_shared_from_this<Party> {
 public:
  Party(State& state, LoopPayer hash)
      : state_(state),
        hash_(hash),
        counted_steps_(state.steps),
        counted_uncharged_(state.uncharged_steps),
        counted_at_(state.clock.now()) {}

  Loop& loop() const { return state_.loop; }
  LoopPayer hash() const { return hash_; }
  // Hundreds of parties that use up the rest of their slices would make the run queue long all the same.
  bool must_wait() const { return scheduled_ || used_ >= (state_.slices_due.empty() ? slice_ : kTimeSliceMin / 2); }

  // The timer needs system calls for a long step. Without a competitor, its exact cost has no consequence.
  Duration time_of_step() const {
    const Instant begun = state_.step_begun;
    const Duration passed = state_.clock.now() - begun;
    const bool competes = state_.has_competitor(this, begun) || yields_until_ > begun - kCompetesFor / 2;
    return passed > kTimeSliceMin && !competes ? passed : state_.timer->stop();
  }

  void end_step(LoopWork& work) {
    const Duration step = time_of_step(), computed = work.computed += step;
    if (work.remote) {
      work.ordinary_left -= std::min(step, work.ordinary_left);
      end_remote_step(step, work.ordinary_left == Duration(0), RemoteStep::Effect::reads);
      return;
    }
    state_.note_activity(this);
    const bool waited = !std::exchange(work.continues, false);
    count_steps(waited);
    const Duration before = overrun();
    used_ += step;
    const Instant now = state_.latest_at;
    const Duration cost = waited ? step + kCostOfWait : step, ordinary = std::min(cost, work.ordinary_left);
    work.ordinary_left -= ordinary;
    const double is_long = computed > kOrdinaryComputation ? 1 : 0;
    long_share_ += (is_long - long_share_) * std::min(to_seconds(cost) / to_seconds(kLongStepsAveraged), 1.0);
    charge_processors({cost, work.take_expensive(cost, ordinary, long_share_ > 0.5), waited}, now);
    pause_for_excess(
        std::max({overrun() - before, std::min(step, computed - kComputationFree), step - ordinary - kShortStep}), now);
  }

  Duration end_remote_step(Duration step, bool expensive, RemoteStep::Effect effect) {
    state_.note_activity(this);
    count_steps(1);
    const Instant now = state_.latest_at;
    const Duration cost = step + kCostOfWait;
    charge_processors({cost, expensive ? cost : Duration(0), 1}, now);
    if (effect == RemoteStep::Effect::reads) pause_for_excess(expensive ? step : step - kShortStep, now);
    return std::max({paused_until_, paid_until_, now}) - now;
  }

  void end_commit(bool expensive) {
    const Duration cost = time_of_step() + kCostOfCommit.time;
    state_.note_activity(this);
    count_steps(kUnchargedWeight);
    counted_uncharged_ = std::min(counted_uncharged_ + kFollowUpCommits, state_.uncharged_steps);
    const Duration excess = expensive ? cost : std::max(cost - kOrdinaryCost, Duration(0));
    charge_processors({cost, excess, kCostOfCommit.waits, kFollowUpCommits}, state_.latest_at);
  }

  void pause(Duration time) {
    yields_until_ = std::max(yields_until_, state_.clock.now() + std::min(time, kPartyPauseMax));
  }

  bool pauses() const { return std::max(paused_until_, yields_until_) > state_.clock.now(); }

  void enqueue(const std::string& user, WaitPoint& step) {
    const auto [line, added] = lines_.try_emplace(user);
    line->second.push_back(&step);
    ++waiting_;
    if (added) order_.emplace(virtual_time_, line);
    if (std::exchange(scheduled_, true)) return;
    ++state_.backlogged;
    schedule();
  }

 private:
  using Lines = std::map<std::string, std::list<WaitPoint*>>;

  Duration overrun() const { return std::max(used_ - slice_ - kOverrunFree, Duration(0)); }

  void pause_for_excess(Duration excess, Instant now) {
    if (excess <= Duration(0)) return;
    const double multiple = std::min(recent_steps_of_others(now) / kStepsPerMultiple, kPausePerOverrunMax);
    const auto pause = std::chrono::duration_cast<Duration>(excess * multiple);
    paused_until_ = std::min(std::max(paused_until_, now - kPauseForgiven) + pause, now + kPartyPauseMax);
  }

  void count_steps(std::uint64_t steps) {
    state_.steps += steps;
    counted_steps_ += steps;
  }

  void charge_processors(const ProcessorShares::Use& use, Instant now) {
    if (!state_.processors) return;
    unreported_.time += use.time;
    unreported_.expensive += use.expensive;
    unreported_.waits += use.waits;
    unreported_.commits += use.commits;
    if (unreported_.time < kReportedAtOnce.time && unreported_.waits < kReportedAtOnce.waits) return;
    paid_until_ = state_.processors->charge(hash_, std::exchange(unreported_, {}), now);
    yields_until_ = std::max(yields_until_, paid_until_);
  }

  // A moving sum over about kCompetesFor.
  double recent_steps_of_others(Instant now) {
    const double periods = to_seconds(now - std::exchange(counted_at_, now)) / to_seconds(kCompetesFor);
    const auto steps = static_cast<double>(
        state_.steps - std::exchange(counted_steps_, state_.steps) +
        kUnchargedWeight * (state_.uncharged_steps - std::exchange(counted_uncharged_, state_.uncharged_steps)));
    return of_others_ = of_others_ * std::exp(-periods) + steps / std::max(periods, 1.0);
  }

  void schedule() {
    const Instant now = state_.clock.now(), due = std::max({now, paused_until_, yields_until_});
    auto serve = [self = shared_from_this(), due] { self->run_slice(due); };
    if (due > now) {
      state_.post_slice_at(due, std::move(serve));
    } else {
      state_.post_slice(std::move(serve));
    }
  }

  // The slice grows with the time in the run queue, so that work that never waits cannot starve the party.
  void run_slice(Instant due) {
    const Instant now = state_.clock.now();
    const Duration share = std::clamp((now - due) / (1 + state_.backlogged), kTimeSliceMin, kTimeSliceMax);
    slice_ = state_.has_competitor(this, now) ? share : kTimeSliceMax;
    used_ = Duration(0);
    while (waiting_ > 0 && used_ < slice_) run_step();
    if (waiting_ > 0) return schedule();
    scheduled_ = false;
    --state_.backlogged;
  }

  // Start-time fair queueing. A line stays in the order after its last step, so that its user keeps its place.
  void run_step() {
    auto place = order_.extract(order_.begin());
    virtual_time_ = place.key();
    std::list<WaitPoint*>& line = place.mapped()->second;
    if (line.empty()) {
      lines_.erase(place.mapped());
      return;
    }
    WaitPoint* step = line.front();
    line.pop_front();
    --waiting_;
    const Duration before = used_;
    step->wake_now();
    place.key() += used_ - before;
    order_.insert(std::move(place));
  }

  State& state_;
  const LoopPayer hash_;
  ProcessorShares::Use unreported_;
  std::uint64_t counted_steps_;  // its own, and those that `of_others_` includes
  std::uint64_t counted_uncharged_;
  Instant counted_at_;
  double of_others_ = 0;
  double long_share_ = 0;  // of its recent time, in steps beyond kOrdinaryComputation
  Duration slice_ = kTimeSliceMin, used_{0};
  Instant paused_until_ = Instant::min();           // for others on this loop
  Instant paid_until_ = Instant::min();             // for others in this process
  Instant yields_until_ = Instant::min();           // for them, and for those on other nodes
  bool scheduled_ = false;                          // run_slice() is due or running
  Lines lines_;                                     // the steps that wait, by user
  std::multimap<Duration, Lines::iterator> order_;  // each line, by the virtual time of its next step
  Duration virtual_time_{0};
  std::size_t waiting_ = 0;  // steps in all lines
};

std::shared_ptr<LoopScheduler::Party> LoopScheduler::State::party_of(LoopPayer payer) {
  std::shared_ptr<Party>& party = by_hash[party_hash(payer)];
  if (!party) party = std::make_shared<Party>(*this, party_hash(payer));
  return party;
}

LoopScheduler::LoopScheduler(Loop& loop, Clock& clock, std::unique_ptr<StepTimer> timer, ProcessorShares* processors)
    : state_(new State{loop, clock, std::move(timer), processors}), replaced_(std::exchange(loop.scheduler_, this)) {}

LoopScheduler::~LoopScheduler() { state_->loop.scheduler_ = replaced_; }

void LoopScheduler::end_pauses() {
  state_->may_pause = false;
  for (auto& [pause, slice] : std::exchange(state_->slices_paused, {})) state_->post_slice(std::move(slice));
}

std::shared_ptr<LoopWork> LoopScheduler::switch_to(Loop& loop, std::shared_ptr<LoopWork> work) {
  if (work && !work->party) work.reset();
  if (work == loop.work_) return work;
  State& state = *loop.scheduler_->state_;
  if (loop.work_) loop.work_->party->end_step(*loop.work_);
  if (work) {
    work->computed = Duration(0);
    state.begin_step();
  }
  return std::exchange(loop.work_, std::move(work));
}

void LoopScheduler::note_transfer(Loop& loop) {
  if (loop.work_) loop.work_->ordinary_left = Duration::max();
}

LoopScheduler::State* LoopScheduler::state_of(Loop& loop) {
  return loop.scheduler_ ? loop.scheduler_->state_.get() : nullptr;
}

LoopPayer LoopScheduler::payer(Loop& loop) {
  if (!loop.work_) return 0;
  // Of parties with the same hash, the one that calls most is to get the pauses.
  state_of(loop)->by_hash[loop.work_->party->hash()] = loop.work_->party;
  return loop.work_->party->hash() | (loop.work_->ordinary_left > Duration(0) ? 0 : kExpensivePayer);
}

void LoopScheduler::pause(Loop& loop, LoopPayer payer, Duration time) {
  const auto* party = loop.scheduler_ ? loop.scheduler_->state_->by_hash.find(party_hash(payer)) : nullptr;
  if (party) (*party)->pause(time);
}

bool LoopScheduler::pauses(Loop& loop, const std::string& party) {
  const auto* known = loop.scheduler_ ? loop.scheduler_->state_->parties.find(party) : nullptr;
  return known && (*known)->pauses();
}

bool LoopScheduler::must_wait(const LoopWork& work) { return work.party && !work.remote && work.party->must_wait(); }

Task<void> LoopScheduler::wait_for_turn(const LoopWork& work) {
  WaitPoint turn(work.party->loop());
  work.party->enqueue(work.user, turn);
  co_await turn.wait_uncancellable();
}

LoopCharge::LoopCharge(Loop& loop) : loop_(loop), outer_(LoopScheduler::switch_to(loop, nullptr)) {}

LoopCharge::LoopCharge(Loop& loop, const LoopClient& client) : LoopCharge(loop) {
  if (!loop.scheduler_) return;
  LoopScheduler::State& state = *loop.scheduler_->state_;
  if (client.party.empty()) {
    state.note_activity(nullptr);
    return;
  }
  std::shared_ptr<LoopScheduler::Party>& party = state.parties[client.party];
  if (!party) {
    party = std::make_shared<LoopScheduler::Party>(state, party_hash(client.party));
    state.by_hash[party->hash()] = party;
  }
  own_ = std::make_shared<LoopWork>(LoopWork{party, client.user});
  LoopScheduler::switch_to(loop, own_);
}

LoopCharge::LoopCharge(Loop& loop, LoopPayer payer) : LoopCharge(loop) {
  if (!loop.scheduler_ || payer == 0) return;
  own_ = std::make_shared<LoopWork>(LoopWork{.party = loop.scheduler_->state_->party_of(payer),
                                             .ordinary_left = (payer & kExpensivePayer) ? Duration(0) : kShortStep,
                                             .remote = true});
  LoopScheduler::switch_to(loop, own_);
}

LoopCharge::~LoopCharge() {
  LoopScheduler::switch_to(loop_, std::move(outer_));
  if (own_) own_->party.reset();
}

RemoteStep::RemoteStep(Loop& loop, LoopPayer payer) : state_(LoopScheduler::state_of(loop)), payer_(payer) {
  if (!state_ || payer == 0) return;
  party_ = state_->party_of(payer);
  state_->begin_step();
}

void RemoteStep::end_commit() {
  if (party_) return party_->end_commit((payer_ & kExpensivePayer) != 0);
  if (state_) state_->note_activity(nullptr);
}

Duration RemoteStep::end(Effect effect) {
  if (!party_) return Duration(0);
  return party_->end_remote_step(party_->time_of_step(), (payer_ & kExpensivePayer) != 0, effect);
}

Task<Status> next_turn(Loop& loop) {
  std::shared_ptr<LoopWork> work = LoopScheduler::switch_to(loop, nullptr);
  const Duration computed = work ? work->computed : Duration(0);
  if (work && LoopScheduler::must_wait(*work)) co_await LoopScheduler::wait_for_turn(*work);
  LoopScheduler::switch_to(loop, work);
  if (work) {
    work->computed = computed;
    work->continues = true;
  }
  const auto state = co_await asio::this_coro::cancellation_state;
  co_return state.cancelled() == asio::cancellation_type::none ? Status() : Status(Code::cancelled);
}

}  // namespace vnetfs
