// Access to the records of partitions that this node leads, for background work.
#pragma once

#include <functional>
#include <vector>

#include "base/env.h"
#include "dht/groups/host.h"
#include "dht/partition/partition.h"
#include "node/model/schema/chunk_record.h"
#include "node/model/schema/keys.h"

namespace vnetfs::node {

class LedRecords {
 public:
  virtual ~LedRecords() = default;
  // The partitions that this node leads now, in order.
  virtual std::vector<dht::PartitionNumber> led() const = 0;
  // The state of a partition; null if this node does not lead it. Valid until the next co_await. It may be outdated, so
  // all changes that are based on it must be conditional.
  virtual const dht::Partition* state(dht::PartitionNumber partition) const = 0;
  // Like state(), for a replica that follows a known leader.
  virtual const dht::Partition* followed(dht::PartitionNumber) const { return nullptr; }
  // All partitions of which this node has a replica, leading or not, with the latest version in each.
  using Newest = std::pair<dht::PartitionNumber, dht::Version>;
  virtual std::vector<Newest> held() const = 0;
  // When to read all this again. It is later than `checked_at` only if nothing has changed for a while.
  virtual Instant next_check(Instant checked_at) const { return checked_at; }
};

class HostRecords : public LedRecords {
 public:
  explicit HostRecords(dht::groups::Host& host) : host_(host) {}
  std::vector<dht::PartitionNumber> led() const override { return host_.led(); }
  const dht::Partition* state(dht::PartitionNumber partition) const override;
  const dht::Partition* followed(dht::PartitionNumber partition) const override;
  std::vector<Newest> held() const override;
  Instant next_check(Instant checked_at) const override { return host_.idle_tracker().next_check(checked_at); }

 private:
  dht::groups::Host& host_;
};

// The number of records between two pauses, which let other tasks on the event loop run.
inline constexpr std::size_t kWalkSlice = 1024;
inline constexpr Duration kWalkPause = milliseconds(1);

constexpr dht::Section section_of(RecordKind kind) { return dht::section_of(static_cast<std::uint8_t>(kind)); }
// The records in the section of this kind, from a partition key on.
dht::RecordRange section_with(RecordKind kind, const Id& from = Id());
// The records of one kind and partition key.
dht::RecordRange all_of_kind(const Id& partition_key, RecordKind kind);

// Decodes the record if it is a chunk record. An error means that it may be one, so the chunk must not be taken as
// absent.
Result<std::optional<ChunkRecord>> chunk_record_in(const dht::PackedRecord& record);

using VisitRecord = std::function<bool(const dht::PackedRecord&)>;
// For the key of a version that only snapshot epochs have, with the first and the last of them.
using VisitRetained = std::function<void(const dht::KeyView&, dht::SnapshotEpoch first, dht::SnapshotEpoch last)>;

// Calls `visit` for each record that is in the range at the time of the call, in order, with pauses, until it returns
// false. Large chunk records and headers are read from their files; `visit` gets one that is `in_file()` only if that
// fails. `state` is needed only until the first wait.
Task<Status> walk_records(Env& env, const dht::Partition& state, dht::RecordRange range, VisitRecord visit,
                          VisitRetained retained = VisitRetained());
// The same, but `not_leader` if this node does not lead the partition at the beginning and at the end.
Task<Status> walk_records(Env& env, const LedRecords& records, dht::PartitionNumber partition, dht::RecordRange range,
                          VisitRecord visit, VisitRetained retained = VisitRetained());

}  // namespace vnetfs::node
