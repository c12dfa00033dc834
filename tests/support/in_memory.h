// Reads partitions that have no tables, and so never wait.
#pragma once

#include "dht/partition/readers.h"

namespace vnetfs::dht {

inline ScanResult scan_now(const Partition& state, const Id& partition_key, const ByteVector& from,
                           const ByteVector& end, ScanLimits limits, Version position = kPresent) {
  CHECK(state.records().view().tables->empty());
  PageReader reader(state, partition_key, from, end, limits, position);
  while (!reader.ready()) continue;
  return reader.take();
}

}  // namespace vnetfs::dht
