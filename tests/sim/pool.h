// Env's thread pool: work runs on the loop's thread, and completes later in virtual time.
#pragma once

#include <functional>
#include <list>

#include "base/pool.h"
#include "tests/sim/event_queue.h"

namespace vnetfs::sim {

class Process;

class SimPool final : public Pool {
 public:
  explicit SimPool(Process& process);
  ~SimPool() override;
  void submit(std::move_only_function<void()> work, std::move_only_function<void()> done) override;
  // True on two of three machines, which the seed chooses.
  bool stitches_hashes() const override;
  // Jobs whose `done` has not been called.
  std::size_t jobs() const { return jobs_.size(); }
  // Completes all jobs now, since their tasks wait for them even when cancelled.
  void disconnect();
  void resume();

 private:
  struct Job;
  void finish(Job& job);
  void end_in_queue(std::move_only_function<void()> work, std::move_only_function<void()> done);

  Process& process_;
  std::list<Job> jobs_;
  Duration last_start_{0};
};

}  // namespace vnetfs::sim
