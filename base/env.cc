#include "base/env.h"

namespace vnetfs {

Task<Status> sleep_until(Env& env, Instant at) {
  WaitPoint wait_point(env.loop());
  auto wake = [&wait_point] { wait_point.wake(); };
  TimerId timer = env.clock().call_at(at, wake);
  bool woken = co_await wait_point.wait();
  if (woken) co_return Status();
  env.clock().cancel(timer);
  co_return Code::cancelled;
}

Task<Status> sleep_for(Env& env, Duration duration) { return sleep_until(env, env.now() + duration); }

Task<Status> routine_pause(Env& env, Duration period, Duration step_at_rest) {
  WaitPoint wait_point(env.loop());
  RoutineTimer timer(env.clock(), env.loop().rest(), [&wait_point] { wait_point.wake(); });
  const Instant at = env.now() + period;
  timer.set(at, env.loop().rest().tick_from(at, step_at_rest));
  const bool woken = co_await wait_point.wait();
  co_return woken ? Status() : Status(Code::cancelled);
}

}  // namespace vnetfs
