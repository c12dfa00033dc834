#include "node/client/health/doctor_hardware.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/readable_text.h"

namespace vnetfs::node {

namespace {

using Severity = Finding::Severity;

constexpr std::size_t kMachinesForMajority = 3;
// A slow disk needs this long for a sync, and this many times as long as the median of enough others.
constexpr std::uint64_t kSlowSyncUs = 100'000, kSlowFactor = 5;
constexpr std::size_t kComparedDisksMin = 2;
// The difference between the used shares of two disks. With few chunks, it arises by chance.
constexpr double kUnevenFill = 0.2;
constexpr std::uint64_t kUnevenChunksMin = 200;

bool is_storing(const net::Member* node) { return node->state == net::MembershipState::active; }

void find_shared_devices(const ClusterSummary& state, std::size_t machines, std::vector<Finding>& findings) {
  const NodeNames names = state.names();
  for (const SharedDevice& device : state.shared_devices()) {
    // A trial, or one fast device for the metadata of a machine that may fail as a whole.
    const bool intended = device.nodes.front()->address.is_loopback() ||
                          (!device.chunks && !device.several_machines && machines >= kMachinesForMajority);
    std::string fix = device.chunks
                          ? "use each device once: evict all of these nodes but one"
                          : "use a mirrored device for metadata, or keep the metadata of each node on its own disk";
    if (device.several_machines) fix = "they run on one host: start them with the same --machine; " + fix;
    findings.push_back({intended ? Severity::note : Severity::warning,
                        "nodes " +
                            joined(device.nodes, ", ", [&](const net::Member* node) { return names(node->id); }) +
                            " use the same device (" + printable(device.name) +
                            (device.chunks ? ")" : ") for metadata") + ", so they fail together",
                        fix});
  }
}

void find_shared_names(const ClusterSummary& state, std::vector<Finding>& findings) {
  for (const auto& [machine, nodes] : state.machines()) {
    std::map<std::uint64_t, std::string> hosts;
    for (const net::Member* node : nodes) {
      const auto report = std::ranges::find(state.disks, node->id, &net::DiskReport::node);
      if (report != state.disks.end() && report->host != 0) hosts.emplace(report->host, node->address.to_string());
    }
    if (hosts.size() > 1)
      findings.push_back({Severity::warning,
                          std::to_string(hosts.size()) + " hosts use the machine name " + machine + " (" +
                              joined(hosts, ", ", [](const auto& host) { return host.second; }) +
                              "), so they count as one machine",
                          "unless they do fail together, restart each with its own --machine NAME"});
  }
}

void find_unencrypted(const ClusterSummary& state, std::vector<Finding>& findings) {
  std::vector<NodeId> plain;
  bool some_encrypted = false;
  for (const net::Member& node : state.members.members) {
    if (!dht::is_member(node.state)) continue;
    some_encrypted = some_encrypted || node.location.encrypted;
    if (!node.location.encrypted) plain.push_back(node.id);
  }
  const bool required = state.members.settings.require_encryption;
  if (!plain.empty() && (some_encrypted || required))
    findings.push_back(
        {required ? Severity::warning : Severity::note,
         counted(plain.size(), "node is", "nodes are") + " not encrypted, so any file may be readable on a disk",
         "replace one after the other: vortex evict " + state.names()(plain.front()) +
             ", empty its disk, and start it with --encryption-key"});
  if (plain.empty() && some_encrypted && !required)
    findings.push_back({Severity::note, "all nodes are encrypted, but one without a key could join",
                        "vortex cluster set require-encryption=on"});
}

// Nodes on one device count once, so they are never compared with each other.
void find_slow_disks(const ClusterSummary& state, net::StorageReport net::DiskReport::* storage,
                     const std::string& content, std::vector<Finding>& findings) {
  using Device = std::pair<std::uint64_t, std::vector<std::string>>;
  std::map<std::string, std::map<Device, const net::DiskReport*>> classes;
  auto time_of = [storage](const net::DiskReport* disk) { return (disk->*storage).sync_us; };
  for (const net::Member& node : state.members.members) {
    const auto found = std::ranges::find(state.disks, node.id, &net::DiskReport::node);
    if (found == state.disks.end() || time_of(&*found) == 0) continue;
    const net::DiskReport& disk = *found;
    const Device device(disk.host != 0 ? disk.host : node.domains().machine, (disk.*storage).devices);
    const net::DiskReport*& fastest = classes[node.location.disk_class][device];
    if (!fastest || time_of(&disk) < time_of(fastest)) fastest = &disk;
  }
  const NodeNames names = state.names();
  for (const auto& [name, devices] : classes) {
    if (devices.size() <= kComparedDisksMin) continue;
    std::vector<const net::DiskReport*> disks;
    for (const auto& [device, disk] : devices) disks.push_back(disk);
    std::ranges::stable_sort(disks, {}, time_of);
    const std::uint64_t usual = time_of(disks[(disks.size() - 1) / 2]);
    for (const net::DiskReport* disk : disks)
      if (time_of(disk) >= std::max(kSlowSyncUs, kSlowFactor * usual))
        findings.push_back({Severity::warning,
                            "the disk of " + names(disk->node) + " is slow: syncing " + content + " takes " +
                                std::to_string(time_of(disk) / 1000) + " ms, but " +
                                std::to_string((usual + 999) / 1000) + " ms on others of its class",
                            "check " + printable(joined((disk->*storage).devices, ", ")) +
                                " (smartctl, dmesg) and what else uses it; give a slower kind of disk its own class"});
  }
}

// Differences between machines follow from their sizes, which dht::placement_warnings() covers.
void find_uneven_disks(const ClusterSummary& state, std::vector<Finding>& findings) {
  const NodeNames names = state.names();
  auto fill = [](const net::NodeReport* node) {
    return static_cast<double>(node->used) / static_cast<double>(node->capacity);
  };
  const bool moving =
      state.counts.misplaced + state.counts.under + state.counts.converting > 0 || state.partitions_unscanned > 0;
  for (const auto& [machine, nodes] : state.machines()) {
    std::vector<const net::NodeReport*> reports;
    for (const net::Member* node : nodes) {
      const auto report = std::ranges::find(state.nodes, node->id, &net::NodeReport::id);
      if (is_storing(node) && report != state.nodes.end() && report->capacity > 0) reports.push_back(&*report);
    }
    if (reports.empty()) continue;
    const auto [least, most] = std::ranges::minmax(reports, {}, fill);
    if (fill(most) - fill(least) < kUnevenFill || most->chunks < kUnevenChunksMin) continue;
    findings.push_back({moving ? Severity::note : Severity::warning,
                        "the disks of " + machine + " are unevenly filled: " + names(most->id) + " is " +
                            human_share(fill(most)) + " full, " + names(least->id) + " " + human_share(fill(least)),
                        moving ? "wait until all copies are in place: vortex rebalance status"
                               : "a disk holds at most one copy of each chunk: compare the shares in 'vortex ring', "
                                 "and add disks if one is much larger than the others"});
  }
}

}  // namespace

std::vector<Finding> diagnose_layout(const ClusterSummary& state) {
  std::vector<Finding> findings;
  std::size_t machines = 0;
  for (const auto& [name, nodes] : state.machines()) machines += std::ranges::any_of(nodes, is_storing) ? 1 : 0;
  if (machines > 0 && machines < kMachinesForMajority)
    findings.push_back(
        {Severity::note,
         machines == 1
             ? "all copies are on one machine: the cluster does not survive its loss"
             : "the cluster does not survive the failure of one of its two machines: metadata needs a majority",
         "use three machines or more; until then, keep a backup elsewhere"});
  find_shared_devices(state, machines, findings);
  find_shared_names(state, findings);
  find_unencrypted(state, findings);
  return findings;
}

std::vector<Finding> compare_disks(const ClusterSummary& state) {
  std::vector<Finding> findings;
  find_slow_disks(state, &net::DiskReport::chunk_storage, "chunks", findings);
  find_slow_disks(state, &net::DiskReport::metadata_storage, "metadata", findings);
  find_uneven_disks(state, findings);
  return findings;
}

}  // namespace vnetfs::node
