#include "node/server/scan/assess_replication.h"

#include <algorithm>
#include <bit>

namespace vnetfs::node {

namespace {

// How many nodes after the owners in the ring's order may replace unavailable owners of an endangered chunk.
constexpr std::size_t kSubstitutes = 4;
// An endangered chunk gets this many copies immediately, without waiting for unavailable nodes.
constexpr std::size_t kSafeCopies = 2;

bool among(const std::vector<NodeId>& nodes, const NodeId& node) { return std::ranges::contains(nodes, node); }

// The largest failure that another copy can guard against.
dht::Spread::Level largest_domain(Placement& placement) {
  return placement.machines() > 1 ? dht::Spread::kMachine : dht::Spread::kDisk;
}

std::size_t shard_count(chunker::CodePolicy code) { return std::size_t(code.data) + code.parity; }
std::size_t index_count(chunker::ShardSet indexes) { return static_cast<std::size_t>(std::popcount(indexes)); }

class Assessor {
 public:
  Assessor(const ChunkId& chunk, const ChunkRecord& record, Placement& placement)
      : chunk_(chunk), record_(record), placement_(placement), level_(largest_domain(placement)) {}

  ReplicationAssessment run() {
    survey();
    const TierState tier = placement_.tier(record_.storage_class);
    const bool stays = need_.in_tier && record_.object->tier == record_.storage_class && tier != TierState::removing;
    if (stays && !record_.on_nodes()) return std::move(need_);
    if (stays && tier == TierState::ready) {
      need_.tier_step = TierStep::drop_copies;
    } else {
      plan_nodes();
      if (!stays) plan_object(tier);
    }
    need_.converting = need_.converting || need_.tier_step != TierStep::none || (need_.in_tier && !stays);
    need_.misplaced = need_.misplaced && !need_.in_tier;
    return std::move(need_);
  }

 private:
  // The way to another tier leads over the nodes.
  void plan_object(TierState wanted) {
    const bool vacant = !record_.object || (!need_.in_tier && record_.object->tier == record_.storage_class);
    const bool large = record_.stored_size >= kTieredBytesMin, repairs = need_.under() && need_.adds();
    if (wanted == TierState::ready && vacant && large && need_.spare.readable() && !repairs) {
      need_.add.clear();
      need_.add_shards.clear();
      need_.encode.clear();
      need_.drop.clear();
      need_.misplaced = need_.uncodable = false;
      need_.tier_step = TierStep::upload;
    } else if (record_.has_object() && !need_.adds() && need_.drop.empty()) {
      if (need_.whole_stripe) need_.keep = need_.good_shards;
      const bool has_copies = !record_.stripe && need_.wanted > 0 && need_.keep.size() >= need_.wanted;
      if (need_.whole_stripe || has_copies) need_.tier_step = TierStep::drop_object;
    }
  }

  void plan_nodes() {
    const chunker::CodePolicy code = record_.wanted_code();
    const Owners owners = code.coded() ? owners_of_shards(code) : Owners();
    const bool codable = code.coded() && owners.nodes.size() == shard_count(code) && !waiting_ &&
                         all_available(owners.nodes) && leave_spare(owners, code);
    const bool same_code = record_.stripe && record_.stripe->layout.code == code;
    const bool stays_coded = same_code && stripe_suffices(owners);
    // Copies are only a step to another code, and for a drain the space has been checked.
    const bool held_back =
        record_.stripe && !stays_coded && !codable && !(same_code && need_.whole_stripe) && copies_lack_space();
    if (stays_coded) {
      plan_shards(owners);
    } else if (held_back || (record_.stripe && !need_.spare.readable() && !need_.in_tier)) {
      plan_shards(owners_of_shards(record_.stripe->layout.code));
    } else {
      plan_copies();
    }
    // Missing copies come first, since each of them depends on one node only.
    if (codable && !record_.stripe && !need_.good.empty() && (!need_.under() || need_.add.empty())) {
      need_.add.clear();
      need_.drop.clear();
      need_.misplaced = false;
      need_.encode = owners.nodes;
    }
    const bool returns = record_.stripe && !stays_coded && !held_back, has_copies = !record_.holders.empty();
    need_.converting = (returns || (codable && has_copies)) && (need_.adds() || !need_.drop.empty());
    need_.uncodable = held_back ? !same_code : code.coded() && has_copies && !codable && !need_.converting;
    need_.misplaced = need_.misplaced && !need_.under();
  }

