// The results of one job: its report, its metrics, and whether its errors need an administrator.
#pragma once

#include <optional>

#include "base/env.h"
#include "base/metrics.h"
#include "net/messages/job_report.h"

namespace vnetfs::node {

class JobHealth {
 public:
  // A job is failing after this number of failed runs in a row, if they span one of the times below.
  static constexpr std::uint64_t kFailuresMin = 3;
  static constexpr Duration kFailingAfter = std::chrono::minutes(1);
  // A job counts as failing only after this time if an election or the restart of a node can cause its errors.
  static constexpr Duration kTransientFailingAfter = std::chrono::minutes(15);

  JobHealth(Env& env, Metrics& metrics, const std::string& name);
  void record(const Status& status);
  void set_stalled(bool stalled);
  // Ends the series of failures without a success, because another node has taken over the job.
  void forget_failures();
  // The time since the first failure of the series. The last run must have failed.
  Duration failed_for() const;
  const net::JobReport& report() const { return report_; }

 private:
  Env& env_;
  net::JobReport report_;
  // When the series had its first error, and its first one that is not transient.
  std::optional<Instant> first_error_, first_lasting_error_;
  Gauge &last_success_, &last_error_, &failing_, &stalled_;
};

}  // namespace vnetfs::node
