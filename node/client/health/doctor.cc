#include "node/client/health/doctor.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <map>
#include <set>

#include "base/readable_text.h"
#include "dht/ring/analysis.h"
#include "node/client/health/doctor_hardware.h"
#include "node/client/health/doctor_metadata.h"
#include "node/client/health/doctor_progress.h"
#include "node/client/health/doctor_space.h"
#include "node/client/health/tolerance.h"
#include "node/client/health/upgrade_progress.h"
#include "node/client/remote/session.h"

namespace vnetfs::node {

namespace {

using Severity = Finding::Severity;
using net::Health;
using net::Member;
using net::MembershipState;

// With more nodes, all-to-all heartbeats cause too much traffic.
constexpr std::size_t kAllToAllMax = 300;
// By then, a new node has received its first metadata replica.
constexpr std::uint64_t kFirstReplicaSeconds = 30;
constexpr const char* kCheckAddress =
    "check its --listen and --advertise, and the firewall: all nodes and clients must be able to connect to it";

// What a finding is about: a machine, the nodes that divide a disk, or a node.
struct Subject {
  std::string title;
  std::string argument;  // names exactly these nodes in a command
  MemberGroup nodes;
  bool machine = false;
};

class Doctor {
 public:
  Doctor(const ClusterSummary& state, const std::vector<MembershipView>& views) : state_(state), views_(views) {
    for (const net::NodeReport& report : state.nodes) reports_[report.id] = &report;
    for (const net::DiskReport& disk : state.disks) {
      disks_[disk.node] = &disk;
      for (const net::DiskFailure& failure : disk.failures) failures_[failure.node] = failure.why;
    }
  }

  std::vector<Finding> diagnose() {
    check_dead_zones();
    check_health();
    for (const Subject& subject : subjects(&Member::maintenance)) report_maintenance(subject);
    auto drains = [this](const Member& node) { return node.state == MembershipState::draining && report_of(node.id); };
    for (const Subject& subject : subjects(drains)) report_draining(subject);
    for (const Member& member : state_.members.members) {
      check_disk(member);
      check_replicas(member);
    }
    if (state_.totals_hidden)
      find(Severity::note, "this access key may not read everything: missing chunks and full disks are not shown to it",
           "use a key with the permission r:/");
    check_chunks();
    check_tiers();
    check_work();
    compare_views();
    compare_versions();
    check_old_disks();
    check_addresses();
    check_size();
    for (const net::Problem& each : state_.problems)
      find(each.critical ? Severity::critical : Severity::warning, printable(each.text), each.fix);
    check_placement();
    check_tolerance();
    for (auto check : {diagnose_space, diagnose_progress, diagnose_metadata, diagnose_layout, compare_disks})
      std::ranges::move(check(state_), std::back_inserter(findings_));
    auto more_severe = [](const Finding& a, const Finding& b) { return a.severity > b.severity; };
    std::stable_sort(findings_.begin(), findings_.end(), more_severe);
    return std::move(findings_);
  }

 private:
  void find(Severity severity, std::string problem, std::string fix = std::string()) {
    findings_.push_back(Finding{severity, std::move(problem), std::move(fix)});
  }
  bool lost(const NodeId& id) const { return std::ranges::contains(state_.members.lost, id); }
  bool waits(const NodeId& id) const { return std::ranges::count(state_.waiting, id, &net::WaitingNode::node) > 0; }
  bool any_dead() const { return std::ranges::count(state_.members.members, Health::dead, &Member::health) > 0; }
  const net::NodeReport* report_of(const NodeId& id) const {
    auto found = reports_.find(id);
    return found == reports_.end() ? nullptr : found->second;
  }
  // A node that waits is running, and check_old_disks() tells why it sends no heartbeats.
  bool has_failed(const Member& node) const {
    return node.health == Health::dead && !waits(node.id) && !node.maintenance;
  }
  std::string name_of(const Member& member) const { return names_.title(member); }
  std::string name_of_id(const NodeId& id) const {
    for (const Member& member : state_.members.members)
      if (member.id == id) return name_of(member);
    return "node " + id.short_hex();
  }

  // In a command, the name of the first node of a divided disk means all of them.
  Subject subject_of(const Member& node) const {
    const bool divided = node.location.shared_disk != 0;
    return {name_of(node), divided ? printable(qualified_node_name(node.id, node.location)) : names_(node.id), {&node}};
  }

