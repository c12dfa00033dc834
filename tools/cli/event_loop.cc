#include "tools/cli/event_loop.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <iostream>

#include "base/real/runner.h"
#include "base/real/signals.h"
#include "base/task_group.h"
#include "tools/cli/s3_options.h"
#include "tools/cli/text.h"

namespace vnetfs::cli {

namespace {

Task<void> stop_on_signal(Signals& signals, TaskGroup& work) {
  while (true) {
    auto number = co_await signals.next();
    if (!number.ok()) co_return;
    if (work.cancelled()) ::_exit(128 + *number);
    // A terminal has just shown ^C.
    if (::isatty(STDERR_FILENO) != 0) std::cerr << "\n";
    std::cerr << "vortex: stopping; press Ctrl-C again to exit immediately" << std::endl;
    work.cancel();
  }
}

Task<void> keep_result(Task<Status> task, Status& result) { result = co_await std::move(task); }

Task<int> run_until_signal(Env& env, Task<Status> task, Status& result) {
  Signals signals(env.loop(), {SIGINT, SIGTERM});
  TaskGroup work(env.loop()), watcher(env.loop());
  watcher.spawn(stop_on_signal(signals, work));
  work.spawn(keep_result(std::move(task), result));
  co_await work.join();
  co_await watcher.stop();
  co_return 0;
}

}  // namespace

Result<LogLevel> log_level_of(const Invocation& invocation) {
  const auto level = invocation.text("--log-level");
  if (!level) return LogLevel::warn;
  const auto known = parse_log_level(*level);
  if (!known) return invalid_value("--log-level", *level, "debug, info, warn or error");
  return *known;
}

std::size_t pool_threads_for(const Invocation& invocation) {
  return std::ranges::any_of(invocation.arguments, is_s3_url) ? kS3RequestsAtOnce : 0;
}

Status run_in_event_loop(const std::function<Task<Status>(Env&)>& task, LogLevel level, std::size_t pool_threads) {
  RealOptions options;
  options.log_level = level;
  options.pool_threads = pool_threads;
  Runner runner(options);
  Status result;
  runner.run_without_signals(run_until_signal(runner.env(), task(runner.env()), result));
  return result;
}

Command::Run with_event_loop(Task<Status> (*body)(Env&, const Invocation&, Output&)) {
  return [body](const Invocation& invocation, Output& out) -> Status {
    ASSIGN_OR_RETURN(const LogLevel level, log_level_of(invocation));
    return run_in_event_loop([&](Env& env) { return body(env, invocation, out); }, level, pool_threads_for(invocation));
  };
}

}  // namespace vnetfs::cli
