// What the nodes have done in the last hour and day, for graphs.
#pragma once

#include <cstdint>
#include <vector>

#include "base/codec.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

// One interval. The samples of several nodes are added, except for the times.
struct HistorySample {
  std::int64_t time_s = 0;    // wall time at which the interval begins
  std::uint32_t seconds = 0;  // how much of it was measured
  // During the interval.
  std::uint64_t bytes_received = 0, bytes_sent = 0;  // content, from and to clients
  std::uint64_t requests = 0, requests_us = 0;       // reads and writes of clients, and the sum of their durations
  std::uint64_t bytes_copied = 0;                    // for repair and rebalancing
  // At its end.
  std::uint64_t used = 0, capacity = 0;
  // The highest number that was seen.
  std::uint64_t chunks_under = 0;
  VORTEX_FIELDS(time_s, seconds, bytes_received, bytes_sent, requests, requests_us, bytes_copied, used, capacity,
                chunks_under)
};

// Returns the history of the receiver, or the sum of all nodes that can be reached. Only for keys that may read
// everything.
struct ReportHistoryRequest {
  bool everywhere = false;
  bool day = false;  // instead of the last hour
  VORTEX_FIELDS(everywhere, day)
};
struct ReportHistoryResponse {
  std::uint32_t step_s = 0;            // the length of an interval
  std::vector<HistorySample> samples;  // the oldest first
  VORTEX_FIELDS(step_s, samples)
};

// clang-format off
#define VORTEX_HISTORY_MESSAGES(X) \
  X(210, ReportHistory, ReportHistoryRequest, ReportHistoryResponse, kFrameBodyMax, 0, 0, frame, true, client, normal)
// clang-format on
VORTEX_HISTORY_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
