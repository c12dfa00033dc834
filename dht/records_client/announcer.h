// Announces the locations of partitions to other members, which saves them requests. Only an optimization: other
// members are redirected or ask.
#pragma once

#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "base/env.h"
#include "base/metrics.h"
#include "base/task_group.h"
#include "dht/records_client/partition_table.h"
#include "net/peers.h"

namespace vnetfs::dht {

// Changes within this period are sent together.
inline constexpr Duration kAnnouncePeriod = milliseconds(300);
// A member that learns something new passes it on in this many rounds.
inline constexpr unsigned kAnnounceRounds = 2;
// Locations per message, and concurrent messages. The rest waits for the next round.
inline constexpr std::size_t kAnnounceLocationsMax = 256;
inline constexpr std::size_t kAnnouncementsMax = 64;

class Announcer {
 public:
  // Chooses the recipients of this round, with the partitions to announce to each.
  using ChooseRecipients =
      std::function<std::vector<std::pair<net::Target, std::vector<PartitionNumber>>>(std::vector<PartitionNumber>)>;

  // All references must outlive this object.
  Announcer(Env& env, net::Peers& peers, const PartitionTable& table, ChooseRecipients audience);

  void start() { tasks_.spawn(run()); }
  Task<void> stop();
  // The table has new information about this partition.
  void changed(PartitionNumber partition);

 private:
  Task<void> run();
  void announce_round();
  Task<void> announce_to(net::Target target, std::vector<net::PartitionLocation> locations);

  Env& env_;
  net::Peers& peers_;
  const PartitionTable& table_;
  ChooseRecipients choose_recipients_;
  std::map<PartitionNumber, unsigned> pending_;  // remaining rounds
  WaitPoint wake_;
  Counter& announced_;
  TaskGroup tasks_;
  TaskGroup calls_;
};

}  // namespace vnetfs::dht
