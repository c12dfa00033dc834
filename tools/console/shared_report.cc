#include "tools/console/shared_report.h"

#include <algorithm>
#include <utility>

namespace vnetfs::console {

namespace {

// Reading takes at most a fifth of the time, unless the pause would be longer than this many intervals.
constexpr int kPauseFactor = 4, kIntervalsMax = 5;

}  // namespace

Task<Result<SharedReport::Text>> SharedReport::get(Read read) {
  while (reading_) {
    const bool woken = co_await has_read_.wait();
    if (!woken) co_return Code::cancelled;
  }
  if (env_.now() < due_) co_return latest_;
  reading_ = true;
  expired_ = false;
  const Instant begun = env_.now();
  auto text = co_await read();
  reading_ = false;
  has_read_.notify_all();
  if (text.is(Code::cancelled) || text.is(Code::unauthenticated)) co_return text.error();
  keep(std::move(text), env_.now() - begun);
  co_return latest_;
}

void SharedReport::keep(Result<std::string> text, Duration took) {
  // A single slow read is caused by a node that has just failed, and then viewers need the next one soon.
  const Duration usual = std::min(took, std::exchange(took_, took));
  if (!expired_) due_ = env_.now() + std::clamp(usual * kPauseFactor, interval_, interval_ * kIntervalsMax);
  if (!text.ok()) {
    latest_ = text.error();
  } else if (!latest_.ok() || **latest_ != *text) {
    latest_ = std::make_shared<const std::string>(std::move(*text));
  }
}

void SharedReport::expire() {
  expired_ = true;
  due_ = Instant::min();
}

}  // namespace vnetfs::console
