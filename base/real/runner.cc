#include "base/real/runner.h"

#include <signal.h>
#include <unistd.h>

#include <optional>
#include <utility>

#include "base/block_allocator.h"
#include "base/frame_pool.h"
#include "base/real/signals.h"
#include "base/task_group.h"

namespace vnetfs {

namespace {
// The time for which unused memory blocks and frames are kept. Shorter if a process has several runners.
constexpr Duration kBlocksKept = seconds(10);

Task<void> keep_memory_small(Env& env) {
  Status slept = co_await routine_pause(env, kBlocksKept);
  while (slept.ok()) {
    free_unused_blocks();
    free_unused_frames();
    slept = co_await routine_pause(env, kBlocksKept);
  }
}

Task<void> watch_signals(Signals& signals, TaskGroup& root, Log& log) {
  while (true) {
    auto number = co_await signals.next();
    if (!number.ok()) co_return;
    if (root.cancelled()) ::_exit(128 + *number);
    log.info("process", "shutting down; repeat the signal to exit immediately", Field("signal", *number));
    root.cancel();
  }
}

Task<void> run_root(asio::io_context& context, Task<int> root, std::optional<int>& status) {
  status = co_await std::move(root);
  context.stop();
}
}  // namespace

Runner::Runner(RealOptions options) : env_(make_real_env(context_, options)) {}

int Runner::run(Task<int> root) {
  Signals signals(env_->loop(), {SIGINT, SIGTERM});
  return run_with(std::move(root), &signals);
}

int Runner::run_with(Task<int> root, Signals* signals) {
  std::optional<int> status;
  TaskGroup group(env_->loop()), watchers(env_->loop());
  if (signals) watchers.spawn(watch_signals(*signals, group, env_->log()));
  watchers.spawn(keep_memory_small(*env_));
  group.spawn(run_root(context_, std::move(root), status));
  while (!status) context_.run();
  context_.restart();
  while (group.size() > 0) context_.run_one();
  watchers.cancel();
  while (watchers.size() > 0) context_.run_one();
  return *status;
}

}  // namespace vnetfs
