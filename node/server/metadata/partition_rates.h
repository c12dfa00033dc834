// Finds busy partitions. Their leaders need not be asked for changes: versions are log indices, so those of a node's
// own changes show how many all nodes together make. Reads are counted by the leader.
#pragma once

#include <map>

#include "base/time.h"
#include "dht/partition/key_space.h"
#include "dht/records.h"

namespace vnetfs::node {

class PartitionRates {
 public:
  // Changes per second: about a twentieth of what one leader can commit.
  static constexpr double kBusyFrom = 1000;
  // Reads per second: about a tenth of what it can serve.
  static constexpr double kBusyFromReads = 5000;

  void note(dht::PartitionNumber partition, dht::Version version, Instant now) {
    changes_.try_emplace(partition, Sample{version, now}).first->second.update(version, now, kBusyFrom);
  }
  // Returns true for one read in each second in which reads make the partition busy.
  bool note_read(dht::PartitionNumber partition, Instant now) {
    Reads& reads = reads_.try_emplace(partition, Reads{0, {0, now}}).first->second;
    return reads.sample.update(++reads.count, now, kBusyFromReads);
  }
  bool busy(dht::PartitionNumber partition, Instant now) const {
    const auto changes = changes_.find(partition);
    if (changes != changes_.end() && changes->second.is_busy(now)) return true;
    const auto reads = reads_.find(partition);
    return reads != reads_.end() && reads->second.sample.is_busy(now);
  }

 private:
  static constexpr Duration kMeasuredFor = seconds(1);
  // Of a counter.
  struct Sample {
    // Returns whether this ends a period that was busy.
    bool update(std::uint64_t new_count, Instant now, double busy_from) {
      if (now < at + kMeasuredFor || new_count < count) return false;
      *this = {new_count, now, static_cast<double>(new_count - count) >= busy_from * to_seconds(now - at)};
      return busy;
    }
    bool is_busy(Instant now) const { return busy && now < at + 2 * kMeasuredFor; }

    std::uint64_t count = 0;
    Instant at{};
    bool busy = false;  // in the time before
  };
  struct Reads {
    std::uint64_t count = 0;
    Sample sample;
  };
  std::map<dht::PartitionNumber, Sample> changes_;
  std::map<dht::PartitionNumber, Reads> reads_;
};

}  // namespace vnetfs::node
