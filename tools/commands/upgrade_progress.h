// How far a rolling upgrade is, for `upgrade status`, `status` and `doctor`.
#pragma once

#include <string>

#include "tools/remote/cluster_state.h"

namespace vnetfs {

struct UpgradeProgress {
  enum class Stage { none, rolling, ready, finishing };
  explicit UpgradeProgress(const remote::ClusterState& state);
  const char* stage_name() const;

  Stage stage = Stage::none;
  net::FormatLevel level, target;
  std::string text, advice;
};

}  // namespace vnetfs
