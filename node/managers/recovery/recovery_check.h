// After partitions were rebuilt: restores what other records depend on and was lost with them, and then lets the
// garbage collector continue. The member with the lowest id that is alive has all leaders go through their records.
// Each step can be repeated, and several nodes may do it at once.
#pragma once

#include "net/messages/file_records.h"
#include "node/managers/recovery/coordinator.h"
#include "node/managers/recovery/directory_restorer.h"
#include "node/managers/recovery/reference_restorer.h"
#include "node/server/jobs/job_scheduler.h"

namespace vnetfs::node {

class RecoveryCheck {
 public:
  // The references must outlive it.
  RecoveryCheck(Env& env, dht::Membership& membership, Metadata& metadata, ReferenceRestorer& references,
                NoteRecovery note)
      : env_(env), membership_(membership), metadata_(metadata), references_(references), note_(std::move(note)) {}
  void start(JobScheduler& jobs);
  // Call it when this node has learned of a recovery.
  void wake();

  // The leader's part. `not_leader`.
  Task<Result<net::RestoreRecordsResponse>> answer(net::RestoreRecordsRequest request);
  Task<Result<net::ListFileRecordsResponse>> answer(net::ListFileRecordsRequest request);
  Losses& losses();

 private:
  Task<JobRun> run_once();
  bool is_due();
  Task<Status> check();
  Task<Status> restore_cluster_records(net::RestoredRecords& counts);
  Task<Status> restore_partition(net::RestoreRecordsRequest request, std::uint64_t digest,
                                 net::RestoredRecords& counts);
  // Tries until it succeeds. `stale` if the recoveries have no longer this digest.
  template <class Method>
  Task<Result<typename Method::Response>> ask_until_done(typename Method::Request request, std::uint64_t digest);

  Task<void> restore_key(dht::Key key, bool orphans, net::RestoredRecords& counts, Status& status);
  Task<Status> restore_record(dht::Record record, bool orphans, net::RestoredRecords& counts);
  Task<Status> check_salvaged(net::RestoreRecordsRequest request, net::RestoredRecords& counts);
  FilePolicy default_policy() const;

  Env& env_;
  dht::Membership& membership_;
  Metadata& metadata_;
  ReferenceRestorer& references_;
  const NoteRecovery note_;
  std::optional<Losses> losses_;  // from its first use on, when the number of partitions is known
  JobHandle job_;
};

}  // namespace vnetfs::node
