// A member's view of the cluster: the ring, and the addresses and health of nodes.
#pragma once

#include "dht/cluster/membership.h"
#include "node/client/remote/remote_holders.h"

namespace vnetfs::node {

class MembersView final : public ClusterView {
 public:
  explicit MembersView(const dht::MemberDirectory& directory) : directory_(directory) {}

  const dht::Ring& ring() override;
  net::Target target(const NodeId& node) override;
  bool dead(const NodeId& node) override { return !directory_.works(node); }
  bool declared_dead(const NodeId& node) override { return directory_.health(node) == dht::Health::dead; }
  net::FailureDomains domains(const NodeId& node) override { return directory_.domains(node); }
  std::string name(const NodeId& node) override { return directory_.name(node); }

 private:
  const dht::MemberDirectory& directory_;
  dht::Ring ring_;  // as of change `ring_at_` of the directory
  std::uint64_t ring_at_ = 0;
  bool known_ = false;
};

}  // namespace vnetfs::node
