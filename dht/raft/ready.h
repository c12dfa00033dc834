// What the host must do for a replica.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "dht/raft/types.h"

namespace vnetfs::dht::raft {

struct Ready {
  std::uint64_t ticket = 0;  // pass it to durable() when the writes below are durable
  // To be written as one batch, in this order: the hard state, if it changed; the removal of all log entries from
  // `truncate_from` on, if that is not 0; the entries [first, last] of log(), if `first` is not 0.
  std::optional<HardState> hard_state;
  Index truncate_from = 0;
  Index first = 0;
  Index last = 0;
  std::vector<Message> send_now;
  // To be sent when this ticket and all earlier ones are durable.
  std::vector<Message> send_when_durable;
  // Replicas that need a snapshot; call snapshot_sent() or snapshot_failed() at the end.
  std::vector<Replica> snapshots_wanted;
  // Replicas that lost entries they had acknowledged in this term; they must be replaced.
  std::vector<Replica> lost_entries;

  bool must_be_durable() const { return hard_state || truncate_from != 0 || first != 0; }
};

}  // namespace vnetfs::dht::raft
