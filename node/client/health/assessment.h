// The health of a cluster, which follows from the doctor's findings. Commands, the console, metrics and the APIs all
// show this assessment, and have no rules of their own.
#pragma once

#include <array>
#include <string>
#include <vector>

#include "node/client/health/doctor.h"

namespace vnetfs::node {

struct Assessment {
  // `unknown`: nothing was found, but the access key is not told everything.
  enum class Verdict { healthy, unknown, recovering, degraded, critical };
  static constexpr std::array kVerdictNames = {"healthy", "unknown", "recovering", "degraded", "critical"};

  bool healthy() const { return verdict == Verdict::healthy; }
  std::string verdict_name() const { return kVerdictNames.at(static_cast<std::size_t>(verdict)); }
  // The most severe reason why the cluster is not healthy; empty if it is.
  std::string problem() const;
  // The problems of the findings from `warning` up.
  std::vector<std::string> warnings() const;

  Verdict verdict = Verdict::healthy;
  std::vector<Finding> findings;  // the most severe first
};

Assessment assess(const ClusterSummary& state,
                  const std::vector<MembershipView>& views = std::vector<MembershipView>());

}  // namespace vnetfs::node
