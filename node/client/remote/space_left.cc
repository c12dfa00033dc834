#include "node/client/remote/space_left.h"

#include <bit>

namespace vnetfs::node {

ClusterSpace::ClusterSpace(const dht::Ring& ring, std::span<const net::NodeReport> reports) {
  for (const net::NodeReport& report : reports) {
    const auto node = std::ranges::lower_bound(ring.nodes(), report.id, {}, &dht::RingNode::id);
    if (node == ring.nodes().end() || node->id != report.id) continue;
    const net::FailureDomains domains = net::domains_of(node->id, node->location);
    DiskBytes& disk = machines_[domains.machine][domains.disk];
    disk.capacity += report.capacity;
    if (!node->location.read_only) disk.left += space_left(report);
  }
}

std::size_t ClusterSpace::count_disks(std::size_t per_machine) const {
  std::size_t count = 0;
  for (const auto& [machine, disks] : machines_) count += std::min(disks.size(), per_machine);
  return count;
}

ClusterSpace::Usable ClusterSpace::usable(const FilePolicy& policy, std::uint64_t DiskBytes::* bytes) const {
  const chunker::CodePolicy code = policy.chunks.code;
  const std::size_t all_disks = count_disks(SIZE_MAX), shards = static_cast<std::size_t>(code.shards());
  const bool coded = code.coded() && shards <= all_disks;
  const std::size_t width = coded ? shards : std::min<std::size_t>(policy.copies(), all_disks);
  if (width == 0) return {};
  std::size_t per_machine = 1;
  while (count_disks(per_machine) < width) ++per_machine;
  // `share`: the bytes of one copy or shard of every chunk. No disk can take more.
  auto fits = [&](std::uint64_t share) {
    std::uint64_t placed = 0;
    for (const auto& [machine, disks] : machines_) {
      std::uint64_t here = 0;
      for (const auto& [id, disk] : disks) here += std::min(disk.*bytes, share);
      placed += std::min(here, per_machine * share);
    }
    return placed >= width * share;
  };
  std::uint64_t share = 0;
  for (std::uint64_t step = std::bit_floor(UINT64_MAX / width / 2); step > 0; step /= 2)
    if (fits(share + step)) share += step;
  return {share * width, coded ? share * code.data : share};
}

}  // namespace vnetfs::node
