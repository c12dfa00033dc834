// Erases the oldest records of the journals that this node leads.
#pragma once

#include "node/server/jobs/job_scheduler.h"
#include "node/server/namespace/tree.h"
#include "node/server/scan/led_records.h"

namespace vnetfs::node {

// A weekly backup still finds its changes.
inline constexpr Duration kJournalKept = std::chrono::hours(8 * 24);
// The journals that a node leads take at most so many thousandths of its capacity.
inline constexpr std::uint64_t kJournalPermille = 2;

// The size to which the largest journals must be cut, so that all of them fit the budget.
std::uint64_t journal_bytes_max(std::vector<std::uint64_t> sizes, std::uint64_t budget);

class JournalTrimmer {
 public:
  // The tree must outlive it.
  JournalTrimmer(std::unique_ptr<LedRecords> led, Tree& tree, std::uint64_t capacity);
  void start(JobScheduler& jobs);
  Task<Status> round();

 private:
  struct Journal {
    Id bin;
    std::uint64_t begin = 0, end = 0;
    FileTime oldest = 0;
  };
  Task<JobRun> run_once();
  // Adds the journal of the partition, unless it is empty.
  Task<Status> survey(dht::PartitionNumber partition, std::vector<Journal>& journals);
  Task<Status> trim(Journal journal, std::uint64_t bytes_max, FileTime kept_from);

  Env& env_;
  const std::unique_ptr<LedRecords> led_;
  Tree& tree_;
  const std::uint64_t budget_;
  Gauge& bytes_;
};

}  // namespace vnetfs::node
