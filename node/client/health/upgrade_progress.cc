#include "node/client/health/upgrade_progress.h"

#include <algorithm>
#include <array>

namespace vnetfs::node {

UpgradeProgress::UpgradeProgress(const ClusterSummary& state)
    : level(state.members.settings.format_level), target(level) {
  for (const net::NodeReport& node : state.nodes) target = std::max(target, node.levels.supported.newest);
  std::size_t upgraded = 0, bound = 0;
  for (const net::NodeReport& node : state.nodes) {
    if (node.levels.supported.newest == target) ++upgraded;
    if (node.levels.stored > level) ++bound;
  }
  const std::string of_all = " of " + std::to_string(state.members.members.size()) + " nodes";
  const std::string wanted = "format level " + std::to_string(target);
  if (target == level) {
    text = "nothing to finish";
  } else if (bound > 0) {
    stage = Stage::finishing;
    text = "the change to " + wanted + " is incomplete: " + std::to_string(bound) + of_all + " cannot go back";
    advice = "run the new version on all nodes, and repeat 'vortex upgrade finish'";
  } else if (upgraded < state.members.members.size()) {
    stage = Stage::rolling;
    text = std::to_string(upgraded) + of_all + " support " + wanted;
    advice = "upgrade the others, one machine at a time; 'vortex upgrade status' lists them";
  } else {
    stage = Stage::ready;
    text = "all nodes support " + wanted + ", and can still go back";
    advice = "'vortex upgrade finish' enables the level; that cannot be undone";
  }
}

const char* UpgradeProgress::stage_name() const {
  constexpr std::array kStageNames = {"none", "rolling", "ready", "finishing"};
  return kStageNames.at(static_cast<std::size_t>(stage));
}

}  // namespace vnetfs::node
