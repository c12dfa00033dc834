// One replica of one Raft group, as a pure state machine without access to clock, disk or network. The host passes it
// messages, the time and completed writes, and carries out what take_ready() returns.
//
// Differences from the Raft paper: heartbeats and leases are between nodes (node_liveness.h), replicas have
// generations, elections begin with a pre-vote, and membership changes use joint consensus.
#pragma once

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "base/random.h"
#include "base/result.h"
#include "base/time.h"
#include "dht/raft/node_liveness.h"
#include "dht/raft/options.h"
#include "dht/raft/progress.h"
#include "dht/raft/ready.h"
#include "dht/raft/types.h"

namespace vnetfs::dht::raft {

enum class Role : std::uint8_t { follower, pre_candidate, candidate, leader };

class Raft {
 public:
  Raft(Options options, Restored restored, const NodeLiveness& liveness, Random& random, Instant now);

  // --- events ---
  void tick(Instant now);
  // When tick() must be called next, unless another event comes first.
  Instant next_tick(Instant now) const;
  void step(const Message& message, Instant now);
  // The writes of this ticket (see Ready) are durable. Tickets must be passed in order.
  void durable(std::uint64_t ticket);
  // Another replica was seen in this term.
  void seen_term(Term term, Instant now);
  // The connection to this node broke: if it leads this group, its silence causes an election sooner.
  void suspect_leader(const NodeId& node);
  // The node's replica is in this newer term. The node repeats this until it knows that this replica is, too.
  void on_newer_term(const NodeId& node, Term term, Instant now);

  // --- requests ---
  // Returns the index that the command has if it is committed in this term. not_leader, busy.
  Result<Index> propose(ByteVector command);
  // Begins a change of the group to `target`, with a joint configuration if the voters differ. not_leader, busy
  // (another change is in progress, or nothing is committed in this term yet), invalid_argument.
  Result<Index> propose_configuration(const Configuration& target);
  // Transfers leadership to a voter. There is no lease in the rest of this term, whatever the result. If the voter does
  // not take over, this replica starts an election for the next term.
  Status transfer_to(const Replica& target, Instant now);
  // Gives up leadership without a successor.
  void step_down(Instant now);
  // Leaves it to the other replicas to start elections before this time.
  void postpone_elections(Instant until) { election_deadline_ = std::max(election_deadline_, until); }
  // May a read that began at `since` be answered from the state up to commit()?
  bool may_read(Instant since, Instant now) const;
  bool has_lease(Instant now) const;

  // --- output ---
  Ready take_ready();
  bool has_ready() const;
  // Entries up to commit() may be applied; the host reports how far it has applied them.
  void applied(Index index);
  // The state up to `index` is durable elsewhere, so these entries are not needed any more.
  void compact_to(Index index);
  // The host has made `term` durable (by seen_term), and then durably installed a snapshot beyond commit() from the
  // leader of `term`. Older log entries on its disk are void unless log() keeps them.
  void restored_snapshot(Index index, Term snapshot_term, const Configuration& configuration, const Replica& leader,
                         Term term, Instant now);
  // As follower: the entry with this index and term is committed, according to a replica that has applied it.
  void learn_commit(Index index, Term term);
  void snapshot_sent(const Replica& to, Index index);
  void snapshot_failed(const Replica& to);

  // --- state ---
  Role role() const { return role_; }
  bool is_leader() const { return role_ == Role::leader; }
  // As leader: when it was elected.
  Instant leader_since() const { return leader_since_; }
  std::optional<Replica> leader() const { return leader_; }
  Term term() const { return hard_.term; }
  const HardState& hard_state() const { return hard_; }
  // The current term, if this replica acknowledged appends of this node in an older term and the node may not know the
  // newer one. Every acknowledgement of its heartbeats must then report it.
  std::optional<Term> newer_term_for(const NodeId& node) const;
  Index commit() const { return commit_; }
  Index applied_index() const { return applied_; }
  const Log& log() const { return log_; }
  const Options& options() const { return options_; }
  const Configuration& configuration() const { return configurations_.back().second; }
  Index configuration_index() const { return configurations_.back().first; }
  // It leads and knows everything that was committed before its term.
  bool decides() const { return role_ == Role::leader && term_start_ != 0 && commit_ >= term_start_; }
  // It leads, and has applied everything that was committed before its term.
  bool serves() const { return role_ == Role::leader && term_start_ != 0 && applied_ >= term_start_; }
  // The latest configuration up to an entry that the log still has.
  const Configuration& configuration_at(Index index) const;
  // As leader: the last index that a member has acknowledged; none for other replicas.
  std::optional<Index> match_of(const Replica& replica) const;
  // tick() has nothing to do as long as heartbeats are acknowledged and confirm the leader.
  bool settled() const;
  bool transferring() const { return transfer_target_.has_value(); }
  // Does it lead, and has a majority acknowledged that since this time, not counting a replica on `node`?
  bool leads_without(const NodeId& node, Instant since, Instant now) const;
  // The leader's log contradicts entries that are committed here. This is only possible if the data of a majority was
  // restored to an earlier state. This replica must be replaced.
  bool diverged() const { return diverged_; }