  // The nodes for which the condition holds, combined to whole machines and disks.
  std::vector<Subject> subjects(const std::function<bool(const Member&)>& condition) const {
    auto holds = [&condition](const Member* node) { return condition(*node); };
    std::vector<Subject> found;
    for (const auto& [machine, nodes] : machines_) {
      const std::string where = " at " + nodes.front()->address.host;
      if (nodes.size() > 1 && std::ranges::all_of(nodes, holds)) {
        found.push_back(
            {"machine " + machine + where + " (" + counted(nodes.size(), "node", "nodes") + ")", machine, nodes, true});
        continue;
      }
      std::map<std::uint64_t, MemberGroup> disks;
      for (const Member* node : nodes) disks[node->domains().disk].push_back(node);
      for (const Member* node : nodes) {
        if (!holds(node)) continue;
        const MemberGroup& disk = disks[node->domains().disk];
        const std::string name = names_(disk.front()->id);
        const bool whole = disk.back()->name().starts_with(name + ".") && std::ranges::all_of(disk, holds);
        if (!whole)
          found.push_back(subject_of(*node));
        else if (node == disk.front())
          found.push_back({"disk " + name + where, name, disk});
      }
    }
    return found;
  }

  // Eviction needs a leader in every partition.
  std::string removal_of(const Subject& subject) const {
    if (state_.without_leader > 0) return "remove it when all partitions have a leader again";
    std::set<std::uint64_t> all, others;
    for (const Member& member : state_.members.members) {
      if (member.state != MembershipState::active) continue;
      all.insert(member.domains().machine);
      if (std::ranges::count(subject.nodes, member.id, &Member::id) == 0) others.insert(member.domains().machine);
    }
    const bool needed = others.size() < std::min<std::size_t>(all.size(), state_.members.settings.replicas);
    return std::string(needed ? "add a machine and then " : "") + "remove it permanently: vortex evict " +
           subject.argument;
  }

  void check_health() {
    auto impairment = [this](const Member& node) { return state_.members.impairment(node.id); };
    for (const Subject& subject : subjects([&](const Member& node) { return impairment(node).has_value(); })) {
      const net::ImpairmentText text = describe(*impairment(*subject.nodes.front()));
      find(Severity::critical, subject.title + " is impaired: " + std::string(text.cause),
           "on " + host_of(*subject.nodes.front()) + ", " + std::string(text.fix) + "; it returns by itself");
    }
    for (const Subject& subject : subjects([this](const Member& node) { return has_failed(node); }))
      report_dead(subject);
    auto suspect = [](const Member& node) { return node.health == Health::suspect && !node.maintenance; };
    for (const Subject& subject : subjects(suspect))
      find(Severity::pending, subject.title + " is not responding; its state will be confirmed within seconds");
    auto silent = [this](const Member& node) {
      return node.health == Health::alive && !report_of(node.id) && !node.maintenance;
    };
    for (const Subject& subject : subjects(silent))
      find(Severity::degraded,
           subject.title + " is not responding; if it has stopped, that will be confirmed within seconds",
           "if it stays alive, it is overloaded, or does not listen at this address (see --listen and --advertise): "
           "check its log on " +
               host_of(*subject.nodes.front()));
  }

  static std::string host_of(const Member& node) {
    return node.location.machine.empty() ? node.address.host : printable(node.location.machine);
  }

  void report_dead(const Subject& subject) {
    const Member& first = *subject.nodes.front();
    const auto failure = failures_.find(first.id);
    const std::string why = failure == failures_.end() ? "" : " (" + failure->second + ")";
    const MemberGroup& siblings = machines_.at(machine_name(first.id, first.location));
    std::string fix = "restart it on " + host_of(first) + " (if it runs, check that its port is reachable)";
    if (subject.machine) fix = "check the power, the network and the service vortex-node of " + host_of(first);
    if (std::ranges::count(siblings, Health::alive, &Member::health) > 0)
      fix = "see the log on " + host_of(first) + " and replace the disk if it has failed";
    fix += state_.without_leader > 0 ? "; if its data is lost, see what can be rebuilt: vortex recover"
                                     : ", or " + removal_of(subject);
    if (std::ranges::all_of(subject.nodes, [this](const Member* node) { return lost(node->id); }))
      return find(Severity::degraded,
                  subject.title + " has been dead for so long that its data is re-replicated to other nodes" + why,
                  fix);
    find(Severity::critical, subject.title + " is dead" + why, fix);
  }

