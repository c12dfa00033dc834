// Reports a violation when a handler of an event loop computes for too long, or when memory grows too much.
#pragma once

#include <chrono>
#include "node/model/access/policy_statement.h"
#include "tests/scenarios/processor_time.h"
#include "tests/sim/scenario.h"

// A function of jemalloc, which builds with sanitizers do not have. They check only the time.
extern "C" int mallctl(const char*, void*, std::size_t*, void*, std::size_t) __attribute__((weak));

namespace vnetfs::sim {

class WorkBudget {
 public:
  // Time is processor time, in units of a million steps of matching a pattern. So neither the speed of the machine
  // and the build matters, nor other load. The memory is that of all processes, and of their simulated disks.
  static constexpr double kUnitsMax = 100;
  static constexpr std::int64_t kBytesMax = 96 << 20;

  explicit WorkBudget(Run& run) : run_(run) {
    const std::string pattern = "*" + std::string(1000, '?') + "!", text(21'000, 'a');
    const double begun = processor_seconds();
    CHECK(node::match_wildcards(pattern, text) == node::Applies::no);
    unit_ = (processor_seconds() - begun) / 20;
    run.world().observe_handlers([this](bool ended) { ended ? after_handler() : before_handler(); });
  }
  ~WorkBudget() { run_.world().observe_handlers(nullptr); }

  // `stored`: further bytes for what the simulated disks will hold.
  void begin(std::string name, std::int64_t stored) {
    name_ = std::move(name);
    base_ = allocated() + stored;
    units_ = 0;
    bytes_ = 0;
  }
  void end() {
    run_.measure(name_ + ": longest handler", static_cast<std::uint64_t>(units_));
    run_.measure(std::exchange(name_, "") + ": MiB", static_cast<std::uint64_t>(bytes_) >> 20);
  }

 private:
  using Steady = std::chrono::steady_clock;
  // Reading the processor time takes a system call, which shorter handlers are not worth.
  static constexpr Duration kShortHandler = milliseconds(1);

  static const volatile std::int64_t& counter(const char* name) {
    static const std::int64_t kNone = 0;
    const std::int64_t* address = &kNone;
    std::size_t size = sizeof address;
    CHECK(!mallctl || mallctl(name, &address, &size, nullptr, 0) == 0);
    return *address;
  }
  std::int64_t allocated() const { return taken_ - freed_; }

  void before_handler() {
    freed_before_ = freed_;
    if (Steady::now() - sampled_ < kShortHandler) return;
    begun_ = processor_seconds();
    sampled_ = Steady::now();
  }
  void after_handler() {
    if (name_.empty() || run_.world().failure() != FailureKind::none) return;
    if (Steady::now() - sampled_ > kShortHandler) units_ = std::max(units_, (processor_seconds() - begun_) / unit_);
    // What the handler has freed again counts, too.
    bytes_ = std::max(bytes_, taken_ - freed_before_ - base_);
    if (units_ <= kUnitsMax && bytes_ <= kBytesMax) return;
    run_.world().violation(FailureKind::safety, name_ + ": a handler took " + std::to_string(int(units_)) +
                                                    " million steps, and memory grew by " +
                                                    std::to_string(bytes_ >> 20) + " MiB");
  }

  Run& run_;
  std::string name_;  // empty: nothing is checked
  double unit_ = 0, begun_ = 0, units_ = 0;
  std::int64_t base_ = 0, freed_before_ = 0, bytes_ = 0;
  const volatile std::int64_t& taken_ = counter("thread.allocatedp");
  const volatile std::int64_t& freed_ = counter("thread.deallocatedp");
  Steady::time_point sampled_;
};

}  // namespace vnetfs::sim
