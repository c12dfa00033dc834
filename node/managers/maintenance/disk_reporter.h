// Tells other members when this node has little free space, so that deleted data is erased sooner, and when it ends
// because of its disk. Reports the state of the disks to administrators.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "dht/cluster/membership.h"
#include "dht/ring/ring.h"
#include "net/dispatcher.h"
#include "net/messages/status.h"
#include "node/managers/maintenance/events.h"
#include "node/server/disks/chunk_store.h"
#include "node/server/disks/disk_monitor.h"
#include "node/server/disks/recent_latency.h"
#include "node/server/jobs/job_scheduler.h"
#include "node/server/scan/free_space.h"

namespace vnetfs::node {

// The disks of a node; the same one twice if metadata has no disk of its own.
struct NodeDisks {
  const DiskMonitor* data = nullptr;
  const DiskMonitor* metadata = nullptr;
  std::uint64_t capacity = 0;  // as configured; 0: the whole disk
  net::NodeLocation location;
};

class DiskReporter {
 public:
  // The arguments must outlive it. What nodes announce is noted in `free_space`.
  DiskReporter(Env& env, dht::Membership& membership, const ChunkStore& chunks, NodeDisks disks, FreeSpace& free_space,
               EventLog& events);
  void serve(net::Dispatcher& dispatcher);
  void start(JobScheduler& jobs);

  // Looks up the hardware below these paths, for the reports.
  Task<void> find_devices(std::string chunks, std::string metadata);
  net::DiskReport report() const;
  // `no_space` if the disk is read-only, or slower ones should take its share.
  Status takes_chunks(const dht::Ring& ring) const;
  // Whether another disk of this machine uses one of the same devices.
  bool shares_device() const { return shares_device_; }

  // A problem that the start of this node has found.
  void add_problem(std::string text);
  // Tells all members why this node is about to end.
  Task<void> announce_failure(std::string why);
  // Like announce_failure(), but does not wait: it uses only open connections, as far as they accept it at once.
  void announce_failure_now(std::string_view why);
  // The size of all copies that will be erased after their grace period. Set before the first request.
  std::function<std::uint64_t()> condemned_bytes;
  std::function<net::MetadataUsage()> metadata_usage;

 private:
  Task<JobRun> announce();
  Task<JobRun> compare_devices();
  std::vector<net::Target> other_disks() const;
  std::uint32_t free_permille() const;
  std::uint64_t dead_bytes() const;

  Env& env_;
  dht::Membership& membership_;
  const ChunkStore& chunks_;
  const NodeDisks disks_;
  FreeSpace& free_space_;
  EventLog& events_;
  std::vector<std::string> problems_;
  std::map<std::pair<NodeId, std::uint64_t>, std::string> failures_;  // of other nodes, by id and boot epoch
  DiskHardware chunk_hardware_, metadata_hardware_;
  bool shares_device_ = false;
  RecentLatency chunk_syncs_, metadata_syncs_;
};

}  // namespace vnetfs::node
