// Connects the tiers to the other parts of a node, watches their stores, and schedules their scrubbing.
#pragma once

#include "net/messages/status.h"
#include "node/managers/replication/copier.h"
#include "node/managers/tiering/tier_scrub.h"
#include "node/managers/tiering/tier_service.h"
#include "node/server/jobs/job_scheduler.h"

namespace vnetfs::node {

class Tiering {
 public:
  // The arguments must outlive it.
  Tiering(Env& env, dht::Membership& membership, Metadata& metadata, FilesStack& files, MemberPlacement& placement,
          RepairPort& copies, Copier& copier, TierRegistry::Options options);
  void serve(net::Dispatcher& dispatcher) { service_.serve(dispatcher); }
  // Stop the scheduler before this object.
  void start(JobScheduler& jobs);
  Task<void> stop() { return tasks_.stop(); }

  void scrub(TierScrub::Depth depth);
  // Takes the totals of the partitions that this node leads.
  void note_counts(const net::ChunkCounts& counts);
  void add_to(net::MaintenanceReport& report) const;

  net::ReportProblems report_problems = [](const std::vector<net::Problem>&) {};
  std::function<void(std::string kind, std::string text)> on_event;

 private:
  Task<JobRun> follow_list();
  Task<JobRun> watch_stores();
  Task<JobRun> scrub_if_due();
  Instant next_scrub() const;
  void publish();

  Env& env_;
  MemberPlacement& placement_;
  HostRecords led_;
  TierRegistry registry_;
  TierObjects objects_;
  TierService service_;
  const TierScrub::Context scrub_context_;
  std::optional<TierScrub::Depth> asked_;
  bool scrubbing_ = false;
  TierScrub::Counts scrubbed_;  // by the last pass over all objects
  std::uint64_t lost_ = 0;      // chunks
  Instant next_search_{};       // for them
  Duration search_pause_{};
  Instant next_regular_{};  // of the passes over all objects
  JobHandle store_watch_, scrub_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
