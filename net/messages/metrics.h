// Reads the metrics of a node.
#pragma once

#include <string>

#include "base/codec.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

// Returns all metrics of the receiver in Prometheus' text format. `too_large` if they do not fit a frame's body; a node
// has about 20 KiB.
struct ReportMetricsRequest : Empty {};
struct ReportMetricsResponse {
  std::string text;
  VORTEX_FIELDS(text)
};

// clang-format off
#define VORTEX_METRICS_MESSAGES(X) \
  X(187, ReportMetrics, ReportMetricsRequest, ReportMetricsResponse, kFrameBodyMax, 0, 0, frame, true, client, normal)
// clang-format on
VORTEX_METRICS_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
