// Finds busy partitions without asking their leaders: versions are log indices, so those of a node's own changes show
// how many changes all nodes together make.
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

  void note(dht::PartitionNumber partition, dht::Version version, Instant now) {
    Sample& sample = samples_.try_emplace(partition, Sample{version, now}).first->second;
    if (now < sample.at + kMeasuredFor || version < sample.version) return;
    const bool busy = static_cast<double>(version - sample.version) >= kBusyFrom * to_seconds(now - sample.at);
    sample = {version, now, busy};
  }
  bool busy(dht::PartitionNumber partition, Instant now) const {
    const auto sample = samples_.find(partition);
    return sample != samples_.end() && sample->second.busy && now < sample->second.at + 2 * kMeasuredFor;
  }

 private:
  static constexpr Duration kMeasuredFor = seconds(1);
  struct Sample {
    dht::Version version = 0;
    Instant at{};
    bool busy = false;  // in the time before
  };
  std::map<dht::PartitionNumber, Sample> samples_;
};

}  // namespace vnetfs::node
