// Runs many seeds, each in its own process: a crash ends one seed, not the campaign.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "tests/sim/scenario.h"

namespace vnetfs::sim {

struct CampaignOptions {
  std::vector<Scenario> scenarios;
  std::uint64_t first = 1, last = 1;
  // Runs every seed a second time and compares the traces.
  bool twice = false;
  bool all_settings = false;
  std::size_t jobs = 1;
  // Real time. A seed that takes longer counts as hanging.
  std::chrono::seconds limit{600};
  std::optional<FaultPlan> plan;
};

struct SeedResult {
  std::string scenario;
  std::uint64_t seed = 0;
  Outcome outcome;
  double seconds = 0;
};

// Runs the seed in this process, twice if `twice` is set. Two runs that differ are reported as a crash; the text names
// the first event that differs.
Outcome run_seed(const Scenario& scenario, const Run::Settings& settings, bool twice);

// Calls `done` with each result, in the order of completion.
void run_campaign(const CampaignOptions& options, const std::function<void(const SeedResult&)>& done);

}  // namespace vnetfs::sim
