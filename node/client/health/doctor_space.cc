#include "node/client/health/doctor_space.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/readable_text.h"
#include "node/client/remote/space_left.h"
#include "node/client/remote/writable_disks.h"

namespace vnetfs::node {

namespace {

using Severity = Finding::Severity;
using net::Member;

// A node that is fuller than this will soon refuse new chunks.
constexpr double kNearlyFull = 0.9;
// A node will also soon refuse new chunks if its disk, which other files may fill, is fuller than this.
constexpr double kDiskNearlyFull = 0.97;
constexpr const char* kMakeSpace = "remove files, add a node, or free space on this disk (see also 'df -i')";
// With less space than this, or than a quarter of a small capacity, a node refuses chunks of the usual size.
constexpr std::uint64_t kSpaceForChunks = 8 * kMiB;

std::uint64_t least_space(const net::NodeReport& node) { return std::min(kSpaceForChunks, node.capacity / 4); }

class SpaceDoctor {
 public:
  explicit SpaceDoctor(const ClusterSummary& state) : state_(state) {
    for (const net::NodeReport& report : state.nodes) reports_[report.id] = &report;
    for (const net::DiskReport& disk : state.disks) disks_[disk.node] = &disk;
    for (const net::ReplicationReport& report : state.replication)
      if (report.capacity_given) capacity_given_.insert(report.node);
  }

  std::vector<Finding> diagnose() {
    if (!state_.totals_hidden) check_total_space();
    check_writable_disks();
    for (const Member& member : state_.members.members) check_space(member);
    return std::move(findings_);
  }

 private:
  void find(Severity severity, std::string problem, std::string fix) {
    findings_.push_back(Finding{severity, std::move(problem), std::move(fix)});
  }
  const net::NodeReport* report_of(const NodeId& id) const { return reports_.contains(id) ? reports_.at(id) : nullptr; }
  bool refuses_metadata(const NodeId& id) const { return disks_.contains(id) && disks_.at(id)->nearly_full; }

  // The number of copies that a store needs under the strictest policy. Until that is known, a store is assumed to need
  // a majority of its copies.
  std::size_t copies_required() const {
    std::size_t most = 0;
    for (const net::ReplicationReport& report : state_.replication)
      most = std::max<std::size_t>(most, report.copies_required);
    return most > 0 ? most : state_.members.settings.replicas / 2 + 1;
  }

  void check_space(const Member& member) {
    const net::NodeReport* report = report_of(member.id);
    if (!report || report->capacity == 0 || state_.totals_hidden) return;
    auto disk = disks_.find(member.id);
    const std::uint64_t used = report->used + (disk == disks_.end() ? 0 : disk->second->metadata.bytes);
    const std::uint64_t promised = report->capacity - std::min(report->capacity, used);
    double share = static_cast<double>(used) / static_cast<double>(report->capacity);
    if (share > kNearlyFull)
      find(Severity::warning, names_.title(member) + " is " + human_share(share) + " full",
           "add a node, or restart this one with a larger --capacity");
    if (promised == 0) return;
    if (disk != disks_.end() && disk->second->nearly_full) return report_full_disk(member, *disk->second);
    const auto little = static_cast<std::uint64_t>(static_cast<double>(report->capacity) * (1 - kDiskNearlyFull));
    if (report->disk_available < std::min(promised, std::max(little, least_space(*report))))
      return find(Severity::warning,
                  names_.title(member) + " has " + human_size(report->disk_available) +
                      " left on its disk, beside the reserve for deleting data",
                  kMakeSpace);
    // Other files may use the space that --capacity reserves.
    if (capacity_given_.contains(member.id) && report->disk_available < promised / 2)
      find(Severity::warning,
           names_.title(member) + " has " + human_size(report->disk_available) +
               " left on its disk, but its capacity allows " + human_size(promised) + " more",
           "free disk space, or restart it with a smaller --capacity");
  }

  void report_full_disk(const Member& member, const net::DiskReport& disk) {
    if (disk.full)
      return find(Severity::critical, names_.title(member) + " has a full disk: it can only delete data", kMakeSpace);
    find(Severity::warning, names_.title(member) + " has only " + human_size(disk.available) + " left on its disk",
         kMakeSpace);
  }

  // The rule of dht::groups::Host::has_space().
  bool refuses_files(const net::PartitionReport& partition) const {
    auto is_full = [this](const net::PartitionReplica& replica) {
      return replica.voter && refuses_metadata(replica.node);
    };
    const auto full = std::ranges::count_if(partition.members, is_full);
    return full > 0 && 2 * full >= std::ranges::count(partition.members, true, &net::PartitionReplica::voter);
  }

  void check_total_space() {
    const std::string fix = "remove files and empty the trash, or add nodes";
    // For new chunks, a full disk is like a read-only one.
    std::vector<dht::RingNode> storing = ring_of(state_.members).nodes();
    std::erase_if(storing, [this](const dht::RingNode& one) { return !report_of(one.id); });
    bool any_full = false;
    std::size_t refusing = 0;
    for (dht::RingNode& one : storing) {
      const net::NodeReport& report = *report_of(one.id);
      if (!one.location.read_only && (space_left(report) < least_space(report) || refuses_metadata(one.id)))
        any_full = one.location.read_only = true;
      if (one.location.read_only) ++refusing;
    }
    if (any_full && lacks_writable_disks(dht::Ring(storing), copies_required()))
      return find(Severity::critical,
                  "the cluster is full: " + std::to_string(refusing) + " of " +
                      counted(storing.size(), "node", "nodes") + " cannot store more data, so stores fail",
                  fix);
    std::size_t partitions = 0;
    for (const net::PartitionReport& partition : state_.partitions) partitions += refuses_files(partition) ? 1 : 0;
    if (partitions > 0)
      find(Severity::critical,
           "most disks of " + counted(partitions, "partition", "partitions") + " are full, so some stores fail", fix);
  }

  void check_writable_disks() {
    const dht::Ring ring = ring_of(state_.members);
    const std::size_t copies = std::max<std::size_t>(state_.members.settings.replicas, copies_required());
    if (!lacks_writable_disks(ring, copies)) return;
    const bool fail = lacks_writable_disks(ring, copies_required());
    find(fail ? Severity::critical : Severity::warning,
         std::string("so many disks are read-only that ") + (fail ? "stores fail" : "new files get too few copies"),
         "add disks, or restart the nodes without read-only=yes");
  }

  const ClusterSummary& state_;
  const NodeNames names_ = state_.names();
  std::map<NodeId, const net::NodeReport*> reports_;
  std::map<NodeId, const net::DiskReport*> disks_;
  std::set<NodeId> capacity_given_;
  std::vector<Finding> findings_;
};

}  // namespace

std::vector<Finding> diagnose_space(const ClusterSummary& state) { return SpaceDoctor(state).diagnose(); }

}  // namespace vnetfs::node
