#include "node/managers/removal/resources.h"

#include <algorithm>

#include "base/limits.h"
#include "base/units.h"

namespace vnetfs::node {

std::string number_of(std::uint64_t count, const std::string& what) {
  return std::to_string(count) + " " + what + (count == 1 ? "" : "s");
}

std::string rounded_size(std::uint64_t bytes) {
  std::uint64_t unit = 1;
  while (bytes / unit >= kKiB) unit *= kKiB;
  return format_size(bytes / unit * unit);
}

void Resources::add(const net::Member& node) {
  const net::FailureDomains domains = node.domains();
  Machine& machine = machines_[domains.machine];
  machine.disks.insert(domains.disk);
  machine.capacity += node.capacity;
}

std::size_t Resources::disks() const {
  std::size_t count = 0;
  for (const auto& [id, machine] : machines_) count += machine.disks.size();
  return count;
}

std::string Resources::lack_for_copies(std::size_t copies, const Resources& before) const {
  const std::string required =
      " would remain, and " + std::to_string(copies) + (copies == 1 ? " copy is" : " copies are") + " required";
  if (machines() < std::min(copies, before.machines())) return number_of(machines(), "machine") + required;
  return disks() < copies ? number_of(disks(), "disk") + required : "";
}

std::string Resources::lack_of_space(const net::CheckRemovalResponse& data) const {
  const bool stays_coded = disks() >= data.code_disks && (machines() == 1 || machines() >= data.code_machines);
  const std::uint64_t wanted = data.bytes_wanted + (stays_coded ? 0 : data.bytes_saved);
  // However large a machine is, it holds one copy of each chunk if there are enough others.
  const std::uint64_t share_max = machines() >= data.replicas ? data.bytes_once : wanted;
  std::uint64_t space = 0;
  for (const auto& [id, machine] : machines_) space += std::min(machine.capacity / 100 * kUsablePercent, share_max);
  if (space >= wanted) return "";
  return "the remaining disks lack " + rounded_size(wanted - space) + " of space to keep all copies apart" +
         (stays_coded ? "" : "; they are too few for the erasure code, so shards become copies");
}

std::string Resources::lack_for_replicas(std::size_t replicas) const {
  if (disks() < replicas) return "the cluster has only " + number_of(disks(), "available disk");
  std::size_t in_minorities = 0;
  for (const auto& [id, machine] : machines_) in_minorities += std::min(machine.disks.size(), replicas / 2);
  if (machines() == 1 || in_minorities >= replicas) return "";
  return "one of the " + number_of(machines(), "available machine") + " would hold a majority of them";
}

}  // namespace vnetfs::node
