// Recognizes a node that sends heartbeats but cannot be reached, as behind a firewall that closes its port. Such a node
// completes no work for others, so its heartbeats must keep neither it nor its leaderships alive.
#pragma once

#include <optional>

#include "base/clock.h"

namespace vnetfs::dht {

class OneWayLink {
 public:
  // A heartbeat of the node has arrived, while this node sends heartbeats, too. The link is one-way if that goes on for
  // `timeout` without a response.
  void received(Instant now, Duration timeout) {
    // After an interruption in both directions, this node needs time to connect again.
    if (!unanswered_since_ || now - last_received_ > timeout / 2) unanswered_since_ = now;
    last_received_ = now;
    detected_ = detected_ || now - *unanswered_since_ >= timeout;
  }
  // Another member fails to reach the node, so this one should try even if it usually only responds.
  void doubt() { doubted_ = true; }
  bool in_doubt() const { return doubted_ || detected_; }
  // The node has responded to a heartbeat, or has restarted.
  void reset() { *this = OneWayLink(); }
  bool detected() const { return detected_; }

 private:
  std::optional<Instant> unanswered_since_;
  Instant last_received_;
  bool doubted_ = false, detected_ = false;
};

}  // namespace vnetfs::dht