  void report_maintenance(const Subject& subject) {
    const auto down = static_cast<std::size_t>(std::ranges::count(subject.nodes, Health::dead, &Member::health));
    std::string problem = subject.title + " is in maintenance";
    if (down > 0)
      problem += (down == subject.nodes.size() ? " and down" : " with " + counted(down, "node", "nodes") + " down") +
                 ": missing copies are not replaced";
    auto works = [this](const Member* node) { return node->health == Health::alive && report_of(node->id); };
    find(std::ranges::all_of(subject.nodes, works) ? Severity::warning : Severity::degraded, problem,
         "end the maintenance when the work is done: vortex maintenance stop " + subject.argument);
  }

  void report_draining(const Subject& subject) {
    if (state_.totals_hidden) return find(Severity::note, subject.title + " is draining");
    std::uint64_t used = 0, groups = 0;
    for (const Member* node : subject.nodes) {
      used += report_of(node->id)->used;
      groups += report_of(node->id)->groups;
    }
    if (used > 0 || groups > 0)
      return find(Severity::note, subject.title + " is draining: it still holds " + human_size(used) + " and " +
                                      counted(groups, "partition", "partitions"));
    find(Severity::note, subject.title + " is drained and holds no data", removal_of(subject));
  }

  void check_disk(const Member& member) {
    auto found = disks_.find(member.id);
    if (found == disks_.end()) return;
    for (const std::string& problem : found->second->problems)
      find(Severity::warning, name_of(member) + ": " + problem, "check its disk; if it fails again, replace it");
  }

  // A node sends heartbeats over its own connections, so it is alive even if no other node can connect to it.
  void check_replicas(const Member& member) {
    const net::NodeReport* report = report_of(member.id);
    const auto owned = state_.owned.find(member.id);
    if (!report || owned == state_.owned.end() || report->groups > 0 || report->uptime_s < kFirstReplicaSeconds) return;
    find(Severity::warning,
         name_of(member) + " is alive, but holds none of its " + counted(owned->second, "partition", "partitions") +
             ": other nodes may be unable to connect to this address",
         kCheckAddress);
  }

  void check_tiers() {
    for (const net::TierCounts& tier : state_.counts.tiers) {
      auto fails = [&](const net::MaintenanceReport& node) {
        return std::ranges::count(node.failing_tiers, tier.tier);
      };
      if (tier.chunks > 0 && std::ranges::any_of(state_.maintenance, fails))
        find(Severity::critical,
             counted(tier.chunks, "chunk is", "chunks are") + " only in tier " + tier.tier + ", which is failing",
             "repair its store; until then, files with data in it may be unreadable");
    }
  }

  void check_chunks() {
    if (state_.unreadable_records > 0)
      find(Severity::critical,
           counted(state_.unreadable_records, "metadata record", "metadata records") +
               " cannot be read: files may be inaccessible, chunks not repaired, and evictions unsafe",
           "'vortex doctor --deep' lists the defects; check the disks, and that all nodes run the same version");
    const net::ChunkCounts& counts = state_.counts;
    if (counts.lost > 0)
      find(Severity::critical,
           counted(counts.lost, "chunk has", "chunks have") + " no known copy" +
               (counts.coded > 0 ? ", or too few shards" : "") +
               (counts.tiers.empty() ? "" : ", and no intact object in a tier"),
           "restart nodes that are down, and check the disks. 'vortex recover' names the files: restore them from a "
           "backup, or accept the loss with 'vortex recover --all --yes-lose-data'");
    if (counts.given_up > 0)
      find(
          Severity::warning,
          "files are incomplete, since " + counted(counts.given_up, "lost chunk was", "lost chunks were") + " given up",
          "'vortex recover' names the files: replace or remove them");
    if (counts.unavailable > 0)
      find(Severity::critical, counted(counts.unavailable, "chunk", "chunks") + " cannot be read until a node returns",
           "restart the nodes that are down; 'vortex verify /' names the files");
    if (counts.endangered > counts.lost + counts.unavailable)
      find(Severity::warning,
           counted(counts.endangered - counts.lost - counts.unavailable, "chunk has", "chunks have") +
               " at most one available copy" + (counts.coded > 0 ? ", or too few shards to lose a machine" : ""),
           "restart the nodes that are down");
    if (state_.below_policy > 0)
      find(too_few_disks(),
           counted(state_.below_policy, "chunk has", "chunks have") +
               " fewer copies than the policy of the directory (" + std::to_string(state_.copies_wanted) +
               "), because there are not enough nodes",
           "add nodes, or change the policy and run 'vortex policy apply PATH'");
    if (counts.uncodable > 0)
      find(Severity::warning,
           counted(counts.uncodable, "chunk", "chunks") +
               " cannot be converted, because too few disks are available for the erasure code, or copies would fill "
               "them beyond 80%",
           "restart the nodes that are down, free space on full ones, add nodes, or set a smaller code and run "
           "'vortex policy apply PATH'");
    for (const net::NodeReport& node : state_.nodes)
      if (node.chunks_damaged > 0)
        find(Severity::warning,
             "node " + names_(node.id) + " has found " + counted(node.chunks_damaged, "chunk", "chunks") +
                 " damaged or unreadable since its start",
             "check its disk; 'vortex scrub start' reads all chunks again");
  }

