// Grants read leases on records of the partitions that this node leads, and recalls them before these records change.
// docs/design/leases.md describes the protocol and why no holder relies on outdated records.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "base/env.h"
#include "base/event.h"
#include "base/metrics.h"
#include "base/task_group.h"
#include "dht/leases/lease_table.h"
#include "dht/records_client/records_server.h"
#include "net/messages/leases.h"
#include "net/peers.h"

namespace vnetfs::dht {

class ReadLeases;

struct LeaseOptions {
  // Whether a lease covers this record. Changing other records recalls no lease. If not set, all records are covered.
  std::function<bool(const Key&)> covers;
  LeasePauses pauses;
  // A partition without leases for this time is no longer marked as having some.
  Duration marker_idle = seconds(30);

  LeaseOptions() {}
};

class LeaseServer final : public WriteAdmission {
 public:
  // All references must outlive this object. `records` keeps the markers, which tell new leaders that leases may exist.
  LeaseServer(Env& env, groups::Host& host, RecordsServer& server, net::Peers& peers, Records& records,
              AddressOf address_of, LeaseOptions options = LeaseOptions());

  // Registers the message; the dispatcher must not be in use yet.
  void serve(net::Dispatcher& dispatcher);
  // The leases that this node holds itself are recalled without the network.
  void set_local(const NodeId& self, ReadLeases* local) {
    self_ = self;
    local_ = local;
  }
  void start() { tasks_.spawn(run()); }
  Task<void> stop() { return tasks_.stop(); }

  // Ends all leases of a partition, so that the next leader need not wait until they have ended. Call it before this
  // node transfers the leadership; no leases are granted for some seconds. Changes go on meanwhile.
  Task<Status> release(PartitionNumber partition, Instant deadline);
  // The same for all partitions that this node leads, before it stops.
  Task<void> release_all(Duration timeout);

  Result<net::AcquireLeasesResponse> acquire(const NodeId& node, const net::AcquireLeasesRequest& request);

  bool admits(PartitionNumber partition, const Command& command) override;
  Task<Result<std::unique_ptr<Admitted>>> admit(PartitionNumber partition, const Command& command,
                                                Instant deadline) override;

 private:
  enum class Marker : std::uint8_t {
    absent,
    possible,  // it may exist, but may also be removed by an earlier attempt
    written,   // during this leadership
  };
  // The time during which this node leads a partition in one term.
  struct Leadership {
    explicit Leadership(Loop& loop) : changed(loop) {}
    std::uint64_t number = 0;  // unique on this node; 0 when it has ended
    raft::Term term = 0;
    Instant since;
    bool begun = false;    // everything from before this term is applied, and `opens_at` is known
    Instant opens_at;      // leases of earlier leaders have ended
    bool marking = false;  // the marker is being written or removed: no leases are granted
    Marker marker = Marker::absent;
    Instant released_until;  // no leases are granted before
    Instant last_lease;
    LeaseTable table;
    Event changed;  // leases were returned, or another leadership has begun
  };
  class Writing;

  // Null if this node does not lead the partition. The object remains valid, but may be used for a later term.
  Leadership* leadership(PartitionNumber partition);
  Task<Status> begin(PartitionNumber partition, Instant deadline);
  bool covers(const Key& key) const;
  std::vector<Id> covered_keys(const Command& command) const;
  // Until when the command must wait, unless leases are returned.
  std::optional<Instant> blocked_until(Leadership& leadership, const std::vector<Id>& keys);
  // Until the leadership changes. False if the task was cancelled.
  Task<bool> wait(Leadership& leadership, Instant until);
  void end_write(PartitionNumber partition, std::uint64_t leadership, const std::vector<Id>& keys);

  LeaseAnswer grant(PartitionNumber partition, const Id& key, const LeaseHolder& holder);
  bool being_changed(PartitionNumber partition, const Id& key);

  Task<void> release_one(PartitionNumber partition, Instant deadline);
  void recall(PartitionNumber partition, Leadership& leadership, const std::vector<Id>& keys);
  Task<void> recall_from(PartitionNumber partition, std::uint64_t leadership, LeaseHolder holder,
                         std::vector<LeaseTable::Recall> recalls);
  Task<Status> ask_back(LeaseHolder holder, net::RecallLeasesRequest request, Instant until);

  // The marker is a record in the partition itself, so that it is in every snapshot and on every replica.
  Key marker_key(PartitionNumber partition);
  Task<Result<PackedRecordPtr>> read_marker(PartitionNumber partition);
  Task<void> mark(PartitionNumber partition, std::uint64_t leadership);
  Task<void> unmark(PartitionNumber partition, std::uint64_t leadership);

  Task<void> run();
  void sweep(PartitionNumber partition);

  Env& env_;
  groups::Host& host_;
  RecordsServer& server_;
  net::Peers& peers_;
  Records& records_;
  AddressOf address_of_;
  const LeaseOptions options_;
  NodeId self_;
  ReadLeases* local_ = nullptr;
  std::map<PartitionNumber, std::unique_ptr<Leadership>> leaderships_;
  std::uint64_t last_leadership_ = 0;
  std::size_t leases_ = 0;                     // of all partitions; may be too high until the next sweep
  std::vector<std::uint32_t> marker_numbers_;  // by partition
  Counter& granted_;
  Counter& recalled_;
  Counter& expired_;
  Histogram& write_delay_;
  Gauge& leases_gauge_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::dht
