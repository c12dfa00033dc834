// The read leases that a leader has granted in one partition during one term. Pure bookkeeping without clock or
// network.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/id.h"
#include "base/time.h"
#include "dht/raft/raft.h"

namespace vnetfs::dht {

// The duration of a lease, as measured by its holder from before the request.
inline constexpr Duration kLeaseTime = seconds(2);
// The same as measured by the leader from the grant: the clocks of two machines may differ in rate.
inline constexpr Duration kLeaseEnd = milliseconds(2500);
static_assert(static_cast<double>(kLeaseEnd.count()) >=
              static_cast<double>(kLeaseTime.count()) * raft::kClockRateRatio);

// Partition keys in one request. Leases in one partition, and of one node as leader and as holder.
inline constexpr std::size_t kLeaseKeysMax = 1024;
inline constexpr std::size_t kPartitionLeasesMax = 32 * 1024;
inline constexpr std::size_t kLeasesGrantedMax = 256 * 1024;
inline constexpr std::size_t kLeasesHeldMax = 64 * 1024;

enum class LeaseAnswer : std::uint8_t {
  granted,
  later,      // ask again in some milliseconds: the leader waits for earlier commands
  refused,    // not for a while: the records are changed often, or there are too many leases
  elsewhere,  // this node does not lead the partition
};

struct LeaseHolder {
  NodeId node;
  std::uint64_t process = 0;  // chosen at random at each start
  auto operator<=>(const LeaseHolder&) const = default;
};

// After leases on a key were recalled, no new ones are granted for a while. The pause doubles each time that this
// happens again soon afterwards, so that readers hardly delay a busy writer. The first one is short: a mount needs
// leases on all directories above the one in which a program works, and the program has often just changed one of them.
struct LeasePauses {
  Duration min = milliseconds(8), max = seconds(10);
  LeasePauses() {}
};

class LeaseTable {
 public:
  explicit LeaseTable(LeasePauses pauses = LeasePauses()) : pauses_(pauses) {}

  // Grants a lease or extends it. `last`: the end of the leader's log, `applied`: the last applied index.
  LeaseAnswer grant(const Id& key, const LeaseHolder& holder, raft::Index last, raft::Index applied, Instant now);

  // False if a command may write under this key without begin_write().
  bool knows(const Id& key) const { return keys_.contains(key); }
  bool empty() const { return keys_.empty(); }
  // A command that writes under this key will be proposed: no leases are granted until end_write().
  void begin_write(const Id& key);
  // The command was proposed, at `last` or before, or given up.
  void end_write(const Id& key, raft::Index last);

  struct Recall {
    Id key;
    LeaseHolder holder;
    std::uint64_t lease = 0;
    Instant until;  // the lease ends by itself
  };
  // Appends the leases on this key that have not been recalled yet; now they are.
  void recall(const Id& key, Instant now, std::vector<Recall>& into);
  void returned(const Recall& recall);
  // Until when leases on this key last, unless they are returned. None if there are none.
  std::optional<Instant> held_until(const Id& key, Instant now);

  // The keys on which there may be leases.
  std::vector<Id> leased() const;
  // Removes leases that have ended, and keys that need not be remembered.
  void sweep(Instant now);
  std::size_t leases() const { return leases_; }

 private:
  struct Lease {
    std::uint64_t number = 0;
    Instant until;
    bool recalled = false;
  };
  struct Leased {
    std::map<LeaseHolder, Lease> leases;
    std::size_t writes = 0;   // between begin_write() and end_write()
    raft::Index barrier = 0;  // the key may be changed by commands up to this index
    Instant asked;            // for the last time
    Instant paused_until;     // no leases before
    Duration pause{0};        // the last one
  };
  void drop_ended(Leased& leased, Instant now);

  LeasePauses pauses_;
  // Every command that changes a key in this map is announced by begin_write().
  std::map<Id, Leased> keys_;
  std::size_t leases_ = 0;
  std::uint64_t last_lease_ = 0;
};

}  // namespace vnetfs::dht