  void check_work() {
    const std::string& repair = state_.repair.waits;
    if (state_.repair.paused) {
      find(Severity::warning, "repair is paused: missing copies are not replaced", "vortex repair resume");
    } else if (!repair.empty()) {
      find(Severity::warning, "repair: " + repair);
    }
    const std::string& rebalance = state_.rebalance.waits;
    if (state_.rebalance.paused) {
      find(Severity::note, "rebalancing is paused", "vortex rebalance resume");
    } else if (!rebalance.empty() && rebalance != repair) {
      find(Severity::note, "rebalance: " + rebalance);
    }
    const std::string& conversion = state_.conversion.waits;
    if (!conversion.empty() && conversion != repair && conversion != rebalance)
      find(Severity::note, "conversion: " + conversion);
  }

  // A node that reports another one as dead, which the others see alive, cannot reach it.
  void compare_views() {
    std::uint32_t newest = state_.members.settings.version;
    for (const MembershipView& view : views_) newest = std::max(newest, view.members.settings.version);
    // One finding for each pair of machines.
    std::set<std::pair<std::uint64_t, std::uint64_t>> separated;
    std::map<NodeId, std::uint64_t> machine_of;
    for (const Member& member : state_.members.members) machine_of[member.id] = member.domains().machine;
    for (const MembershipView& view : views_) {
      if (!view.unreachable.empty()) {
        if (report_of(view.node))
          find(Severity::warning,
               name_of_id(view.node) + " is alive, but cannot be reached at this address: " + view.unreachable,
               kCheckAddress);
        continue;
      }
      if (view.members.settings.version < newest)
        find(Severity::note, name_of_id(view.node) + " has not received the latest cluster settings yet");
      std::map<NodeId, const Member*> theirs;
      for (const Member& member : view.members.members) theirs[member.id] = &member;
      std::size_t unknown = 0;
      for (const Member& member : state_.members.members) {
        auto found = theirs.find(member.id);
        unknown += found == theirs.end() ? 1 : 0;
        if (found == theirs.end() || member.health != Health::alive || found->second->health != Health::dead) continue;
        if (!separated.emplace(machine_of[view.node], machine_of[member.id]).second) continue;
        find(Severity::warning,
             name_of_id(view.node) + " reports " + name_of(member) + " as dead, but " + names_(member.id) +
                 " is alive: check the network between them",
             "check that both can connect to each other; a firewall may block one direction");
      }
      if (unknown > 0)
        find(Severity::warning,
             name_of_id(view.node) + " does not know " + counted(unknown, "member", "members") +
                 " of the cluster; it may be cut off from the others",
             "if this persists, restart it with --contact " + state_.members.members.front().address.to_string());
    }
  }

