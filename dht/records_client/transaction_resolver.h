// Finishes transactions that their coordinators abandoned, in partitions that this node leads.
#pragma once

#include <deque>
#include <set>

#include "base/env.h"
#include "base/task_group.h"
#include "dht/groups/host.h"
#include "dht/records_client/operations.h"

namespace vnetfs::dht {

// A transaction that is found in two successive passes has a slow or dead coordinator.
inline constexpr Duration kResolvePeriod = seconds(5);
// Per pass over all partitions, and concurrently.
inline constexpr std::size_t kResolveMax = 256;
inline constexpr std::size_t kResolveConcurrentMax = 16;
// Transactions remembered from one pass to the next.
inline constexpr std::size_t kResolverSeenMax = 16 * 1024;

class TransactionResolver {
 public:
  // All references must outlive this object.
  TransactionResolver(Env& env, groups::Host& host, Operations& operations)
      : env_(env), host_(host), operations_(operations), tasks_(env.loop()), workers_(env.loop()) {}

  void start() { tasks_.spawn(run()); }
  Task<void> stop();

 private:
  // An unfinished transaction, and the partition that is its home or holds its intents.
  struct Unfinished {
    PartitionNumber partition = 0;
    TransactionId transaction;
    auto operator<=>(const Unfinished&) const = default;
  };
  Task<void> run();
  Task<void> work();
  void choose(const std::set<Unfinished>& found);
  void find_unfinished(PartitionNumber partition, std::set<Unfinished>& into);
  Task<Status> resolve(Unfinished unfinished);

  Env& env_;
  groups::Host& host_;
  Operations& operations_;
  std::set<Unfinished> seen_;
  std::deque<Unfinished> todo_;  // remaining work of this pass
  Unfinished last_;              // the last one that was processed
  TaskGroup tasks_;
  TaskGroup workers_;
};

}  // namespace vnetfs::dht
