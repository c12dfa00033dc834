#include "dht/records_client/partition_table.h"

#include <algorithm>
#include <tuple>

namespace vnetfs::dht {

bool PartitionTable::set_partitions(std::uint32_t partitions) {
  if (!valid_partition_count(partitions)) return false;
  if (partitions_ == 0) partitions_ = partitions;
  return partitions_ == partitions;
}

void PartitionTable::require_epoch(PartitionNumber partition, std::uint32_t epoch) {
  least_epochs_[partition] = epoch;
  const net::PartitionLocation* known = find(partition);
  if (known && known->group_epoch < epoch) forget(partition);
}

bool PartitionTable::learn(const net::PartitionLocation& location) {
  if (location.partition >= partitions_ || location.members.empty() || location.members.size() > kMembersMax)
    return false;
  auto least = least_epochs_.find(location.partition);
  if (least != least_epochs_.end() && location.group_epoch < least->second) return false;
  auto [at, added] = locations_.try_emplace(location.partition);
  net::PartitionLocation& known = at->second.location;
  if (added) {
    known = location;
    return true;
  }
  auto age = [](const net::PartitionLocation& p) { return std::tuple(p.group_epoch, p.term, p.commit); };
  if (age(location) < age(known)) return false;
  const bool same_term = known.group_epoch == location.group_epoch && known.term == location.term;
  const std::optional<NodeId> before = known.leader;
  auto same = [](const net::PartitionMember& a, const net::PartitionMember& b) {
    return a.id == b.id && a.voter == b.voter;
  };
  const bool same_members = std::ranges::equal(known.members, location.members, same);
  known = location;
  if (same_term) {
    // A term has only one leader. A node that does not know it yet may still know the members.
    if (!known.leader) known.leader = before;
    if (known.leader && known.leader == at->second.doubted) known.leader.reset();
  } else {
    at->second.doubted.reset();
  }
  return !same_term || !same_members || known.leader != before;
}

const net::PartitionLocation* PartitionTable::find(PartitionNumber partition) const {
  auto at = locations_.find(partition);
  return at == locations_.end() ? nullptr : &at->second.location;
}

std::vector<net::PartitionLocation> PartitionTable::all() const {
  std::vector<net::PartitionLocation> all;
  for (const auto& [partition, known] : locations_) all.push_back(known.location);
  return all;
}

void PartitionTable::doubt(PartitionNumber partition, const NodeId& member) {
  auto at = locations_.find(partition);
  if (at == locations_.end()) return;
  at->second.doubted = member;
  if (at->second.location.leader == member) at->second.location.leader.reset();
}

void PartitionTable::confirm(PartitionNumber partition, const NodeId& leader) {
  auto at = locations_.find(partition);
  if (at == locations_.end()) return;
  if (at->second.doubted == leader) at->second.doubted.reset();
  at->second.location.leader = leader;
}

std::optional<net::Target> PartitionTable::next_target(PartitionNumber partition, const std::vector<NodeId>& asked,
                                                       const AddressOf& address_of) const {
  auto at = locations_.find(partition);
  if (at == locations_.end()) return std::nullopt;
  const Known& known = at->second;
  auto rank = [&known](const net::PartitionMember& member) {
    if (known.location.leader == member.id) return 0;
    if (known.doubted == member.id) return 3;
    return member.voter ? 1 : 2;
  };
  const net::PartitionMember* best = nullptr;
  for (const net::PartitionMember& member : known.location.members) {
    if (best && rank(member) >= rank(*best)) continue;
    if (!std::ranges::contains(asked, member.id)) best = &member;
  }
  if (!best) return std::nullopt;
  std::optional<Address> better;
  if (address_of) better = address_of(best->id);
  return net::Target(best->id, better ? std::move(*better) : best->address);
}

}  // namespace vnetfs::dht