  void compare_versions() {
    using Stage = UpgradeProgress::Stage;
    if (const UpgradeProgress upgrade(state_); upgrade.stage != Stage::none)
      find(upgrade.stage == Stage::finishing ? Severity::warning : Severity::note, upgrade.text, upgrade.advice);
    std::map<std::string, std::size_t> versions;
    for (const net::NodeReport& report : state_.nodes) ++versions[report.version];
    if (versions.size() < 2) return;
    std::string list;
    for (const auto& [version, count] : versions)
      list += (list.empty() ? "" : ", ") + (version.empty() ? "unknown" : version) + " on " +
              counted(count, "node", "nodes");
    find(Severity::note, "the nodes run different versions: " + list, "upgrade the older nodes, one at a time");
  }

  // These replicas have no votes, so their partitions survive fewer failures.
  void check_old_disks() {
    for (const net::DamagedReplicas& damaged : state_.damaged) {
      if (damaged.stopped > 0)
        find(Severity::critical,
             name_of_id(damaged.node) + " has stopped " +
                 counted(damaged.stopped, "metadata replica", "metadata replicas") + " at data that it cannot decode",
             "restart it with the newest version that runs in the cluster; its log has the details");
      if (damaged.stopped == damaged.count) continue;
      std::string partitions;
      for (std::uint32_t group : damaged.groups) partitions += (partitions.empty() ? "" : ", ") + std::to_string(group);
      if (damaged.count > damaged.groups.size()) partitions += ", …";
      find(Severity::degraded,
           name_of_id(damaged.node) + " has " +
               counted(damaged.count, "outdated or damaged metadata replica", "outdated or damaged metadata replicas") +
               " that are not replaced yet (partitions " + partitions + ")",
           "they are replaced as soon as most of the other replicas of these partitions are running: start dead nodes. "
           "Without other replicas, put back the file that the node's log names, or keep all that can be read with "
           "'vortex recover --all --yes-lose-data'");
    }
    for (const net::WaitingNode& waiting : state_.waiting) {
      if (waiting.needed_for == 0) {
        find(Severity::pending,
             name_of_id(waiting.node) + " does not take part until other nodes have confirmed its start");
        continue;
      }
      find(Severity::critical,
           name_of_id(waiting.node) + " does not take part: its disk was restored to an earlier state, and " +
               counted(waiting.needed_for, "partition has", "partitions have") + " no majority without it",
           "start the other nodes; if most of them have old disks too, restart all nodes with --accept-old-data");
    }
  }

  void check_addresses() {
    std::map<std::string, std::vector<const Member*>> by_address;
    for (const Member& member : state_.members.members) by_address[member.address.to_string()].push_back(&member);
    for (const auto& [address, there] : by_address) {
      if (there.size() < 2) continue;
      for (const Member* member : there)
        if (member->health == Health::dead && !member->maintenance)
          find(Severity::warning, name_of(*member) + " is dead, and another node now uses its address",
               removal_of(subject_of(*member)));
    }
  }

  // A single server was set up with fewer disks than copies, so nothing has failed.
  Severity too_few_disks() const {
    const bool small = state_.members.members.size() < state_.members.settings.replicas;
    return small && state_.machines().size() == 1 ? Severity::note : Severity::warning;
  }

  std::string advice_without_leader() const {
    if (any_dead()) return "restart the dead nodes; if their disks are lost, see what can be rebuilt: vortex recover";
    if (!state_.waiting.empty() && state_.nodes.size() < state_.nodes_total)
      return "start the other nodes; if their disks are lost, see what can be rebuilt: vortex recover";
    const bool all_take_part = state_.nodes.size() == state_.nodes_total && state_.waiting.empty();
    if (all_take_part && state_.leaderless.without_majority > 0)
      return "too few of their replicas are intact to elect one; see what can be rebuilt: vortex recover";
    return "wait some seconds until new leaders are elected; if it lasts, check the network, and run 'vortex recover' "
           "to see which replicas are missing";
  }

  void check_size() {
    const net::ClusterSettings& settings = state_.members.settings;
    std::set<std::uint64_t> disks;
    for (const Member& member : state_.members.members)
      if (member.state == MembershipState::active && !lost(member.id)) disks.insert(member.domains().disk);
    const std::size_t storing = disks.size();
    if (storing < settings.replicas)
      find(too_few_disks(),
           "only " + counted(storing, "disk stores", "disks store") + " data, but " +
               std::to_string(settings.replicas) + " copies are required",
           "add a node: on another machine, run what 'vortex token create --command' prints");
    if (state_.nodes_total > kAllToAllMax && settings.topology == net::Topology::all_to_all)
      find(Severity::warning,
           std::to_string(state_.nodes_total) + " nodes use the all-to-all topology, which is made for up to " +
               std::to_string(kAllToAllMax),
           "switch to the ring topology: vortex cluster set topology=ring");
    if (state_.without_leader > 0)
      find(Severity::critical,
           counted(state_.without_leader, "partition has", "partitions have") +
               " no leader: some files cannot be read or changed",
           advice_without_leader());
    if (state_.leaderless.counts.lost > 0)
      find(Severity::critical, counted(state_.leaderless.counts.lost, "chunk", "chunks") +
                                   " of partitions without a leader had no known copy " +
                                   human_age(state_.leaderless.age_s) + " ago");
  }

