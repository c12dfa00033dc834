// What a leader knows about another replica's log.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "base/time.h"
#include "dht/raft/types.h"

namespace vnetfs::dht::raft {

struct Progress {
  enum class Mode : std::uint8_t {
    probe,     // the end of its log is unknown: one append at a time
    pipeline,  // appends are sent without waiting for replies, within a window
    snapshot,  // the entries it needs were compacted: it waits for a snapshot
  };

  Mode mode = Mode::probe;
  Index match = 0;               // durable there, and equal to this log
  Index next = 1;                // the first entry not sent yet; > match
  std::deque<Index> in_flight;   // the last entry of each append without a reply
  Index commit_sent = 0;         // the latest commit index sent to it
  std::uint64_t boot_epoch = 0;  // of its latest acknowledgement of an append in this term; 0: none
  // The replica rejects entries that it had acknowledged: the last index that it still has, and the number of
  // successive rejections.
  std::optional<Index> denied;
  unsigned denials = 0;
  // Since when a reply is awaited: the time of the last one, or of the first tick with an append in flight.
  std::optional<Instant> waiting_since;

  // May another append be sent?
  bool ready(std::size_t in_flight_max) const {
    if (mode == Mode::snapshot) return false;
    return in_flight.size() < (mode == Mode::probe ? 1 : in_flight_max);
  }
  void probe_from(Index index) {
    mode = Mode::probe;
    next = index;
    in_flight.clear();
  }
};

}  // namespace vnetfs::dht::raft
