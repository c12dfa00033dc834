// A scenario tests a whole system: it builds a world from the seed, runs a workload with faults, and checks what must
// hold.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/fault.h"
#include "tests/sim/fault_injector.h"
#include "tests/sim/world.h"

namespace vnetfs::sim {

// The result of one seed.
struct Outcome {
  FailureKind failure = FailureKind::none;
  std::string text;  // of the violation
  std::uint64_t hash = 0;
  std::uint64_t events = 0;
  Duration at{0};  // when the run ended
  std::uint64_t faults = 0;
  std::uint64_t messages = 0;  // segments delivered over the network
  std::vector<std::string> buggified;
  std::map<std::string, std::uint64_t> measured;
};

// One run of a scenario with one seed.
class Run {
 public:
  struct Settings {
    std::uint64_t seed = 1;
    std::optional<FaultPlan> plan;  // replaces the fault injector
    bool all_settings = false;      // see WorldOptions::buggify_settings
    Trace::Sink trace;
    std::vector<std::uint64_t>* hashes = nullptr;  // after every event
  };
  explicit Run(Settings settings) : settings_(std::move(settings)) {}

  std::uint64_t seed() const { return settings_.seed; }
  // Called once, before anything else.
  World& make_world(WorldOptions options);
  World& world() { return *world_; }

  // Injects faults from now on: those of the plan, if there is one, otherwise random ones.
  void inject_faults(FaultInjectorOptions options);
  // Injects no new faults and ends the active ones: afterwards the system must recover.
  void stop_faults();
  // If `holds` is false, ends the run with this failure.
  bool expect(bool holds, FailureKind otherwise, std::string text);

  // Records a figure of the run; figures are summed over the seeds.
  void measure(const std::string& name, std::uint64_t value) { measured_[name] += value; }

  Outcome outcome() const;
  // The faults that were injected, as a plan.
  FaultPlan faults() const;

 private:
  Settings settings_;
  std::map<std::string, std::uint64_t> measured_;
  std::unique_ptr<World> world_;
  std::unique_ptr<FaultInjector> injector_;
};

// Running all scenarios leaves out benchmarks: they measure and check little.
enum class ScenarioKind : std::uint8_t { check, benchmark };

struct Scenario {
  std::string_view name;
  std::string_view description;
  void (*body)(Run&);
  ScenarioKind kind = ScenarioKind::check;
};

// Ordered by name.
std::vector<Scenario> scenarios();
const Scenario* find_scenario(std::string_view name);

// Registers a scenario: a static object next to its body.
class Registration {
 public:
  Registration(std::string_view name, std::string_view description, void (*body)(Run&),
               ScenarioKind kind = ScenarioKind::check);
};

}  // namespace vnetfs::sim