  struct Owners {
    std::vector<NodeId> nodes, substitutes;
  };

  bool available(const NodeId& node) const { return placement_.health(node) == HolderState::available; }
  bool all_available(const std::vector<NodeId>& nodes) const {
    return std::ranges::all_of(nodes, [this](const NodeId& node) { return available(node); });
  }
  std::span<const Holder> shards() const {
    return record_.stripe ? std::span<const Holder>(record_.stripe->shards) : std::span<const Holder>();
  }
  int at_level(const Spare& left) const { return level_ == dht::Spread::kMachine ? left.machines : left.disks; }

  void survey() {
    need_.wanted = std::min<std::size_t>(record_.replicas, placement_.size());
    need_.spare = spare(record_, placement_);
    need_.in_tier = placement_.in_tier(record_);
    need_.endangered =
        !need_.in_tier && at_level(need_.spare) + 1 < static_cast<int>(std::min(kSafeCopies, need_.wanted));
    auto forget = [this](const NodeId& node) {
      if (!among(need_.forget, node)) need_.forget.push_back(node);
    };
    std::vector<NodeId> left;
    auto note = [&](const NodeId& node) {
      const HolderState health = placement_.health(node);
      if (health == HolderState::gone) forget(node);
      if (health == HolderState::left) left.push_back(node);
      if (health == HolderState::unavailable) waiting_ = true;
      return health;
    };
    need_.lost = !need_.in_tier;
    for (const Holder& holder : record_.holders) {
      const HolderState health = note(holder.node);
      if (health != HolderState::gone) need_.lost = false;
      if (health == HolderState::available) need_.good.push_back(holder.node);
    }
    chunker::ShardSet held = 0;
    for (const Holder& holder : shards()) {
      const HolderState health = note(holder.node);
      if (health != HolderState::gone) held |= index_bit(holder);
      if (health <= HolderState::unavailable) expected_ |= index_bit(holder);
      if (health != HolderState::available) continue;
      present_ |= index_bit(holder);
      need_.good_shards.push_back(holder);
    }
    if (record_.stripe) {
      const chunker::CodePolicy code = record_.stripe->layout.code;
      need_.lost = need_.lost && index_count(held) < code.data;
      need_.whole_stripe = index_count(present_) == shard_count(code) && need_.spare.disks >= code.parity;
    }
    for (const Drop& drop : record_.drops)
      if (placement_.health(drop.node) >= HolderState::left && !among(left, drop.node)) forget(drop.node);
    // While something is missing, what a node that left has may be needed.
    if (need_.wanted > 0 && !need_.under()) std::ranges::for_each(left, forget);
  }

  // A full node is no owner unless it can keep what it has.
  Owners owners_with_space(std::size_t count, std::span<const Holder> holders, bool of_copies) const {
    std::vector<NodeId> nodes = placement_.owners_in(record_.storage_class, chunk_, count + kSubstitutes);
    auto cannot = [&](const NodeId& node) {
      return placement_.full(node) && std::ranges::count(holders, node, &Holder::node) == 0;
    };
    if (std::ranges::any_of(nodes, cannot)) {
      nodes = placement_.owners_in(record_.storage_class, chunk_, dht::kOwnersMax);
      std::erase_if(nodes, cannot);
      dht::spread_first(nodes, count, placement_);
      // A second copy on another machine does not replace the one that a full machine should have.
      const std::size_t machines = dht::spread_of(nodes, placement_).distinct(dht::Spread::kMachine);
      if (of_copies && machines < placement_.machines()) count = std::min(count, machines);
    }
    const auto end = nodes.begin() + static_cast<std::ptrdiff_t>(std::min(count, nodes.size()));
    return {{nodes.begin(), end}, {end, nodes.end()}};
  }
  Owners owners_of_shards(chunker::CodePolicy code) const {
    std::vector<Holder> usable(shards().begin(), shards().end());
    while (true) {
      Owners owners = owners_with_space(shard_count(code), usable, false);
      if (std::ranges::none_of(owners.nodes, [this](const NodeId& node) { return placement_.full(node); }))
        return owners;
      // A full node whose index another owner has as well would need another shard.
      const std::vector<Holder> placed = shards_in_place(owners.nodes);
      auto displaced = [&](const Holder& holder) {
        return placement_.full(holder.node) && among(owners.nodes, holder.node) &&
               std::ranges::count(placed, holder.node, &Holder::node) == 0;
      };
      if (std::erase_if(usable, displaced) == 0) return owners;
    }
  }

