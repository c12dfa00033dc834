#include "tests/scenarios/repair_node.h"

#include <algorithm>

#include "base/hash.h"
#include "tests/sim/world.h"

namespace vnetfs::sim {

using node::HolderState;

void Roster::join(std::size_t number) {
  entries_[number] = MemberEntry();
  ids_[number] = facts_.id(number);
  numbers_[ids_[number]] = number;
  changed();
}
void Roster::drain(std::size_t number) {
  entries_.at(number).draining = true;
  changed();
}
void Roster::leave(std::size_t number) {
  entries_.at(number).gone = true;
  entries_.at(number).health = HolderState::gone;
  changed();
}

void Roster::look(World& world) {
  bool news = false;
  for (auto& [number, entry] : entries_) {
    if (entry.gone) continue;
    Machine* machine = world.find_machine("m" + std::to_string(number));
    HolderState now = HolderState::available;
    if (machine == nullptr || !machine->running()) {
      if (!entry.down_since) entry.down_since = world.now();
      Duration down = world.now() - *entry.down_since;
      if (down > kDeadAfter) now = HolderState::unavailable;
      if (down > kLostAfter) now = HolderState::lost;
    } else {
      entry.down_since.reset();
    }
    news = news || now != entry.health;
    entry.health = now;
  }
  if (news) changed();
}

void Roster::changed() {
  ++changes_;
  std::vector<dht::RingNode> nodes;
  for (const auto& [number, entry] : entries_)
    if (!entry.draining && entry.health < HolderState::lost) nodes.push_back({id(number), 1, {}});
  ring_ = dht::Ring(std::move(nodes));
  leaders_before_ = leaders_;
  leaders_.clear();
  for (dht::PartitionNumber partition = 0; partition < facts_.partitions->count(); ++partition) {
    std::uint64_t best = 0;
    for (const auto& [number, entry] : entries_) {
      std::string text = std::to_string(partition) + " " + std::to_string(number);
      std::uint64_t rank = xxh3(as_bytes(text)) | 1;
      if (entry.health != HolderState::available || rank <= best) continue;
      best = rank;
      leaders_[partition] = number;
    }
  }
}

net::Target Roster::target(const NodeId& node) const {
  auto number = numbers_.find(node);
  Address address;
  if (number != numbers_.end()) address.host = "m" + std::to_string(number->second);
  address.port = kTestNodePort;
  return net::Target(node, address);
}

const Roster::MemberEntry* Roster::entry(const NodeId& node) const {
  auto number = numbers_.find(node);
  return number == numbers_.end() ? nullptr : &entries_.at(number->second);
}
HolderState Roster::health(const NodeId& node) const {
  const MemberEntry* known = entry(node);
  return known ? known->health : HolderState::unavailable;
}
bool Roster::belongs(std::size_t number) const {
  auto known = entries_.find(number);
  return known != entries_.end() && !known->second.gone;
}
std::vector<std::size_t> Roster::members() const {
  std::vector<std::size_t> members;
  for (const auto& [number, entry] : entries_)
    if (!entry.gone) members.push_back(number);
  return members;
}
std::size_t Roster::silent() const {
  auto dead = [](const auto& entry) { return !entry.second.gone && entry.second.health != HolderState::available; };
  return static_cast<std::size_t>(std::ranges::count_if(entries_, dead));
}

std::optional<std::size_t> Roster::leader(dht::PartitionNumber partition) const {
  auto known = leaders_.find(partition);
  if (known == leaders_.end()) return std::nullopt;
  return known->second;
}
bool Roster::leads(std::size_t number, dht::PartitionNumber partition) const {
  auto now = leaders_.find(partition), before = leaders_before_.find(partition);
  return (now != leaders_.end() && now->second == number) ||
         (before != leaders_before_.end() && before->second == number);
}

std::vector<dht::PartitionNumber> RosterRecords::led() const {
  std::vector<dht::PartitionNumber> led;
  for (dht::PartitionNumber partition = 0; partition < roster_.facts().partitions->count(); ++partition)
    if (roster_.leads(self_, partition)) led.push_back(partition);
  return led;
}
const dht::Partition* RosterRecords::state(dht::PartitionNumber partition) const {
  return roster_.leads(self_, partition) ? &roster_.facts().partitions->partition(partition) : nullptr;
}
std::vector<node::LedRecords::Newest> RosterRecords::held() const {
  std::vector<Newest> held;
  for (dht::PartitionNumber partition = 0; partition < roster_.facts().partitions->count(); ++partition)
    held.emplace_back(partition, roster_.facts().partitions->newest(partition));
  return held;
}
std::optional<NodeId> RosterRecords::leader(dht::PartitionNumber partition) {
  auto number = roster_.leader(partition);
  if (!number) return std::nullopt;
  return roster_.id(*number);
}

namespace {

// A scan costs all nodes something for every record, so large clusters scan less often.
std::size_t size_of(const Roster& roster) { return std::max<std::size_t>(1, roster.facts().nodes / 30); }

node::MaintenanceScanOptions maintenance_options(std::size_t size) {
  node::MaintenanceScanOptions options;
  options.reclaim_grace = seconds(6);
  options.upload_silence = seconds(65);
  options.follow_up = seconds(5);
  options.period = seconds(2) * size;
  options.quiet = seconds(1);
  return options;
}
node::InventoryOptions inventory_options(std::size_t size) {
  node::InventoryOptions options;
  options.period = seconds(8) * size;
  options.first = seconds(3);
  options.orphan_grace = seconds(10);
  options.piece_chunks = 50 * size * size;
  return options;
}

}  // namespace

RepairNode::Managers::Managers(Env& env, RepairNode& node)
    : jobs(env, env.metrics()),
      holders(*node.holders_.all),
      copier(env, *node.store_, *node.chunk_service_, holders),
      calls(node.self(), copier, node.end_.peers, node.end_, holders, node.sealer_),
      repair(env, node.chunk_records_, node.places_, calls),
      garbage_collector(
          env, node.records_, node.chunk_records_, node.reader_, node.places_,
          [this](NodeId at, ChunkId chunk, node::CopyNumber up_to) { return calls.erase(at, chunk, up_to); }),
      maintenance(env, node.led_, node.places_, garbage_collector, maintenance_options(size_of(node.roster_))),
      desk(env, node.led_, node.chunk_records_, node.places_, calls, node.led_),
      inventory_calls(node.self(), desk, node.end_.peers, node.end_, node.led_),
      inventory(env, *node.store_, inventory_calls, inventory_options(size_of(node.roster_))) {
  maintenance.on_needs([this](dht::PartitionNumber partition, std::vector<node::RepairTask> needs) {
    repair.needs(partition, std::move(needs));
  });
  maintenance.on_scan([this](const std::vector<dht::PartitionNumber>& led) { repair.keep_only(led); });
}

void RepairNode::Managers::start() {
  maintenance.start(jobs);
  repair.start();
  inventory.start(jobs);
}
Task<void> RepairNode::Managers::stop() {
  co_await jobs.stop();
  co_await inventory.stop();
  co_await repair.stop();
  co_await copier.stop();
  co_await maintenance.stop();
  co_await garbage_collector.stop();
}

RepairNode::RepairNode(Env& env, Roster& roster, std::size_t number)
    : RosterView(roster),
      StorageNode(env, roster.facts(), number, this),
      roster_(roster),
      led_(roster, number),
      places_(env, roster) {}

Task<Status> RepairNode::open() {
  // A node that left is not admitted again.
  if (!roster_.belongs(number_)) co_return Code::cancelled;
  CO_RETURN_IF_ERROR(co_await StorageNode::open());
  managers_->start();
  co_return Status();
}

void RepairNode::add_services() {
  managers_ = std::make_unique<Managers>(env_, *this);
  managers_->copier.serve(end_.dispatcher);
  managers_->desk.serve(end_.dispatcher);
}

Task<void> RepairNode::close(bool orderly) {
  if (managers_) co_await managers_->stop();
  co_await StorageNode::close(orderly);
}

}  // namespace vnetfs::sim
