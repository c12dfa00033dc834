// Which nodes should hold a chunk, and the state of those that do.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/id.h"
#include "dht/members/member_directory.h"
#include "dht/ring/spread.h"
#include "node/client/remote/members_view.h"
#include "node/server/scan/free_space.h"

namespace vnetfs::node {

// Nodes that have recently refused copies for lack of space. Other nodes receive these copies.
class FullNodes {
 public:
  // How long a node is considered full before it is asked again.
  static constexpr Duration kConsideredFullFor = std::chrono::minutes(1);

  // `clock` must outlive it.
  explicit FullNodes(const Clock& clock) : clock_(clock) {}
  void note(const NodeId& node) {
    changes_ += full(node) ? 0 : 1;
    until_[node] = clock_.now() + kConsideredFullFor;
  }
  bool full(const NodeId& node) const {
    auto known = until_.find(node);
    return known != until_.end() && clock_.now() < known->second;
  }
  std::vector<NodeId> all() const {
    std::vector<NodeId> all;
    for (const auto& [node, until] : until_)
      if (clock_.now() < until) all.push_back(node);
    return all;
  }
  // Increases when a node becomes full, and when it is no longer considered full.
  std::uint64_t changes() const {
    const Instant now = clock_.now();
    changes_ += std::erase_if(until_, [now](const auto& known) { return known.second <= now; });
    return changes_;
  }

 private:
  const Clock& clock_;
  mutable std::map<NodeId, Instant> until_;
  mutable std::uint64_t changes_ = 0;
};

enum class HolderState : std::uint8_t {
  available,    // responds, as far as known
  unavailable,  // dead, but may return soon
  lost,         // dead for so long that others took over its data; its copies count again if it returns
  left,         // another node has its address; it may return with its copies from a new one
  gone,         // evicted: its copies no longer count
};

enum class TierState : std::uint8_t {
  unknown,  // no tier has the name, or this node has not heard of it yet
  ready,
  failing,   // it keeps what it has, and gets no more
  removing,  // its chunks return to the disks
  removed,   // its objects no longer count
};

class Placement {
 public:
  virtual ~Placement() = default;
  // The first `count` owners, or fewer if there are fewer nodes. Unavailable nodes are included, lost ones are not.
  virtual std::vector<NodeId> owners(const ChunkId& chunk, std::size_t count) = 0;
  // See the functions of dht::Ring.
  virtual std::vector<NodeId> owners_in(const std::string&, const ChunkId& chunk, std::size_t count) {
    return owners(chunk, count);
  }
  virtual std::vector<NodeId> metadata_owners(const Id& partition, std::size_t count) {
    return owners(partition, count);
  }
  virtual bool has_class(const std::string&) const { return false; }
  virtual TierState tier(const std::string&) const { return TierState::unknown; }
  // Whether the record names an object that counts.
  bool in_tier(const ChunkRecord& record) const {
    return record.object_is(ObjectState::verified) && tier(record.object->tier) != TierState::removed;
  }
  virtual HolderState health(const NodeId& node) const = 0;
  virtual net::FailureDomains domains(const NodeId& node) const { return net::domains_of(node, {}); }
  virtual std::string name(const NodeId& node) const { return node.short_hex(); }
  // Whether the node has recently refused a copy for lack of space, or is read-only.
  virtual bool full(const NodeId& node) const = 0;
  // Whether it has so little space left that it gives up deleted data early.
  virtual bool short_of_space(const NodeId&) const { return false; }
  virtual void note_full(const NodeId& node) = 0;
  virtual std::vector<NodeId> all_full() const = 0;
  // The numbers of disks and of machines that own chunks.
  virtual std::size_t size() = 0;
  virtual std::size_t machines() { return size(); }
  // The number of machines, without those that died long ago, and on how many of these no node responds.
  virtual std::size_t members() const = 0;
  virtual std::size_t silent() const = 0;
  // Increases whenever a result of the above methods changes, and only then. Earlier counts are outdated then.
  virtual std::uint64_t changes() const = 0;
};

// How long a death is considered recent. Older ones do not indicate a fault that affects many nodes at once.
inline constexpr Duration kRecentDeath = std::chrono::hours(1);

class MemberPlacement final : public Placement {
 public:
  // Since when a member has been dead according to other nodes, if they know more than this one.
  using DeadSince = std::function<std::optional<Instant>(const NodeId&)>;
  // The arguments must outlive it.
  MemberPlacement(const Clock& clock, const dht::MemberDirectory& directory, DeadSince told = nullptr,
                  const FreeSpace* free_space = nullptr)
      : clock_(clock),
        directory_(directory),
        reported_dead_since_(std::move(told)),
        free_space_(free_space),
        view_(directory),
        full_(clock) {}
  std::vector<NodeId> owners(const ChunkId& chunk, std::size_t count) override;
  std::vector<NodeId> owners_in(const std::string& disk_class, const ChunkId& chunk, std::size_t count) override;
  std::vector<NodeId> metadata_owners(const Id& partition, std::size_t count) override {
    return ring().metadata_owners(partition, count);
  }
  bool has_class(const std::string& disk_class) const override { return ring().has_class(disk_class); }
  TierState tier(const std::string& name) const override;
  void set_tier(const std::string& name, TierState state) { changes_ += std::exchange(tiers_[name], state) != state; }
  HolderState health(const NodeId& node) const override;
  net::FailureDomains domains(const NodeId& node) const override { return directory_.domains(node); }
  std::string name(const NodeId& node) const override { return directory_.name(node); }
  bool full(const NodeId& node) const override;
  bool short_of_space(const NodeId& node) const override {
    return free_space_ && free_space_->permille(node) < kScarcePermille;
  }
  void note_full(const NodeId& node) override { full_.note(node); }
  std::vector<NodeId> all_full() const override { return full_.all(); }
  std::size_t size() override { return view_.ring().disks(); }
  std::size_t machines() override { return view_.ring().machines(); }
  std::size_t members() const override { return census().machines; }
  std::size_t silent() const override { return census().silent; }
  std::uint64_t changes() const override;
  const dht::Ring& ring() const { return view_.ring(); }

 private:
  struct Census {
    std::size_t machines = 0, silent = 0;
  };
  Census census() const;
  // Updates the cached state from the directory.
  void refresh() const;

  const Clock& clock_;
  const dht::MemberDirectory& directory_;
  const DeadSince reported_dead_since_;
  const FreeSpace* const free_space_;
  mutable MembersView view_;
  FullNodes full_;
  std::map<std::string, TierState> tiers_;
  // Since when each member has been dead, by its index in the directory. `heard_` and `placed_` are the changes of the
  // directory that are included.
  mutable std::vector<std::optional<Instant>> dead_since_;
  mutable std::uint64_t heard_ = 0, placed_ = 0, changes_ = 1;
  mutable std::map<std::uint64_t, std::vector<std::size_t>> machines_;  // the indices of the members on each
};

}  // namespace vnetfs::node
