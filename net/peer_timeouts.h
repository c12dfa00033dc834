// Decides whether a peer still takes part in a connection.
#pragma once

#include <optional>

#include "base/time.h"
#include "net/limits.h"

namespace vnetfs::net {

// Writes, incomplete messages and pings have deadlines. If this process was suspended, all its peers seem to have
// missed theirs; so a missed deadline is confirmed by a second check, before which the data that has arrived is read.
class PeerTimeouts {
 public:
  // What the connection does at the time of a check.
  struct Activity {
    std::optional<Instant> write_by;     // deadline of the write in progress
    bool reads = true;                   // false: this side does not read, so the peer cannot be blamed for silence
    std::size_t frame_size = 0;          // of the incomplete frame; 0: none
    std::uint64_t frame = 0;             // its number, counted from 1
    std::optional<Instant> frame_begun;  // if known; otherwise it counts from the check that finds it
    bool crowded = false;                // others need the memory of the frame
  };
  struct Verdict {
    Instant next = Instant::max();  // time of the next check
    bool ping = false;              // a ping must be sent now
    const char* failure = nullptr;  // if set, the connection must be closed
    bool reachable = true;          // whether the peer may still read why
  };

  explicit PeerTimeouts(Instant now) : last_received_(now) {}

  void received(Instant now, std::size_t bytes = 1);
  Instant last_received() const { return last_received_; }
  // The first of the calls in progress was made.
  void call_begun(Instant now) { waiting_since_ = now; }

  // `late`: by how much this check comes after the time for which it was set.
  Verdict check(const Activity& activity, Instant now, Duration late);

  // Other members report that the peer is dead: it gets a shorter deadline. Returns whether a ping must be sent.
  bool suspect(Instant now);

  struct Silence {
    Duration length{0};  // how long calls have waited without any frame from the peer; 0 if less than `timeout`
    bool ping = false;   // a ping must be sent now
  };
  Silence silence(Instant now, Duration timeout);

 private:
  // A deadline that has passed, and when that is confirmed.
  struct Expiry {
    Instant deadline, confirm_at;
  };
  static bool expired(Expiry& expiry, Instant deadline, Instant now, Duration late);
  Instant frame_deadline(const Activity& activity, Instant now);

  Instant last_received_;
  Instant ping_at_;
  bool ping_sent_ = false;            // and nothing was received since
  Instant waiting_since_, asked_at_;  // when the oldest call may have begun, and when silence() last wanted a ping
  std::uint64_t frame_seen_ = 0;      // the frame that was incomplete at the last check; 0: none
  Instant frame_at_;                  // when it began, as far as known
  Instant period_at_;                 // when the bytes of a period at the minimum rate were last complete
  std::size_t period_bytes_ = 0;      // received since then
  Expiry write_expiry_, frame_expiry_, ping_expiry_;
};

}  // namespace vnetfs::net