  // Nodes that die together usually have a common cause. Like for a node, it is critical until the data is copied.
  // A zone of one machine is reported as that machine.
  void check_dead_zones() {
    std::map<std::string, std::vector<const Member*>> zones;
    for (const Member& member : state_.members.members)
      if (!member.location.zone.empty()) zones[member.location.zone].push_back(&member);
    auto is_dead = [this](const Member* member) { return has_failed(*member); };
    auto is_lost = [this](const Member* member) { return lost(member->id); };
    for (const auto& [zone, members] : zones)
      if (std::ranges::all_of(members, is_dead) &&
          members.front()->domains().machine != members.back()->domains().machine)
        find(std::ranges::all_of(members, is_lost) ? Severity::degraded : Severity::critical,
             "all nodes of zone " + printable(zone) + " are dead (" + counted(members.size(), "node", "nodes") + ")",
             "check the power and the network of this zone");
  }

  void check_placement() {
    dht::Ring ring = ring_of(state_.members);
    if (ring.size() == 0) return;
    for (const std::string& warning : dht::placement_warnings(ring, state_.members.settings.replicas))
      find(Severity::warning, warning,
           "give machines and zones similar capacities, with one --zone NAME per failure domain or none at all; "
           "'vortex ring' shows their shares");
  }

  void check_tolerance() {
    if (state_.without_leader > 0) return;
    using net::FailureTolerance;
    const FailureTolerance metadata = majority_tolerance(state_.members, state_.members.settings.metadata_replicas);
    const FailureTolerance chunks = majority_tolerance(state_.members, state_.members.settings.replicas);
    const std::string fix =
        any_dead() ? "restart the nodes that are down, or replace them where they are"
        : !state_.members.impaired.empty()
            ? "repair or replace the nodes that are impaired"
            : "wait until all copies are in place ('vortex wait healthy'); if this persists, "
              "check that all machines reach each other, and add nodes or free space in the smallest zone or machine";
    auto check = [&](std::uint8_t FailureTolerance::* level, const char* one, const char* many) {
      const bool majority = state_.metadata_tolerates.*level < metadata.*level;
      if (!majority && state_.degraded_chunks_tolerate.*level >= chunks.*level) return false;
      const bool by_code = !majority && level == &FailureTolerance::zones && state_.counts.coded > 0 && !any_dead();
      find(Severity::warning,
           "the cluster would not survive the failure of " + counted((majority ? metadata : chunks).*level, one, many) +
               " now: " +
               (majority ? "some metadata partitions would lose their majority" : "some chunks could not be read"),
           by_code ? "if 'vortex policy set PATH code=K+M' warns about zones, choose a code with more parity and run "
                     "'vortex policy apply PATH'; otherwise " +
                         fix
                   : fix);
      return true;
    };
    if (!check(&FailureTolerance::disks, "more disk", "more disks") &&
        !check(&FailureTolerance::machines, "machine", "machines"))
      check(&FailureTolerance::zones, "zone", "zones");
  }

  const ClusterSummary& state_;
  const std::vector<MembershipView>& views_;
  const NodeNames names_ = state_.names();
  const std::map<std::string, MemberGroup> machines_ = state_.machines();
  std::map<NodeId, const net::NodeReport*> reports_;
  std::map<NodeId, const net::DiskReport*> disks_;
  std::map<NodeId, std::string> failures_;  // why nodes have ended, as they announced
  std::vector<Finding> findings_;
};

}  // namespace

std::vector<Finding> diagnose(const ClusterSummary& state, const std::vector<MembershipView>& views) {
  return Doctor(state, views).diagnose();
}

}  // namespace vnetfs::node
