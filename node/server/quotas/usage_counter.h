// Counts the bytes and files below a directory. The leaders of the partitions read the totals of its directories
// (node/model/schema/summary.h), so that only sums and the places where a tree continues are sent.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "base/env.h"
#include "dht/records.h"
#include "net/messages/quotas.h"
#include "node/model/schema/quota.h"

namespace vnetfs::node {

// The leaders of partitions, which count for this node.
class CountingLeaders {
 public:
  virtual ~CountingLeaders() = default;
  // Nothing if it is unknown.
  virtual std::optional<NodeId> leader_of(const Id& partition_key) const = 0;
  virtual bool is_self(const NodeId& node) const = 0;
  virtual Task<Result<net::CountUsageResponse>> ask(NodeId leader, net::CountUsageRequest request,
                                                    Duration timeout) = 0;
};

struct CountedUsage {
  TreeUsage usage;
  std::uint64_t work = 0;                    // about the number of records that were read
  std::uint64_t unreadable = 0;              // records; `usage` lacks their sizes and all that is below them
  std::uint64_t directories = 0;             // among the files
  std::vector<net::LeasedRecordKey> leased;  // clients may have changes that they have not stored
};

class UsageCounter {
 public:
  // A step ends after this much work, so that it does not block the event loop.
  static constexpr std::uint64_t kStepWork = 4096;
  // Up to this many files with several names are counted once; further ones count for each of their names.
  static constexpr std::size_t kLinkedMax = 262'144;

  // The arguments must outlive it. Without `leaders`, this node reads all records.
  UsageCounter(Env& env, dht::Records& records, CountingLeaders* leaders)
      : env_(env), records_(records), leaders_(leaders) {}

  // `id`: of a directory, or of a file with an inode record of its own; the usage is zero if there is none. It contains
  // all changes that were complete before. What is moved within the tree meanwhile may be missed or counted twice.
  Task<Result<CountedUsage>> count(Id id, Instant deadline);
  // Counts some of the sources, and of what is below them in partitions with the same leader. Correct on any node.
  // `damaged` at an unreadable record; the node that counts then repeats the step itself.
  Task<Result<net::CountUsageResponse>> step(net::CountUsageRequest request, Duration timeout);

 private:
  Task<Result<net::CountUsageResponse>> read_step(net::CountUsageRequest request, Duration timeout,
                                                  std::uint64_t& unreadable);
  std::optional<NodeId> leader_of(const Id& partition_key) const;
  Task<void> step_at(std::optional<NodeId> leader, net::CountUsageRequest request, Duration timeout,
                     Result<net::CountUsageResponse>& out, std::uint64_t& unreadable);

  Env& env_;
  dht::Records& records_;
  CountingLeaders* const leaders_;
};

}  // namespace vnetfs::node
