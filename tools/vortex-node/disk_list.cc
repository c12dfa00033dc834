#include "tools/vortex-node/disk_list.h"

#include <algorithm>

#include "node/options.h"

namespace vnetfs {

Result<ListedDisk*> DiskList::reserve(const DiskSetting& disk, std::size_t ports) {
  auto entry = std::ranges::find(disks, disk.path, &ListedDisk::path);
  if (entry == disks.end()) entry = disks.insert(entry, ListedDisk{.path = disk.path});
  if (!disk.name.empty()) entry->name = disk.name;
  for (std::size_t number = 1; entry->name.empty(); ++number) {
    const std::string name = node::default_disk_name(disk.path) + (number > 1 ? "-" + std::to_string(number) : "");
    if (std::ranges::count(disks, name, &ListedDisk::name) == 0) entry->name = name;
  }
  std::size_t used = 0;
  for (const ListedDisk& each : disks) used += each.ports.size();
  while (entry->ports.size() < ports && used < kMachinePortsMax) entry->ports.push_back(used++);
  if (entry->ports.size() < ports)
    return Error(Code::bad_config, "all " + std::to_string(kMachinePortsMax) +
                                       " ports of this machine are assigned: use the path of a removed disk");
  if (std::ranges::any_of(entry->ports, [](std::size_t port) { return port >= kMachinePortsMax; }))
    return Error(Code::bad_config, "machine.json has an invalid port for " + disk.path);
  return &*entry;
}

Status DiskList::follow(const DiskSetting& disk, std::uint64_t id,
                        const std::function<bool(const std::string&)>& is_there) {
  ASSIGN_OR_RETURN(ListedDisk * now, reserve(disk, 0));
  const auto before = std::ranges::find(disks, id, &ListedDisk::id);
  if (id == 0 || now->id == id || before == disks.end() || is_there(before->path)) return Status();
  std::swap(now->ports, before->ports);
  std::swap(now->id, before->id);
  return Status();
}

void DiskList::adopt(const DiskList& copy, const std::string& own_machine) {
  auto rank = [&](const DiskList& list) { return std::pair(list.machine == own_machine, list.generation); };
  if (rank(copy) > rank(*this)) *this = copy;
}

std::size_t automatic_nodes(std::size_t cores, std::size_t disks, std::uint64_t bytes) {
  // A busy node has a thread for its loop, one for HTTP, and work for the pool.
  constexpr std::size_t kCoresPerNode = 3, kAutomaticMax = 4;
  constexpr std::uint64_t kPartBytesMin = 128 * kGiB;
  const auto nodes = std::min<std::uint64_t>(cores / kCoresPerNode / disks, bytes / kPartBytesMin);
  return std::clamp<std::size_t>(nodes, 1, kAutomaticMax);
}

}  // namespace vnetfs
