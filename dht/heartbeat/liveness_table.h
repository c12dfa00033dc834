// What heartbeats have shown about other nodes, for Raft groups. Pure bookkeeping without clock or network.
#pragma once

#include <cstdint>
#include <unordered_map>

#include "dht/raft/node_liveness.h"

namespace vnetfs::dht {

class LivenessTable final : public raft::NodeLiveness {
 public:
  Instant heard(const NodeId& node) const override { return entry(node).heard; }
  std::uint64_t boot_epoch(const NodeId& node) const override { return entry(node).boot_epoch; }
  Instant acknowledged(const NodeId& node) const override { return entry(node).acknowledged; }
  Instant promised_until(const NodeId& node) const override { return entry(node).promised_until; }

  // A heartbeat message of the node arrived, sent in this boot epoch. Returns false, and has no effect, if a later boot
  // epoch is known.
  bool note_heard(const NodeId& node, std::uint64_t boot_epoch, Instant now);
  // The node acknowledged, in this boot epoch, the heartbeat that was sent at `sent`. The piggybacked data must have
  // been delivered before.
  void acknowledge(const NodeId& node, std::uint64_t boot_epoch, Instant sent);
  // This node acknowledged a heartbeat of the node. A promise is never shortened, not even if the node restarts.
  void promise(const NodeId& node, Instant until);

  // Removes nodes that were last heard before `before` and hold no promise at `now`.
  void forget_silent(Instant before, Instant now);
  std::size_t size() const { return entries_.size(); }

 private:
  struct Entry {
    Instant heard{};
    std::uint64_t boot_epoch = 0;
    Instant acknowledged{};
    Instant promised_until{};
  };
  const Entry& entry(const NodeId& node) const;
  std::unordered_map<NodeId, Entry> entries_;  // for lookups only: its order is not reproducible
};

}  // namespace vnetfs::dht
