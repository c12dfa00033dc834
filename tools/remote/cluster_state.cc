#include "tools/remote/cluster_state.h"

#include <algorithm>

namespace vnetfs::remote {

std::map<std::string, MemberGroup> ClusterState::machines() const {
  std::map<std::string, MemberGroup> all;
  for (const net::Member& member : members.members) all[machine_name(member.id, member.location)].push_back(&member);
  return all;
}

std::optional<std::uint64_t> eta_seconds(const net::WorkReport& work) {
  if (work.left == 0) return 0;
  if (work.rate_bytes == 0) return std::nullopt;
  return work.bytes_left / work.rate_bytes + 1;
}

Task<Result<ClusterState>> read_cluster_state(Remote& from) {
  CO_ASSIGN_OR_RETURN(node::ClusterSummary summary, co_await node::read_cluster_summary(from.session, from.timeout));
  ClusterState state{std::move(summary)};
  std::ranges::stable_sort(state.members.members, listed_before<net::Member>);
  co_return state;
}

}  // namespace vnetfs::remote
