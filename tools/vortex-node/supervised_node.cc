#include "tools/vortex-node/supervised_node.h"

#include <algorithm>
#include <csignal>
#include <fstream>
#include <utility>

namespace vnetfs {

namespace {
// A node exits when its disk hangs, but the threads that wait for the disk remain.
bool main_thread_has_ended(int pid) {
  std::string line;
  std::getline(std::ifstream("/proc/" + std::to_string(pid) + "/stat"), line);
  return line.contains(") Z ");
}
}  // namespace

bool SupervisedNode::poll(Log& log) {
  if (!process) return false;
  const auto now = SupervisorClock::now();
  if (kill_at && now >= *kill_at) process->signal(SIGKILL);
  const std::optional<int> status = process->exit_status();
  while (auto message = process->channel().receive()) {
    if (message->kind == ProcessChannel::Kind::error) error = message->text;
    if (message->kind == ProcessChannel::Kind::token) token = message->text;
    if (message->kind != ProcessChannel::Kind::ready) continue;
    ready = message->text;
    ready_at = now;
    member = true;
    failure.reset();
    log.info("machine", name + " is ready", Field("pid", process->pid()));
  }
  if (!ending_since && ((kill_at && now >= *kill_at) || main_thread_has_ended(process->pid()))) ending_since = now;
  if (!status && ending_since && now >= *ending_since + kKillTimeout && !std::exchange(stuck, true))
    log.error("machine",
              name + " hangs in the kernel: detach its disk or unmount it with 'umount --lazy', and replace it",
              Field("pid", process->pid()));
  if (!status) return false;
  stuck = false;
  ending_since.reset();
  if (!ready.empty() && now - ready_at > kRestartPauseMax) pause = kRestartPauseMin;
  if (error.empty()) error = "the process exited with status " + std::to_string(*status);
  if (!kill_at) fail(log, {std::max(*status, 1), error});
  process.reset();
  kill_at.reset();
  ready.clear();
  error.clear();
  return true;
}

void SupervisedNode::stop() {
  if (!process || kill_at) return;
  kill_at = SupervisorClock::now() + kStopTimeout;
  // A node that is starting has nothing to hand over, and would first finish trying to join.
  process->signal(ready.empty() ? SIGKILL : SIGTERM);
}

void SupervisedNode::fail(Log& log, ServiceFailure why) {
  // Misconfigured, superseded by a copy, evicted or damaged: another start would fail in the same way.
  constexpr Code kPermanent[] = {Code::bad_config, Code::exists, Code::permission_denied, Code::damaged};
  if (member && std::ranges::any_of(kPermanent, [&](Code code) { return code_info(code).exit_status == why.status; })) {
    start_at = SupervisorClock::time_point::max();
    log.error("machine", name + " stays down until its disk is replaced or the service is reloaded",
              Field("error", why.text));
  } else {
    start_at = SupervisorClock::now() + pause;
    log.error("machine", name + " has failed and will be restarted", Field("error", why.text),
              Field("pause_ms", pause));
    pause = std::min(2 * pause, kRestartPauseMax);
  }
  failure = std::move(why);
}

}  // namespace vnetfs
