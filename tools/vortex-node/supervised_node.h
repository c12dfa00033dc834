// The process of one node as its supervisor sees it, and when to start it again.
#pragma once

#include <chrono>

#include "base/log.h"
#include "tools/vortex-node/subprocess.h"

namespace vnetfs {

using SupervisorClock = std::chrono::steady_clock;

// Why a disk or a node does not serve.
struct ServiceFailure {
  int status = 1;  // for exiting
  std::string text;

  static ServiceFailure of(const Error& error) {
    return {code_info(error.code()).exit_status, std::string(error.message())};
  }
};

struct SupervisedNode {
  static constexpr Duration kRestartPauseMin = seconds(1), kRestartPauseMax = seconds(60);
  // Less than systemd grants the service.
  static constexpr Duration kStopTimeout = seconds(45);
  static constexpr Duration kKillTimeout = seconds(10);

  // Reads the messages of the process. Returns true if it has just ended.
  bool poll(Log& log);
  // Asks the process to shut down; poll() kills it if that takes too long.
  void stop();
  void fail(Log& log, ServiceFailure why);
  bool may_start() const { return !process && SupervisorClock::now() >= start_at; }
  bool serves() const { return !ready.empty() && !kill_at && !stuck; }

  std::string name;
  bool member = false;  // it needs no token
  std::unique_ptr<Subprocess> process;
  std::string ready;                 // its ready line, while it runs
  std::string error;                 // that the process has reported
  std::optional<std::string> token;  // its answer to kTokenSignal
  std::optional<ServiceFailure> failure;
  SupervisorClock::time_point start_at, ready_at;
  std::optional<SupervisorClock::time_point> kill_at, ending_since;
  bool stuck = false;  // its process cannot end
  Duration pause = kRestartPauseMin;
};

}  // namespace vnetfs
