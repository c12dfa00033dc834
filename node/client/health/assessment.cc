#include "node/client/health/assessment.h"

#include <algorithm>

namespace vnetfs::node {

std::string Assessment::problem() const {
  if (verdict == Verdict::unknown)
    return "only access keys that may read everything (r:/) are told whether chunks are missing";
  const auto worst = std::ranges::find_if(findings, &Finding::is_unhealthy);
  return worst == findings.end() ? "" : worst->problem;
}

std::vector<std::string> Assessment::warnings() const {
  std::vector<std::string> problems;
  for (const Finding& finding : findings)
    if (finding.severity >= Finding::Severity::warning) problems.push_back(finding.problem);
  return problems;
}

Assessment assess(const ClusterSummary& state, const std::vector<MembershipView>& views) {
  Assessment result{.findings = diagnose(state, views)};
  auto has = [&result](Finding::Severity severity) {
    return std::ranges::count(result.findings, severity, &Finding::severity) > 0;
  };
  if (state.totals_hidden) result.verdict = Assessment::Verdict::unknown;
  if (has(Finding::Severity::pending)) result.verdict = Assessment::Verdict::recovering;
  if (has(Finding::Severity::degraded)) result.verdict = Assessment::Verdict::degraded;
  if (has(Finding::Severity::critical)) result.verdict = Assessment::Verdict::critical;
  return result;
}

}  // namespace vnetfs::node
