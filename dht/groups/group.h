// One replica of a group at run time: its Raft state, its state machine, its part of the log, and waiting callers.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <vector>

#include "dht/groups/full_disk.h"
#include "dht/groups/group_context.h"
#include "dht/groups/waiting_callers.h"
#include "dht/groups/write_queue.h"

namespace vnetfs::dht::groups {

class Group final : public std::enable_shared_from_this<Group> {
 public:
  Group(GroupContext& shared, GroupId id, ReplicaImage image, std::shared_ptr<Instance> instance, Instant votes_from);

  GroupId id() const { return id_; }
  raft::Raft& raft() { return raft_; }
  const raft::Raft& raft() const { return raft_; }
  const Base& base() const { return base_; }
  const std::shared_ptr<Instance>& instance() const { return instance_; }
  StateMachine& machine() const { return *instance_->machine; }
  GroupView view(WithMembers members = WithMembers::yes) const;

  // Does everything that is due: completed writes, timers, messages, new writes, committed commands, waiting callers.
  void work(Instant now);
  // When work() must be called next, unless another event comes first.
  Instant due() const { return due_; }
  void recheck(Instant now) { due_ = std::min(due_, now); }
  void step(const raft::Message& message, Instant now);
  // Informs a replica that the group has removed it, if that is committed.
  void dismiss_removed(const raft::Replica& replica);

  // A later epoch of the group exists: the replica steps down, and ignores messages and timeouts from now on.
  void fence();
  bool fenced() const { return fenced_; }
  // This program cannot decode what comes next, and skipping it would make the replicas diverge. Fences the replica
  // until the process ends. Its data stays, so a newer program continues from here.
  void stop_at_unknown(const Error& why);
  bool stopped() const { return stopped_; }
  // When it last knew a leader; none if not since it was loaded.
  std::optional<Instant> last_led() const { return last_led_; }

  // --- waiting callers ---
  // The result is stored in the proposal, unless it is withdrawn before.
  Result<Index> propose(ByteVector command, WaitingCallers::Proposal& proposal);
  WaitingCallers& callers() { return callers_; }
  bool may_read_now(Instant now) const { return raft_.serves() && raft_.has_lease(now); }
  // The replica is being removed: discards writes that the log has not accepted yet.
  void abandon();

  // --- storage ---
  // Queues a base record after all other writes. `done` is called when it is durable or was given up.
  void write_base(Base base, WriteQueue::Done done);
  bool has_pending_writes() const { return !writes_.empty() || raft_.has_ready(); }
  // The checkpoint named by `base` is durable, and its base record is at `lsn`.
  void checkpointed(const Base& base, wal::Lsn lsn);
  // The same for a received snapshot. Returns false if the replica has advanced beyond it in the meantime and keeps its
  // state machine.
  bool installed(const Base& base, std::shared_ptr<Instance> instance, const raft::Replica& leader, raft::Term term,
                 wal::Lsn lsn);
  // Earlier log records are not needed: the position of the base record, or of older records with entries after the
  // base's index.
  wal::Lsn needed_from() const {
    return std::min(base_lsn_, writes_.positions().behind(base_.index).value_or(base_lsn_));
  }
  // Would a checkpoint release this log segment? Entries that are not applied yet keep it in use.
  bool could_leave(wal::SegmentId segment) const {
    const std::optional<wal::Lsn> undecided = writes_.positions().behind(raft_.applied_index());
    return !undecided || undecided->segment() > segment;
  }
  bool wants_checkpoint() const;
  // For the file of a checkpoint. A snapshot may be saved while a checkpoint is being written.
  std::uint64_t next_checkpoint() { return ++checkpoints_; }
  // The latest terms of which entries were applied, each with the last such entry.
  const std::vector<net::TermEnd>& applied_terms() const { return applied_terms_; }
  // Written to the log since the last checkpoint.
  std::size_t unsaved_bytes() const { return writes_.unsaved_bytes(); }
  // Was the last write refused for lack of space?
  bool disk_full() const { return disk_.is_full(); }
  // As leader: how many entries the slowest member is behind.
  Index lag() const;

  // Each of these is changed by one part of the host.
  bool scheduled = false;        // GroupScheduler
  std::optional<Instant> timer;  // GroupScheduler
  bool checkpointing = false;    // Checkpointer: a checkpoint is pending
  std::uint64_t installing = 0;  // SnapshotReceiver: the snapshot that is being received; 0: none
  bool preparing = false;        // StateKeeper: the state machine is reading what the next command needs
  Index prefetched = 0;          // StateKeeper: what the commands up to this one need was read in advance
  bool base_writing = false;     // BaseWriter: a base record is being written; only one at a time
  bool gone = false;             // Replicas: the replica was removed; no further work
  // As leader: members whose replica is missing or has lost entries.
  std::vector<raft::Replica> lost_members;
  void note_lost(const raft::Replica& replica);

 private:
  // Carries out what Raft has decided.
  void take_output();
  void take(raft::Ready ready);
  void apply(Instant now);
  void note_applied(Index index, raft::Term term);
  void trim_log();
  // As leader: up to which index memory may be released although this member may need later entries.
  Index spared_by(const raft::Replica& member) const;
  void transfer_if_full(Instant now);
  void note_unrest(Instant now);
  void note_leadership(Instant now);
  void report_changes(GroupListener& listener);
  void schedule_next(Instant now);

  GroupContext& context_;
  const GroupId id_;
  Base base_;          // as on disk
  wal::Lsn base_lsn_;  // position of its record; a lower bound if unknown
  std::shared_ptr<Instance> instance_;
  raft::Raft raft_;
  raft::Role last_role_ = raft::Role::follower;
  struct Leadership {
    raft::Term term = 0;
    std::optional<raft::Replica> leader;
    Index configuration_index = 0;
    bool operator==(const Leadership&) const = default;
  };
  Leadership last_leadership_;
  std::optional<Instant> last_led_;
  bool fenced_ = false, stopped_ = false;
  Instant due_{};
  Index rested_at_ = 0;  // the applied index when the group last worked
  std::uint64_t checkpoints_ = base_.checkpoint;
  std::vector<net::TermEnd> applied_terms_{{base_.term, base_.index}};
  FullDisk disk_;
  WriteQueue writes_;
  WaitingCallers callers_;
  // What the listener was told last.
  struct Reported {
    bool leads = false;
    raft::Term term = 0;
    std::optional<NodeId> leader;
    Index configuration_index = 0;
  };
  Reported reported_{false, raft_.term(), std::nullopt, raft_.configuration_index()};
};

}  // namespace vnetfs::dht::groups
