// A simulated world: virtual time, machines and a network, all determined by a seed.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/log.h"
#include "tests/sim/dice.h"
#include "tests/sim/drive_options.h"
#include "tests/sim/event_queue.h"
#include "tests/sim/machine.h"
#include "tests/sim/network_options.h"
#include "tests/sim/trace.h"

namespace vnetfs::sim {

class Fabric;

// How a run failed; the numbers are exit codes.
enum class FailureKind : int { none = 0, safety = 10, liveness = 11, crash = 12 };
std::string_view to_string(FailureKind failure);

struct Violation {
  FailureKind failure;
  Duration at;
  std::string text;
};

struct WorldOptions {
  NetworkOptions network;
  DriveOptions drive;
  // The rates of two machines' clocks differ by at most this factor; 1 makes all of them exact.
  double clock_ratio_max = 1.0;
  // The share of buggify sites that are active in a run, and the probability that an active one fires.
  double buggify_sites = 0, buggify_fires = 0.1;
  // Sites whose names begin with "setting:" are asked once at a start. This share of them always fires in a run.
  double buggify_settings = 0;
  bool ordinary_settings = false;  // none of them fires, whatever that share is
  // The duration of work on the thread pool.
  Delay pool_delay = Delay{microseconds(5), microseconds(100), 0, Duration(0)};
  LogLevel log_level = LogLevel::info;
  // A violation ends the run and is recorded; otherwise it fails a CHECK immediately.
  bool collect_violations = false;

  WorldOptions() {}
};

class World {
 public:
  explicit World(std::uint64_t seed, WorldOptions options = WorldOptions());
  // Kills all processes.
  ~World();
  World(const World&) = delete;
  World& operator=(const World&) = delete;

  std::uint64_t seed() const { return seed_; }
  const WorldOptions& options() const { return options_; }
  // Time since the start of the world.
  Duration now() const { return now_; }

  // Machines are numbered from 1 and named "m1", "m2", … by default.
  Machine& add_machine(std::string name = std::string());
  Machine& add_machine(std::string name, const DriveOptions& drive);
  Machine& machine(std::size_t number) { return *machines_.at(number - 1); }
  Machine* find_machine(std::string_view name);
  std::size_t machines() const { return machines_.size(); }
  Fabric& network() { return *fabric_; }

  // Runs the earliest event. Returns false when there is none or a violation ended the run.
  bool step();
  void run_for(Duration duration);
  // Returns false when `limit` has passed, no events are left, or a violation ended the run.
  template <class Predicate>
  bool run_until(Predicate predicate, Duration limit = std::chrono::hours(1)) {
    const Duration end = now_ + limit;
    run_ready();
    while (!predicate()) {
      if (event_queue_.empty() || event_queue_.next_time() > end) {
        if (now_ < end && !stopped_) now_ = end;
        return predicate();
      }
      if (!step()) return predicate();
    }
    return true;
  }
  // For unit tests: runs the coroutine make(env, arguments…) on the machine to its end in virtual time and returns its
  // result. Fails a CHECK when it does not end within an hour.
  template <class Make, class... Args>
  auto run(Machine& machine, Make make, Args&&... args) {
    using Value = typename decltype(make(machine.env(), std::forward<Args>(args)...))::value_type;
    return run_task<Value>(machine, make(machine.env(), std::forward<Args>(args)...));
  }

  // Events of the world itself, which no program sees.
  void at(Duration when, std::move_only_function<void()> action);
  void after(Duration delay, std::move_only_function<void()> action) { at(now_ + delay, std::move(action)); }
  // Calls `check` every `period`; it reports problems with violation().
  void every(Duration period, std::move_only_function<void()> check);

  // Calls `observer` before (false) and after (true) each handler of a run queue. An empty one ends that.
  void observe_handlers(std::function<void(bool ended)> observer) { observer_ = std::move(observer); }
  bool observes_handlers() const { return bool(observer_); }

  void violation(FailureKind failure, std::string text);
  const std::vector<Violation>& violations() const { return violations_; }
  FailureKind failure() const { return violations_.empty() ? FailureKind::none : violations_.front().failure; }

  // A random generator for a scenario or checker.
  Dice dice(std::string_view purpose, std::uint64_t number = 0) const { return Dice(seed_, purpose, number); }
  Trace& trace() { return trace_; }
  void note(EventKind kind, const Machine* machine, std::uint64_t a = 0, std::uint64_t b = 0);
  void note(EventKind kind, const Machine* machine, std::string_view text);

  bool buggify(const Machine& machine, std::string_view site);
  // How often each site has fired.
  const std::map<std::string, std::uint64_t, std::less<>>& buggified() const { return buggified_; }

  EventQueue& event_queue() { return event_queue_; }
  // Time, seed and the running process, for failure messages.
  std::string current_position() const;
  // The source of OpenSSL's random numbers at this moment.
  Dice& openssl_dice();
  // The world that runs on this thread.
  static World* current();

 private:
  friend class Machine;
  friend class Process;
  friend class SimClock;
  friend class SimPool;
  struct WorldEvent;

  template <class T>
  static Task<void> deliver(Task<T> task, std::optional<T>& result) {
    auto value = co_await std::move(task);
    result.emplace(std::move(value));
  }
  static Task<void> deliver(Task<void> task, std::optional<bool>& result) {
    co_await std::move(task);
    result.emplace(true);
  }
  template <class T>
  T run_task(Machine& machine, Task<T> task) {
    std::optional<std::conditional_t<std::is_void_v<T>, bool, T>> result;
    machine.spawn(deliver(std::move(task), result));
    auto ended = [&result] { return result.has_value(); };
    CHECK_MSG(run_until(ended), "the coroutine given to World::run did not end");
    if constexpr (!std::is_void_v<T>) return std::move(*result);
  }

  // The process has work to do (its context is to be polled), or is dead and to be unwound.
  void ready(Process& process) { ready_.push_back(&process); }
  void reap(Process& process) { dead_.push_back(&process); }
  // Polls and unwinds processes until nothing is left to do at this time. Does nothing when called from inside a
  // process.
  void run_ready();
  void poll(Process& process);
  // Runs code of the process outside its run queue; the consequences are handled afterwards.
  template <class Action>
  void call_in(Process& process, Action& action) {
    Process* before = std::exchange(polling_, &process);
    action();
    polling_ = before;
  }

  void add_event(Duration when, Duration period, std::move_only_function<void()> action);

  const std::uint64_t seed_;
  const WorldOptions options_;
  Duration now_{0};
  bool stopped_ = false;
  std::function<void(bool)> observer_;
  Trace trace_;
  EventQueue event_queue_;
  std::vector<Process*> ready_;
  std::vector<Process*> dead_;
  Process* polling_ = nullptr;
  bool running_ready_ = false;
  World* const outer_;
  Dice openssl_dice_;
  std::list<WorldEvent> events_;
  std::vector<Violation> violations_;
  std::map<std::string, std::optional<Dice>, std::less<>> buggify_sites_;
  std::map<std::string, std::uint64_t, std::less<>> buggified_;
  std::unique_ptr<Fabric> fabric_;
  std::vector<std::unique_ptr<Machine>> machines_;
  std::map<std::string, Machine*, std::less<>> by_name_;
};

}  // namespace vnetfs::sim
