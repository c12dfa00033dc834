#include "tests/scenarios/machines_fleet.h"

#include <algorithm>
#include <array>

namespace vnetfs::sim::failure_domains {

namespace {

constexpr std::size_t kMarkBytes = 16;
constexpr Duration kJoinsWithin = seconds(60), kRestartDelay = seconds(1);

bool drive_has(Drive& drive, ByteView content) {
  // The end of a page divides at most one of the two.
  const std::array marks = {as_text(content.first(kMarkBytes)), as_text(content.subspan(kMarkBytes, kMarkBytes))};
  ByteVector page(Content::kPage);
  for (const InodePtr& file : drive.files().files())
    for (std::uint64_t number : file->content.written_pages()) {
      const std::size_t size = file->content.read(number * Content::kPage, page);
      for (std::string_view mark : marks)
        if (as_text(page).substr(0, size).contains(mark)) return true;
    }
  return false;
}

template <class Predicate>
Nodes those_of(Nodes nodes, Predicate wanted) {
  std::erase_if(nodes, [&wanted](const FleetNode* node) { return !wanted(*node); });
  return nodes;
}

}  // namespace

std::vector<std::size_t> per_domain(const Nodes& nodes, Level level) {
  std::map<std::size_t, std::size_t> domains;
  for (const FleetNode* node : nodes) ++domains[node->*level];
  std::vector<std::size_t> counts;
  for (const auto& [domain, count] : domains) counts.push_back(count);
  std::ranges::sort(counts, std::greater());
  return counts;
}

Nodes active_of(Nodes nodes) { return those_of(std::move(nodes), std::mem_fn(&FleetNode::active)); }

Nodes Fleet::add_disk(std::size_t zone, std::size_t machine, std::uint64_t capacity, std::size_t parts) {
  ++disks_;
  for (std::size_t part = 1; part <= parts; ++part) {
    FleetNode node{.host = &world_.add_machine(), .zone = zone, .machine = machine, .disk = disks_, .options = common_};
    node.options.advertise = Address{node.host->name(), common_.listen.port};
    node.options.capacity = capacity / parts;
    node.options.location = {.zone = zone == 0 ? "" : "zone" + std::to_string(zone),
                             .machine = "machine" + std::to_string(machine),
                             .disk = node.host->name(),
                             .shared_disk = parts > 1 ? disks_ : 0};
    node.host->keep_running(kRestartDelay);
    nodes_.push_back(std::move(node));
  }
  return around(nodes_.back(), kDisk);
}

bool Fleet::start_empty(FleetNode& node, const std::string& token) {
  if (!node.id.is_zero()) {
    node.host->lose_disk();
    node.host->drive().set_broken(false);
    node.host->drive().clear_faults();
    node.erased_at = world_.now();
  }
  node.options.create = token.empty();
  node.options.join = token;
  node.host->start(
      [options = node.options, wrap = wrap_](Env& env) { return std::make_unique<FullNode>(env, options, wrap); });
  if (!world_.run_until([&] { return is_ready(world_, node.host->number()); }, kJoinsWithin)) return false;
  node.id = node.host->as<FullNode>().node()->id();
  node.drained = node.off = false;
  return true;
}

void Fleet::switch_off(const Nodes& nodes) {
  for (FleetNode* node : nodes) {
    node->off = true;
    node->host->power_cut();
  }
}

void Fleet::switch_on(const Nodes& nodes) {
  for (FleetNode* node : nodes) {
    node->off = false;
    node->host->drive().clear_faults();
    node->host->start();
  }
}

Nodes Fleet::all() {
  Nodes nodes;
  for (FleetNode& node : nodes_) nodes.push_back(&node);
  return nodes;
}

Nodes Fleet::around(const FleetNode& node, Level level) {
  return those_of(all(), [&](const FleetNode& other) { return other.*level == node.*level; });
}

Nodes Fleet::running(const std::vector<NodeId>& ids) {
  return those_of(all(), [&](const FleetNode& node) { return !node.off && std::ranges::count(ids, node.id) > 0; });
}

Nodes Fleet::holding(ByteView content, Duration since) {
  auto holds = [&](const FleetNode& node) { return node.erased_at >= since || drive_has(node.host->drive(), content); };
  return those_of(all(), holds);
}

ClusterPlan Fleet::plan_for_clients() {
  ClusterPlan plan{.transport = common_.transport, .port = common_.listen.port};
  for (const FleetNode* node : active())
    if (!node->id.is_zero()) plan.contacts.insert(node->host->number());
  return plan;
}

}  // namespace vnetfs::sim::failure_domains
