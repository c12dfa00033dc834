// Reads all chunks of this node within two weeks and verifies them against their ids. The store removes
// damaged copies and reports them; they are repaired like missing ones.
#pragma once

#include <functional>
#include <string>

#include "base/cipher.h"
#include "base/event.h"
#include "net/messages/manager_reports.h"
#include "node/model/schema/value_form.h"
#include "node/server/disks/chunk_store.h"
#include "node/server/jobs/job_scheduler.h"

namespace vnetfs::node {

class ScrubLoop {
 public:
  // `file` stores the position, so that a pass continues after a restart.
  ScrubLoop(Env& env, ChunkStore& store, std::string file, const Cipher* cipher = nullptr)
      : env_(env), store_(store), file_(std::move(file)), cipher_(cipher), changed_(env.loop()) {}
  void start(JobScheduler& jobs);
  // Starts a whole pass now, at the higher rate.
  void ask();
  const net::ScrubWork& state() const { return state_; }
  std::function<void(const net::ScrubWork&)> on_pass;
  decltype(wal::values::ScrubOptions::cross_check) check_stripe;
  // Comparing a stripe reads from other nodes, so a regular pass leaves the link to repair while that is under way.
  std::function<Instant()> last_repair = [] { return Instant::min(); };

 private:
  Task<JobRun> run_once();
  Task<JobRun> save_progress();
  Task<Status> pass(wal::values::ScrubPosition from, bool asked);
  Task<Result<std::size_t>> check_after_repair(Id value, ValueForm form);
  Task<wal::values::ScrubPosition> load_position();
  void note_unsaved();
  Task<Status> save_position();

  Env& env_;
  ChunkStore& store_;
  const std::string file_;
  const Cipher* const cipher_;
  net::ScrubWork state_;
  wal::values::ScrubPosition position_;
  bool moved_ = false;
  bool asked_ = false;
  bool asked_pass_ = false;  // the current pass was requested
  Duration yielded_{0};      // to repair, by the current pass
  Event changed_;
  std::optional<Instant> next_pass_;  // none before the first one, which continues at the stored position
  JobHandle job_, saving_;
};

}  // namespace vnetfs::node
