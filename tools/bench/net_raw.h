// The baseline: blocking sockets on loopback, with one thread on each side.
#pragma once

#include "tools/bench/bench.h"

namespace vnetfs::bench {

// Bytes per second, written in blocks of `block` bytes. `no_delay`: with TCP_NODELAY, like a node.
Result<double> raw_stream(double seconds, std::size_t block, bool no_delay = true);
// Round trips per second of echoed messages of `size` bytes with `in_flight` messages on the way.
Result<double> raw_round_trips(double seconds, std::size_t size, std::size_t in_flight);
// The latency of a single message.
Result<Latency> raw_latency(double seconds, std::size_t size);

}  // namespace vnetfs::bench
