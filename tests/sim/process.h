// One run of a program on a machine: its run queue and its Env.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "base/log.h"
#include "base/loop_scheduler.h"
#include "base/metrics.h"
#include "base/task_group.h"
#include "tests/sim/clock.h"
#include "tests/sim/dice.h"
#include "tests/sim/disk.h"
#include "tests/sim/network.h"
#include "tests/sim/pool.h"
#include "tests/sim/program.h"

namespace vnetfs::sim {

class Machine;
class World;

class Process final : public Env, private LogSink {
 public:
  Process(Machine& machine, std::uint64_t number);
  ~Process() override;

  Loop& loop() override { return loop_; }
  Clock& clock() override { return clock_; }
  Network& network() override { return network_; }
  Disk& disk() override { return disk_; }
  Random& random() override { return random_; }
  Pool& pool() override { return pool_; }
  Log& log() override { return log_; }
  Metrics& metrics() override { return metrics_; }
  bool buggify(const char* site) override;
  void fail_stop(std::string_view reason) override;

  Machine& machine() { return machine_; }
  World& world() { return world_; }
  std::uint64_t number() const { return number_; }
  Program* program() { return program_.get(); }
  // The source of OpenSSL's random numbers while this process runs.
  Dice& openssl_dice() { return openssl_dice_; }

  void start(std::unique_ptr<Program> program);
  void spawn(Task<void> task) { tasks_.spawn(std::move(task)); }
  void request_stop();

  // Disconnected from the world: every operation fails.
  bool dead() const { return dead_; }
  // Marks the run queue to be polled before time advances.
  void touch();
  void resume();
  void rearm_timers() { clock_.rearm(); }
  // All operations in progress end with `cancelled` and have no further effect.
  void disconnect(bool power_cut);
  // Cancels the tasks and polls until they have ended. Returns false when some ignore it; the process must then never
  // be freed (see keep_forever).
  bool unwind();
  std::size_t tasks() const { return tasks_.size(); }
  // The resources that the process holds, to find leaks in tests.
  struct Usage {
    std::size_t connections = 0, timers = 0, waits = 0, jobs = 0;
    bool operator==(const Usage&) const = default;
    std::string to_string() const;
  };
  Usage usage() const;
  // Lets other tasks run. Operations of a dead process wait here, so that a loop that ignores errors is detected.
  Task<void> yield();

 private:
  friend class World;
  void write(const LogRecord& record) override;
  Task<void> live();

  Machine& machine_;
  World& world_;
  const std::uint64_t number_;
  bool dead_ = false;
  bool touched_ = false;
  asio::io_context context_;
  asio::executor_work_guard<asio::io_context::executor_type> work_;
  Loop loop_;
  SimClock clock_;
  LoopScheduler scheduler_;
  Dice random_, openssl_dice_;
  SimPool pool_;
  SimNetwork network_;
  SimDisk disk_;
  Log log_;
  Metrics metrics_;
  std::unique_ptr<Program> program_;
  TaskGroup tasks_;
};

// Keeps a process that cannot be unwound: its coroutine frames refer to each other and cannot be freed safely.
void keep_forever(std::unique_ptr<Process> process);

}  // namespace vnetfs::sim
