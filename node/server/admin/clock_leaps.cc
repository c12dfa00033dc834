#include "node/server/admin/clock_leaps.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/log.h"

namespace vnetfs::node {

namespace {
constexpr FileFrame kClockFrame = {"clock", 0x4b435856, 1, FileFrame::Layout::sized, 0};  // "VXCK"
constexpr std::size_t kClockFileMax = 4096;
// Even at rest far less than kLeapMin, or a restart would look like a leap.
constexpr Duration kClockSavedEvery = std::chrono::minutes(30), kClockSavedAtRestEvery = std::chrono::hours(6);
// After a longer pause, the machine was suspended.
constexpr Duration kObservedWithin = std::chrono::minutes(30);
}  // namespace

Task<std::optional<WallTime>> ClockLeaps::load() {
  const Result<ByteVector> file = co_await read_file(env_.disk(), path_, kClockFileMax);
  if (!file.ok()) co_return std::nullopt;
  const Result<ByteVector> body = open_frame(kClockFrame, *file, cipher_);
  if (!body.ok()) co_return std::nullopt;
  const Result<State> state = vnetfs::decode<State>(*body);
  if (!state.ok()) co_return std::nullopt;
  state_ = saved_ = *state;
  co_return WallTime(Duration(state->seen_ns - state->leap_ns));
}

Duration ClockLeaps::observe(WallTime now) {
  const std::int64_t now_ns = now.time_since_epoch().count();
  if (!state_) state_ = State{.seen_ns = now_ns};
  State& state = *state_;
  const Duration step(now_ns - std::exchange(state.seen_ns, now_ns));
  if (std::chrono::abs(step) > kLeapMin)
    env_.log().warn("clock", "the clock has leapt", Field("days", step / std::chrono::days(1)));

  const Duration ran = env_.now() - std::exchange(observed_, env_.now()).value_or(env_.now());
  state.doubted_ns += std::min(ran, kObservedWithin).count();
  if (step < Duration(0) || step > kLeapMin) state.leap_ns += step.count();
  state.first_ns = std::min(state.first_ns, state.leap_ns);
  // Later leaps wait for their turn, and do not prolong this one: a machine that runs once a week expires things, too.
  if (state.doubted_ns >= kDoubtedFor.count()) state.leap_ns -= std::exchange(state.first_ns, 0);
  if (state.leap_ns <= kLeapMin.count()) state = State{.seen_ns = now_ns};
  if (state.first_ns == 0) state = State{.seen_ns = now_ns, .leap_ns = state.leap_ns, .first_ns = state.leap_ns};
  return Duration(state.leap_ns);
}

Task<void> ClockLeaps::save() {
  if (!state_) co_return;
  const Duration period = env_.resting() && state_->leap_ns == 0 ? kClockSavedAtRestEvery : kClockSavedEvery;
  if (saved_ && saved_->leap_ns == state_->leap_ns && std::abs(state_->seen_ns - saved_->seen_ns) < period.count())
    co_return;
  // A failure is not retried at once: the old time in the file remains a lower bound.
  saved_ = state_;
  ByteVector file = add_frame(kClockFrame, vnetfs::encode(*state_), cipher_);
  const Status saved = co_await replace_file(env_.disk(), path_, std::move(file));
  if (!saved.ok() && !saved.is(Code::cancelled))
    env_.log().warn("clock", "cannot save the time", Field("path", path_), Field("error", saved.error()));
}

}  // namespace vnetfs::node
