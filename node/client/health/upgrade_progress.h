// How far a rolling upgrade is, for `upgrade status`, `status` and `doctor`.
#pragma once

#include <string>

#include "node/client/health/cluster_summary.h"

namespace vnetfs::node {

struct UpgradeProgress {
  enum class Stage { none, rolling, ready, finishing };
  explicit UpgradeProgress(const ClusterSummary& state);
  const char* stage_name() const;

  Stage stage = Stage::none;
  net::FormatLevel level, target;
  std::string text, advice;
};

}  // namespace vnetfs::node
