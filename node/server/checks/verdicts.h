// The verdicts on impaired members that this node has received. It marks these members in the directory.
#pragma once

#include <map>
#include <optional>

#include "base/env.h"
#include "base/metrics.h"
#include "dht/members/member_directory.h"

namespace vnetfs::node {

class Verdicts {
 public:
  Verdicts(Env& env, dht::MemberDirectory& directory) : env_(env), directory_(directory) {}

  // A new one. It lasts twice as long each time that the member fails again soon after its return.
  net::ImpairmentVerdict make(const net::ImpairedMember& member) const;
  void accept(const net::ImpairmentVerdict& verdict);
  // Returns the verdict on the node, with the time for which it remains valid.
  std::optional<net::ImpairmentVerdict> find(const NodeId& id) const;
  void expire();

 private:
  struct Entry {
    std::uint64_t boot_epoch = 0;
    Instant until;
    int returns = 0;
  };

  Env& env_;
  dht::MemberDirectory& directory_;
  std::map<NodeId, Entry> entries_;  // also those that have ended recently
  Gauge& impaired_ = env_.metrics().gauge("vortex_members_impaired", "Members that run, but are avoided");
};

}  // namespace vnetfs::node
