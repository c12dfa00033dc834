#include "node/server/scan/free_space.h"

namespace vnetfs::node {

namespace {
// Longer than the time between two scans.
constexpr Duration kShortenedFor = seconds(15);
}  // namespace

void FreeSpace::shorten_for(std::uint64_t tenant, Duration grace) {
  const Instant now = clock_.now();
  std::erase_if(tenants_, [now](const auto& each) { return each.second <= now; });
  tenants_[{tenant, grace}] = now + grace + kShortenedFor;
}

bool FreeSpace::is_awaited_by(TenantTag tenant) const {
  const auto found = tenant ? tenants_.find({*tenant, Duration(0)}) : tenants_.end();
  return found != tenants_.end() && clock_.now() < found->second;
}

Duration FreeSpace::grace_of(const ChunkRecord& chunk, Duration full) const {
  Duration shortest = grace(chunk.all_holders(), full);
  if (!chunk.tenant) return shortest;
  for (auto at = tenants_.lower_bound({*chunk.tenant, Duration(0)});
       at != tenants_.end() && at->first.first == chunk.tenant; ++at)
    if (clock_.now() < at->second) shortest = std::min(shortest, at->first.second);
  return shortest;
}

Duration FreeSpace::shortest_grace(Duration full) const {
  Duration shortest = shortened_grace(full, least());
  for (const auto& [request, until] : tenants_)
    if (clock_.now() < until) shortest = std::min(shortest, request.second);
  return shortest;
}

}  // namespace vnetfs::node
