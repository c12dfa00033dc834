// Counts the reads and writes that a node serves for clients.
#pragma once

#include "base/metrics.h"

namespace vnetfs::node {

struct ClientMetrics {
  explicit ClientMetrics(Metrics& m)
      : received(m.counter("vortex_client_received_bytes_total", "Bytes of files and chunks received from clients")),
        sent(m.counter("vortex_client_sent_bytes_total", "Bytes of files and chunks sent to clients")),
        requests(m.histogram("vortex_client_request_seconds", "Time to read or write a file or chunk for a client")) {}

  Counter& received;
  Counter& sent;
  Histogram& requests;
};

// Counts the bytes of the chunks that a node has fetched for repair and rebalancing.
inline Counter& copied_bytes(Metrics& m) {
  return m.counter("vortex_background_copied_bytes_total", "Bytes fetched from other nodes to repair and rebalance");
}

}  // namespace vnetfs::node
