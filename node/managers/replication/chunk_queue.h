// Work on single chunks in the background, one at a time. It is repeated until it succeeds, at growing intervals.
#pragma once

#include <functional>
#include <set>

#include "base/env.h"
#include "base/event.h"
#include "base/id.h"

namespace vnetfs::node {

class ChunkQueue {
 public:
  using Work = std::function<Task<Status>(ChunkId)>;

  explicit ChunkQueue(Env& env) : env_(env), added_(env.loop()) {}
  // The queue has a limit and ends with the process, so a periodic pass must be able to find the chunk again.
  void add(const ChunkId& chunk);
  // Runs until it is cancelled.
  Task<void> run(Work work);

 private:
  Env& env_;
  std::set<ChunkId> due_, failed_;
  Instant last_added_{};
  Event added_;
};

}  // namespace vnetfs::node