 private:
  // election.cc
  void become_follower(Term term, std::optional<Replica> leader, Instant now);
  void become_leader(Instant now);
  void campaign(bool pre, bool leadership_transfer, Instant now);
  void count_votes(Instant now);
  void on_vote_request(const Message& message, Instant now);
  void on_vote_reply(const Message& message, Instant now);
  bool may_vote(const Replica& candidate, bool leadership_transfer, Instant now) const;
  bool log_is_as_good(const Message& message) const;
  Instant last_contact() const;
  Instant leader_check_at() const;
  void ask_leader(const Replica& leader, Instant now);
  void on_stepped_down(const Message& message, Instant now);
  void send_stepped_down(const Replica& to);
  void note_newer_term(const Message& message);
  void on_still_leading(const Message& message);
  void restart_election_timer(Instant now);
  void campaign_soon(Instant now);
  void check_quorum(Instant now);

  // replication.cc
  void on_append(const Message& message, Instant now);
  bool accept_entries(const Message& message);
  bool contradicts_committed(const Message& message) const;
  void on_append_reply(const Message& message, Instant now);
  void send_appends();
  void send_append(const Replica& to, Progress& progress, bool even_empty);
  void retry_appends(Instant now);
  bool needs_append(const Replica& member, const Progress& progress) const;
  void advance_commit();
  void append_own(EntryKind kind, ByteVector data);
  void append_entry(Entry entry);
  void truncate_from(Index index);

  // membership.cc
  void adopt_configuration(Index index, Configuration configuration);
  bool may_campaign() const;
  void continue_change();
  void continue_transfer();
  void give_up_transfer(Instant now);
  void name_successor();
  Instant majority_acknowledged(Instant now, const NodeId* without = nullptr) const;

  Message message_to(const Replica& to, MessageKind kind) const;

  const Options options_;
  const NodeLiveness& liveness_;
  Random& random_;

  HardState hard_;
  Log log_;
  // With the index of their entries, oldest first. The first is as of the log's base or older; the last is in force.
  std::deque<std::pair<Index, Configuration>> configurations_;
  Index commit_ = 0;   // ≤ log_.last_index(); never goes back
  Index applied_ = 0;  // ≤ commit_
  Index durable_ = 0;  // the log is durable up to here
  // The durable term. A leader sends nothing before its own term is durable: if elected by its own vote alone, it could
  // lose that in a crash and lead twice in one term with different entries.
  Term durable_term_ = 0;

  Role role_ = Role::follower;
  bool diverged_ = false;
  std::optional<Replica> leader_;
  std::uint64_t leader_boot_epoch_ = 0;
  Instant leader_contact_{};  // of the last append or snapshot from the leader
  // The replica whose appends were acknowledged last. The promise to its node stays binding even if leader_ is reset,
  // until it reports that it does not lead any more.
  std::optional<Replica> last_leader_;
  Term last_leader_term_ = 0;
  std::uint64_t last_leader_boot_epoch_ = 0;
  struct Followed {
    Term term = 0;
    std::uint64_t boot_epoch = 0;
  };
  // Nodes whose appends were acknowledged, with the latest term, until they are known to be in a newer one.
  std::map<NodeId, Followed> followed_;
  Instant leader_confirmed_{}, leader_asked_{};
  Instant election_deadline_{};
  Duration election_wait_{};  // timeout of this round, with its random part
  std::map<Replica, bool> votes_;
  unsigned rounds_ = 0;  // election rounds since there was a leader

  // As leader.
  std::map<Replica, Progress> progress_;  // every other member
  std::size_t uncommitted_ = 0;           // size of the entries after commit_
  Index term_start_ = 0;                  // the index of this term's first entry; 0 when not leading
  Instant leader_since_{};
  std::optional<Replica> transfer_target_;
  Instant transfer_deadline_{};
  bool transfer_begun_ = false;  // in this term
  bool timeout_now_sent_ = false;

  // For the next take_ready().
  std::uint64_t next_ticket_ = 1;
  struct Pending {
    std::uint64_t ticket;
    Index last;  // the log is durable up to here when the ticket is
    Term term;   // and this term
  };
  std::deque<Pending> pending_;
  bool hard_changed_ = false;
  Index truncate_from_ = 0;
  Index unsaved_ = 0;  // first entry that take_ready() has not returned yet; last_index() + 1 if there is none
  std::vector<Message> send_now_;
  std::vector<Message> send_when_durable_;
  std::vector<Replica> snapshots_wanted_;
  std::vector<Replica> lost_entries_;
};

}  // namespace vnetfs::dht::raft
