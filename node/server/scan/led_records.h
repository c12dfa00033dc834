// Access to the records of partitions that this node leads, for background work.
#pragma once

#include <functional>
#include <vector>

#include "base/env.h"
#include "dht/groups/host.h"
#include "dht/partition/partition.h"

namespace vnetfs::node {

class LedRecords {
 public:
  virtual ~LedRecords() = default;
  // The partitions that this node leads now, in order.
  virtual std::vector<dht::PartitionNumber> led() const = 0;
  // The state of a partition; null if this node does not lead it. Valid until the next co_await. It may be outdated, so
  // all changes that are based on it must be conditional.
  virtual const dht::Partition* state(dht::PartitionNumber partition) const = 0;
  // The same for a replica that follows a known leader.
  virtual const dht::Partition* followed(dht::PartitionNumber) const { return nullptr; }
  // Reads a value that is not in memory.
  virtual Task<Result<ByteVector>> value(dht::PartitionNumber partition, dht::PackedRecordPtr record) const;
  // All partitions of which this node has a replica, leading or not, with the latest version in each.
  using Newest = std::pair<dht::PartitionNumber, dht::Version>;
  virtual std::vector<Newest> held() const = 0;
};

class HostRecords : public LedRecords {
 public:
  explicit HostRecords(dht::groups::Host& host) : host_(host) {}
  std::vector<dht::PartitionNumber> led() const override { return host_.led(); }
  const dht::Partition* state(dht::PartitionNumber partition) const override;
  const dht::Partition* followed(dht::PartitionNumber partition) const override;
  Task<Result<ByteVector>> value(dht::PartitionNumber partition, dht::PackedRecordPtr record) const override;
  std::vector<Newest> held() const override;

 private:
  dht::groups::Host& host_;
};

// The number of records between two pauses, which let other tasks on the event loop run.
inline constexpr std::size_t kWalkSlice = 512;
inline constexpr Duration kWalkPause = milliseconds(1);

// Calls `visit` for each record of the partition from this key on, in order, with pauses, until it returns false. Fails
// with `not_leader` if this node does not lead the partition until the end. Large header records are read from
// their files; `visit` gets one that is `in_file()` only if that fails.
using VisitRecord = std::function<bool(const dht::PackedRecord&)>;
Task<Status> walk_records(Env& env, const LedRecords& records, dht::PartitionNumber partition, dht::Key from,
                          VisitRecord visit);

}  // namespace vnetfs::node
