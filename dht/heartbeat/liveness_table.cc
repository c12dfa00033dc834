#include "dht/heartbeat/liveness_table.h"

#include <algorithm>

namespace vnetfs::dht {

const LivenessTable::Entry& LivenessTable::entry(const NodeId& node) const {
  static const Entry kUnknown;
  auto found = entries_.find(node);
  return found == entries_.end() ? kUnknown : found->second;
}

bool LivenessTable::note_heard(const NodeId& node, std::uint64_t boot_epoch, Instant now) {
  Entry& entry = entries_[node];
  if (boot_epoch < entry.boot_epoch) return false;
  if (boot_epoch > entry.boot_epoch) {
    entry.boot_epoch = boot_epoch;
    entry.acknowledged = Instant();
  }
  entry.heard = std::max(entry.heard, now);
  return true;
}

void LivenessTable::acknowledge(const NodeId& node, std::uint64_t boot_epoch, Instant sent) {
  Entry& entry = entries_[node];
  if (boot_epoch != entry.boot_epoch) return;
  entry.acknowledged = std::max(entry.acknowledged, sent);
}

void LivenessTable::promise(const NodeId& node, Instant until) {
  Entry& entry = entries_[node];
  entry.promised_until = std::max(entry.promised_until, until);
}

void LivenessTable::forget_silent(Instant before, Instant now) {
  auto silent = [&](const auto& item) { return item.second.heard < before && item.second.promised_until <= now; };
  std::erase_if(entries_, silent);
}

}  // namespace vnetfs::dht
