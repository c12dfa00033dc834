// Which nodes lead groups: counts the leaderships of all nodes, and transfers those of this one.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "dht/groups/replicas.h"

namespace vnetfs::dht::groups {

// Nodes report how many groups they lead with their heartbeats. A node without disk space reports kLeadsNoMore
// instead, and receives no leadership when others stop.
class Leaderships {
 public:
  Leaderships(GroupContext& context, const Replicas& replicas) : context_(context), replicas_(replicas) {}

  // What this node reports.
  std::uint32_t reported() const;
  void avoid(bool avoided) { avoided_ = avoided; }
  void count_own(std::size_t leading, bool disk_full);
  void on_report(const NodeId& node, std::uint32_t leads) { reports_[node] = {context_.env.now(), leads}; }
  // None without a recent report.
  std::optional<std::size_t> of(const NodeId& node) const;
  // Do enough voters have disk space for a group that grows? True if this node does not lead the group.
  bool has_space(GroupId id) const;

  // Returns when another node leads; `failed` if it is not `to`.
  Task<Status> transfer(GroupId id, NodeId to, Instant deadline);
  // Transfers all leaderships, and gives up those that no other node has taken over in time.
  Task<void> hand_over(Duration timeout);

 private:
  void begin_transfer(Group& group);

  struct Report {
    Instant at;
    std::uint32_t leads = 0;
  };
  GroupContext& context_;
  const Replicas& replicas_;
  std::uint32_t own_ = 0;
  bool avoided_ = false;
  std::map<NodeId, Report> reports_;  // of nodes that ever shared a group with this one; few
};

}  // namespace vnetfs::dht::groups