  // Whether a chunk with one shard on each owner is not endangered.
  bool leave_spare(const Owners& owners, chunker::CodePolicy code) const {
    return owners.nodes.size() >= code.data + dht::spread_of(owners.nodes, placement_).most(level_);
  }

  // Unavailable nodes remain owners, so a short outage does not turn shards into copies.
  bool stripe_suffices(const Owners& owners) const {
    const chunker::CodePolicy code = record_.stripe->layout.code;
    if (!leave_spare(owners, code) || index_count(present_) < code.data) return false;
    if (owners.nodes.size() == shard_count(code)) return true;
    // A stripe that cannot be completed never replaces copies, and gives up no shard for a drain.
    return need_.good.empty() && index_count(expected_) <= owners.nodes.size();
  }

  // If stripes became copies until the disks are full, nothing could be stored any more, or be coded again.
  bool copies_lack_space() const {
    auto is_short = [this](const NodeId& node) { return placement_.short_of_space(node); };
    std::vector<NodeId> owners = placement_.owners_in(record_.storage_class, chunk_, need_.wanted);
    owners.resize(std::min(owners.size(), need_.wanted));
    return record_.holders.empty() && std::ranges::any_of(owners, is_short);
  }

  void plan_copies() {
    const Owners owners = owners_with_space(need_.wanted, record_.holders, true);
    dht::Spread copies = dht::spread_of(need_.good, placement_);
    auto add = [&](const NodeId& node) {
      if (!(need_.spare.readable() || need_.in_tier) || !available(node)) return;
      need_.add.push_back(node);
      copies.add(placement_.domains(node));
    };
    for (const NodeId& owner : owners.nodes)
      if (!among(need_.good, owner)) add(owner);
    for (const NodeId& node : owners.substitutes)
      if (need_.endangered && protects(copies, placement_.domains(node), placement_)) add(node);
    std::vector<Holder> surplus;
    for (const Holder& holder : record_.holders)
      if (among(need_.good, holder.node)) (among(owners.nodes, holder.node) ? need_.keep : surplus).push_back(holder);
    need_.misplaced = !record_.stripe && (!surplus.empty() || !need_.add.empty());
    // While an unavailable holder may return, nothing is dropped.
    if (need_.wanted == 0 || need_.keep.size() < need_.wanted || waiting_ || need_.adds()) return;
    need_.drop = std::move(surplus);
    need_.drop.insert(need_.drop.end(), shards().begin(), shards().end());
  }

  // Gives each owner one of its shards, all with different indexes. Available owners choose first.
  std::vector<Holder> shards_in_place(std::vector<NodeId> owners) const {
    std::ranges::stable_partition(owners, [this](const NodeId& node) { return available(node); });
    std::vector<Holder> placed;
    for (const NodeId& owner : owners) {
      const auto own = std::ranges::find_if(shards(), [&](const Holder& holder) {
        return holder.node == owner && std::ranges::count(placed, holder.shard, &Holder::shard) == 0;
      });
      if (own != shards().end()) placed.push_back(*own);
    }
    return placed;
  }

