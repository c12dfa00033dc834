// Observes how large frames advance on one connection, in both directions.
#pragma once

#include "net/link_meter.h"
#include "net/messages/method.h"

namespace vnetfs::net {

// Whether the timeout of a call leaves out the time in which its connection transfers large frames. Other calls, such
// as heartbeats and checks, exist to notice delays.
bool follows_progress(const MethodInfo& method);

// A sender sees only that its system accepts bytes, so the receiver reports what has arrived.
class TransferProgress {
 public:
  // `link` gets the samples. It is null unless the peer is a member.
  explicit TransferProgress(LinkMeter* link) : link_(link) {}

  // A read that began at `asked` has continued a frame of this size (0: none). Returns a report if one is due, which
  // must be sent as the id of a pong.
  std::optional<std::uint64_t> received(std::size_t bytes, std::size_t frame_size, Instant asked, Instant now);
  // Returns false if the id of this pong is no report.
  bool take_report(std::uint64_t id, Instant now);
  Instant last() const { return last_; }

 private:
  LinkMeter* const link_;
  TransferSample unreported_;
  Instant last_;
};

}  // namespace vnetfs::net
