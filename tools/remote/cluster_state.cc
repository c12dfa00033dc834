#include "tools/remote/cluster_state.h"

#include <algorithm>

namespace vnetfs::remote {

std::optional<std::uint64_t> eta_seconds(const net::WorkReport& work) {
  if (work.left == 0) return 0;
  if (work.rate_bytes == 0) return std::nullopt;
  return work.bytes_left / work.rate_bytes + 1;
}

Task<Result<ClusterState>> read_cluster_state(Remote& from) {
  CO_ASSIGN_OR_RETURN(ClusterState state, co_await node::read_cluster_summary(from.session, from.timeout));
  std::ranges::stable_sort(state.members.members, node::listed_before<net::Member>);
  co_return state;
}

}  // namespace vnetfs::remote
