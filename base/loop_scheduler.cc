#include "base/loop_scheduler.h"

#include <algorithm>
#include <cmath>
#include <deque>
#include <list>
#include <map>
#include <utility>

#include "base/lru_cache.h"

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
// Uncharged work is noted once for a request or a commit, which takes about so many steps.
constexpr std::uint64_t kUnchargedWeight = 8;
// Occasional overruns are forgiven.
constexpr Duration kPauseForgiven = milliseconds(100), kPartyPauseMax = seconds(1);
// A party competes for this long after a step.
constexpr Duration kCompetesFor = milliseconds(100);
// With a slice for each of a thousand parties in the run queue, handshakes and pings would time out behind them.
constexpr int kSlicesPostedMax = 8;
// A party that is evicted loses only its debt.
constexpr std::size_t kLoopPartiesMax = 16'384;

}  // namespace

struct LoopWork {
  std::shared_ptr<LoopScheduler::Party> party;  // null after the end of its LoopCharge
  std::string user;
  Duration computed{0};  // since it has waited for anything but a turn
};

struct LoopScheduler::State {
  Loop& loop;
  Clock& clock;
  const std::unique_ptr<StepTimer> timer;
  LruCache<std::string, std::shared_ptr<Party>> parties{kLoopPartiesMax};
  int backlogged = 0;            // parties with steps that wait
  const void* latest = nullptr;  // the party of the latest step; null for administrators
  Instant latest_at = Instant::min(), other_at = Instant::min();  // that step, and the latest of any other party
  std::uint64_t steps = 0, uncharged_steps = 0;

  int slices_posted = 0;
  std::deque<UniqueFunction<void()>> slices_due;  // beyond those

  void post_slice(UniqueFunction<void()> slice) {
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

  Instant step_begun{};
  void begin_step() {
    step_begun = clock.now();
    timer->start();
  }
  // The timer needs system calls for a long step. Without a competitor, its exact cost has no consequence.
  Duration end_step(const void* party) {
    const Duration passed = clock.now() - step_begun;
    return passed > kTimeSliceMin && !has_competitor(party, step_begun) ? passed : timer->stop();
  }

  void note_activity(const void* party) {
    ++(party ? steps : uncharged_steps);
    if (std::exchange(latest, party) != party) other_at = latest_at;
    latest_at = clock.now();
  }
  bool has_competitor(const void* party, Instant at) const {
    return (party == latest ? other_at : latest_at) > at - kCompetesFor;
  }
};

class LoopScheduler::Party : public std::enable_shared_from_this<Party> {
 public:
  explicit Party(State& state)
      : state_(state),
        counted_steps_(state.steps),
        counted_uncharged_(state.uncharged_steps),
        counted_at_(state.clock.now()) {}

  Loop& loop() const { return state_.loop; }
  bool must_wait() const { return scheduled_ || used_ >= slice_; }

  void charge(Duration step, Duration computed) {
    state_.note_activity(this);
    ++counted_steps_;
    // The party may have caused uncharged work itself.
    counted_uncharged_ = std::min(counted_uncharged_ + 1, state_.uncharged_steps);
    const Duration before = overrun();
    used_ += step;
    const Instant now = state_.latest_at;
    const Duration excess = std::max(overrun() - before, std::min(step, computed - kComputationFree));
    if (excess == Duration(0)) return;
    const double multiple = std::min(recent_steps_of_others(now) / kStepsPerMultiple, kPausePerOverrunMax);
    const auto pause = std::chrono::duration_cast<Duration>(excess * multiple);
    paused_until_ = std::min(std::max(paused_until_, now - kPauseForgiven) + pause, now + kPartyPauseMax);
  }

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

  // A moving sum over about kCompetesFor.
  double recent_steps_of_others(Instant now) {
    const double periods = to_seconds(now - std::exchange(counted_at_, now)) / to_seconds(kCompetesFor);
    const auto steps = static_cast<double>(
        state_.steps - std::exchange(counted_steps_, state_.steps) +
        kUnchargedWeight * (state_.uncharged_steps - std::exchange(counted_uncharged_, state_.uncharged_steps)));
    return of_others_ = of_others_ * std::exp(-periods) + steps / std::max(periods, 1.0);
  }

  void schedule() {
    const Instant now = state_.clock.now();
    auto serve = [self = shared_from_this(), due = std::max(now, paused_until_)] { self->run_slice(due); };
    if (paused_until_ > now) {
      state_.clock.call_at(paused_until_, [&state = state_, serve] { state.post_slice(serve); });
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
  std::uint64_t counted_steps_;  // its own, and those that `of_others_` includes
  std::uint64_t counted_uncharged_;
  Instant counted_at_;
  double of_others_ = 0;
  Duration slice_ = kTimeSliceMin, used_{0};
  Instant paused_until_ = Instant::min();
  bool scheduled_ = false;                          // run_slice() is due or running
  Lines lines_;                                     // the steps that wait, by user
  std::multimap<Duration, Lines::iterator> order_;  // each line, by the virtual time of its next step
  Duration virtual_time_{0};
  std::size_t waiting_ = 0;  // steps in all lines
};

LoopScheduler::LoopScheduler(Loop& loop, Clock& clock, std::unique_ptr<StepTimer> timer)
    : state_(new State{loop, clock, std::move(timer)}), replaced_(std::exchange(loop.scheduler_, this)) {}

LoopScheduler::~LoopScheduler() { state_->loop.scheduler_ = replaced_; }

std::shared_ptr<LoopWork> LoopScheduler::switch_to(Loop& loop, std::shared_ptr<LoopWork> work) {
  if (work && !work->party) work.reset();
  if (work == loop.work_) return work;
  State& state = *loop.scheduler_->state_;
  if (loop.work_) {
    const Duration step = state.end_step(loop.work_->party.get());
    loop.work_->party->charge(step, loop.work_->computed += step);
  }
  if (work) {
    work->computed = Duration(0);
    state.begin_step();
  }
  return std::exchange(loop.work_, std::move(work));
}

bool LoopScheduler::must_wait(const LoopWork& work) { return work.party && work.party->must_wait(); }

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
  if (!party) party = std::make_shared<LoopScheduler::Party>(state);
  own_ = std::make_shared<LoopWork>(LoopWork{party, client.user});
  LoopScheduler::switch_to(loop, own_);
}

LoopCharge::~LoopCharge() {
  LoopScheduler::switch_to(loop_, std::move(outer_));
  if (own_) own_->party.reset();
}

Task<Status> next_turn(Loop& loop) {
  std::shared_ptr<LoopWork> work = LoopScheduler::switch_to(loop, nullptr);
  const Duration computed = work ? work->computed : Duration(0);
  if (work && LoopScheduler::must_wait(*work)) co_await LoopScheduler::wait_for_turn(*work);
  LoopScheduler::switch_to(loop, work);
  if (work) work->computed = computed;
  const auto state = co_await asio::this_coro::cancellation_state;
  co_return state.cancelled() == asio::cancellation_type::none ? Status() : Status(Code::cancelled);
}

}  // namespace vnetfs
