// Reads all chunks of this node within a configured period and verifies them against their ids. The store removes
// damaged copies and reports them; they are repaired like missing ones.
#pragma once

#include <functional>
#include <string>

#include "base/event.h"
#include "base/task_group.h"
#include "node/server/disks/chunk_store.h"

namespace vnetfs::node {

struct ScrubSettings {
  Duration period = std::chrono::hours(24 * 14);
  // The lowest rate, so that a pass over little data does not take weeks.
  double rate_min = 256.0 * kKiB;
  // The rate of a pass that an administrator has requested.
  double rate_asked = 64.0 * kMiB;
  Duration remember_every = seconds(60);

  ScrubSettings() {}
};

struct ScrubState {
  bool active = false;
  std::uint64_t passes = 0, bytes = 0, values = 0, damaged = 0;  // of the current pass, or of the last one
  std::int64_t finished_ns = 0;                                  // wall time at the end of the last pass
};

class ScrubLoop {
 public:
  // `file` stores the position, so that a pass continues after a restart.
  ScrubLoop(Env& env, ChunkStore& store, std::string file, ScrubSettings settings = ScrubSettings());
  void start();
  Task<void> stop();
  // Starts a whole pass now, at the higher rate.
  void ask();
  const ScrubState& state() const { return state_; }
  std::function<void(const ScrubState&)> on_pass;

 private:
  Task<void> run();
  Task<void> remember();
  Task<Status> pass(wal::values::ScrubPosition from, bool asked);
  Task<wal::values::ScrubPosition> remembered();
  Task<Status> write_down();

  Env& env_;
  ChunkStore& store_;
  const std::string file_;
  const ScrubSettings settings_;
  ScrubState state_;
  wal::values::ScrubPosition position_;
  bool moved_ = false;
  bool asked_ = false;
  bool asked_pass_ = false;  // the current pass was requested
  Event changed_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