  // Gives the node the first of the `indexes`, and returns that one.
  chunker::ShardSet add_shard(const NodeId& node, chunker::ShardSet indexes) {
    const int index = std::countr_zero(indexes);
    need_.add_shards.push_back({node, shard_form(record_.stripe->layout, index)});
    return chunker::ShardSet(1) << index;
  }

  void plan_shards(const Owners& owners) {
    const std::size_t count = shard_count(record_.stripe->layout.code);
    const std::vector<Holder> placed = shards_in_place(owners.nodes);
    // The remaining shards of an unreadable chunk can still be moved.
    const chunker::ShardSet possible = need_.spare.readable() ? (chunker::ShardSet(1) << count) - 1 : present_;
    chunker::ShardSet unplaced = possible, missing = possible & ~present_;
    for (const Holder& holder : placed) unplaced &= ~index_bit(holder);
    // Missing shards come first, unless they would take the nodes that existing ones need.
    const chunker::ShardSet first = owners.nodes.size() == count ? missing : expected_;
    for (const NodeId& owner : owners.nodes) {
      if (unplaced == 0 || !available(owner) || std::ranges::count(placed, owner, &Holder::node) > 0) continue;
      const chunker::ShardSet added = add_shard(owner, (unplaced & first) != 0 ? unplaced & first : unplaced);
      unplaced &= ~added;
      missing &= ~added;
    }
    if (need_.endangered) add_substitutes(owners, missing);
    const bool may_drop = !need_.adds() && !waiting_ && all_available(owners.nodes);
    for (const Holder& holder : need_.good_shards) {
      const auto kept = std::ranges::find(placed, holder.shard, &Holder::shard);
      if (kept != placed.end() && *kept == holder) continue;
      need_.misplaced = true;
      if (!may_drop || kept == placed.end()) continue;
      need_.drop.push_back(holder);
      need_.keep.push_back(*kept);
    }
    if (!may_drop || placed.size() < count || record_.holders.empty() || !need_.whole_stripe) return;
    need_.keep = placed;
    need_.drop.insert(need_.drop.end(), record_.holders.begin(), record_.holders.end());
  }

  // Rebuilds the shards of unavailable owners on other nodes, but only if that ends the danger.
  void add_substitutes(const Owners& owners, chunker::ShardSet missing) {
    const std::size_t planned = need_.add_shards.size();
    ChunkRecord after = record_;
    std::vector<Holder>& holders = after.stripe->shards = need_.good_shards;
    for (const RepairTarget& target : need_.add_shards) holders.push_back({target.node, {}, target.shard});
    auto safe = [&] { return at_level(spare(after, placement_)) > 0; };
    for (const NodeId& node : owners.substitutes) {
      if (missing == 0 || safe()) break;
      if (!available(node) || placement_.full(node) || std::ranges::count(holders, node, &Holder::node) > 0) continue;
      const dht::Spread spread = dht::spread_of(holders, placement_, &Holder::node);
      if (spread.beside(placement_.domains(node), level_) >= after.stripe->layout.code.parity) continue;
      missing &= ~add_shard(node, missing);
      holders.push_back({node, {}, need_.add_shards.back().shard});
    }
    if (!safe()) need_.add_shards.resize(planned);
  }

  const ChunkId& chunk_;
  const ChunkRecord& record_;
  Placement& placement_;
  const dht::Spread::Level level_;
  ReplicationAssessment need_;
  bool waiting_ = false;            // a holder is unavailable
  chunker::ShardSet present_ = 0;   // on available nodes
  chunker::ShardSet expected_ = 0;  // on these, and on nodes that may return soon
};

}  // namespace

bool protects(const dht::Spread& copies, const net::FailureDomains& node, Placement& placement) {
  const dht::Spread::Level level = largest_domain(placement);
  return copies.distinct(level) < kSafeCopies && copies.beside(node, level) == 0;
}

ReplicationAssessment assess_replication(const ChunkId& chunk, const ChunkRecord& record, Placement& placement) {
  return Assessor(chunk, record, placement).run();
}

}  // namespace vnetfs::node
