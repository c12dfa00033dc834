#include "node/server/admin/clock_leaps.h"

#include <cstdlib>
#include <utility>

#include "base/log.h"

namespace vnetfs::node {

namespace {
constexpr FileFrame kClockFrame = {"clock", 0x4b435856, 1, FileFrame::Layout::sized, 0};  // "VXCK"
constexpr std::size_t kClockFileMax = 4096;
constexpr Duration kClockSavedEvery = std::chrono::minutes(30);
}  // namespace

Task<Status> ClockLeaps::load() {
  if (loaded_) co_return Status();
  const Result<ByteVector> file = co_await read_file(env_.disk(), path_, kClockFileMax);
  if (file.is(Code::cancelled)) co_return file.error();
  loaded_ = true;
  if (!file.ok()) co_return Status();
  const Result<ByteVector> body = open_frame(kClockFrame, *file, cipher_);
  if (!body.ok()) co_return Status();
  if (const Result<State> state = vnetfs::decode<State>(*body); state.ok()) state_ = saved_ = *state;
  co_return Status();
}

Duration ClockLeaps::observe(WallTime now) {
  CHECK(loaded_);
  const std::int64_t now_ns = now.time_since_epoch().count();
  if (!state_) state_ = State{.seen_ns = now_ns};
  const std::int64_t step = now_ns - std::exchange(state_->seen_ns, now_ns);
  // Further leaps do not prolong the doubt: a machine that runs only once a week must expire things, too.
  const bool leaps = step < 0 || step > kLeapMin.count();
  (leaps ? state_->leap_ns : state_->doubted_ns) += step;
  if (state_->leap_ns <= kLeapMin.count() || state_->doubted_ns >= kDoubtedFor.count())
    state_ = State{.seen_ns = now_ns};
  return Duration(state_->leap_ns);
}

Task<void> ClockLeaps::save() {
  if (!state_) co_return;
  if (saved_ && saved_->leap_ns == state_->leap_ns &&
      std::abs(state_->seen_ns - saved_->seen_ns) < kClockSavedEvery.count())
    co_return;
  // A failure is not retried at once: an old time in the file can only cause needless doubt.
  saved_ = state_;
  ByteVector file = add_frame(kClockFrame, vnetfs::encode(*state_), cipher_);
  const Status saved = co_await replace_file(env_.disk(), path_, std::move(file));
  if (!saved.ok() && !saved.is(Code::cancelled))
    env_.log().warn("clock", "cannot save the time", Field("path", path_), Field("error", saved.error()));
}

}  // namespace vnetfs::node
