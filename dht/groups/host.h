// Runs all Raft groups of one node, with a common write-ahead log, common frames for messages and a common timer queue.
// Loop thread only.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/env.h"
#include "dht/groups/idle_tracker.h"
#include "dht/groups/state_machine.h"
#include "dht/raft/raft.h"
#include "net/dispatcher.h"
#include "net/peers.h"
#include "wal/options.h"
#include "wal/report.h"

namespace vnetfs::dht::groups {

struct HostOptions {
  NodeId self;
  std::uint64_t boot_epoch = 1;  // raised at every start, never below 1
  std::string directory;         // holds wal/ and ck/; the caller has locked it
  Duration election_timeout = seconds(1);
  Duration lease = milliseconds(900);  // promised by acknowledged heartbeats; below election_timeout
  // A group is checkpointed when its log has grown by this size, and by the size of its state.
  std::size_t checkpoint_bytes = 32 * kMiB;
  wal::Options wal;  // its cipher encrypts the other files in the directory too
  // Whether the disk is nearly full. If so, this node receives no leaderships, and counts as full in has_space(). May
  // be empty.
  std::function<bool()> disk_nearly_full;
  // Whether a node is likely to keep running when this one stops. hand_over() prefers such nodes.
  std::function<bool(const NodeId&)> stays_up = [](const NodeId&) { return true; };
  // See raft::Options.
  std::function<bool(const NodeId&)> impaired = [](const NodeId&) { return false; };
};

// Called on the loop thread, outside of any call into the host.
class GroupListener {
 public:
  virtual ~GroupListener() = default;
  // This replica became the leader, or is no longer the leader. When it becomes the leader, everything committed before
  // its term is applied.
  virtual void leadership(GroupId group, bool leads, raft::Term term) = 0;
  // The group's members or its known leader have changed.
  virtual void changed(GroupId group) = 0;
  // The replica on this node was removed, including its state machine.
  virtual void left(GroupId group) = 0;
};

// What this node knows about a group.
struct GroupView {
  GroupId group = 0;
  std::uint32_t group_epoch = 0;
  raft::Replica self;
  raft::Role role = raft::Role::follower;
  bool damaged = false;  // its data on disk is damaged, outdated or fenced: inactive until the group replaces it
  bool stopped = false;  // fenced by Group::stop_at_unknown()
  raft::Term term = 0;
  std::optional<NodeId> leader;
  std::optional<Instant> last_led;    // when it last knew a leader
  raft::Configuration configuration;  // the latest, committed or not
  raft::Configuration decided;        // the latest committed one, which may be joint
  Index commit = 0;
  Index applied = 0;
  std::size_t log_bytes = 0;
  std::size_t state_bytes = 0;
};

// Copying the configurations is most of the cost of a view.
enum class WithMembers : std::uint8_t { no, yes };

class GroupRecovery;
class LogScrub;
class OldDiskRecovery;
class TermExchange;

class Host {
 public:
  // The address of a node, if known.
  using AddressOf = std::function<std::optional<Address>(const NodeId&)>;

  // Reads the checkpoints and the log. Replicas with damaged or missing data are listed as `damaged`. Registers its
  // messages with the dispatcher, which must not be in use yet. All references must outlive the host.
  static Task<Result<std::unique_ptr<Host>>> open(Env& env, HostOptions options, StateMachineFactory& machines,
                                                  const raft::NodeLiveness& liveness, net::Dispatcher& dispatcher,
                                                  net::Peers& peers, AddressOf address_of);
  // Call stop() first.
  ~Host();

  // To be used before start().
  OldDiskRecovery& old_disk();
  // For groups that have lost their majority; can be used at any time.
  GroupRecovery& recovery();
  // For the failure detector.
  TermExchange& terms();
  IdleTracker& idle_tracker();

  // Starts elections, messages and timers. The listener may be null; it must outlive the host.
  void start(GroupListener* listener);
  // Transfers all leaderships to other nodes, within `timeout`.
  Task<void> hand_over(Duration timeout);
  // Stops immediately. Waiting calls return `cancelled`.
  Task<void> stop();

  // Creates groups with this node as the only voter. Durable on return. Only the first node of a cluster does this.
  // `exists`: this node already has a replica of one of them.
  Task<Status> create(std::vector<GroupId> groups);

  std::vector<GroupId> groups() const;
  std::optional<GroupView> view(GroupId group, WithMembers members = WithMembers::yes) const;
  // Groups that this node leads, as far as it knows, sorted.
  std::vector<GroupId> led() const;
  // What this node knows about a group that it leads, or believes to lead; none otherwise.
  struct Leading {
    raft::Term term = 0;
    Instant since;       // when it was elected
    Index last = 0;      // the end of its log
    Index applied = 0;   // in its state machine
    bool alone = false;  // there is no other voter
  };
  std::optional<Leading> leading(GroupId group) const;
  // Null if this node has no replica or a damaged one. Valid until the caller's next wait.
  StateMachine* machine(GroupId group);

  // Returns the result of apply() when the command is committed and applied on this node.
  //   not_found        this node has no replica of the group
  //   not_leader       not executed, now or later; view().leader may name the leader
  //   busy, no_space   not executed
  //   too_large        larger than kCommandMax
  //   outcome_unknown  the deadline passed or leadership was lost before the outcome was known
  Task<Result<ByteVector>> propose(GroupId group, ByteVector command, Instant deadline);

  // On return the state machine on this node includes everything that was committed before the call. With a lease this
  // needs no wait, otherwise the replies of a majority. not_found, not_leader, busy, timed_out.
  Task<Status> read_barrier(GroupId group, Instant deadline);
  // Can the state machine be read right now, under a lease?
  bool may_read_now(GroupId group) const;

  // Has the node create an empty replica of the group, under a generation of its choice, and adds it as a learner.
  // Returns when the change is committed. not_leader, busy, unreachable, …
  Task<Status> add_learner(GroupId group, NodeId node, Instant deadline);
  // Changes the members and their roles. New nodes must be added with add_learner() first. Returns when the final
  // configuration is committed.
  Task<Status> change(GroupId group, raft::Configuration target, Instant deadline);
  // Transfers leadership to this voter. Returns when another node leads; `failed` if it is not this one.
  Task<Status> transfer(GroupId group, NodeId to, Instant deadline);
  // Asks a node that may lead the group whether the group has removed the replica on this node, damaged or not. If so,
  // the replica is deleted.
  void ask_for_dismissal(GroupId group, const NodeId& node);
  // As leader: how many entries a member is behind; none for other replicas, or if this node does not lead the group.
  std::optional<std::uint64_t> lag_of(GroupId group, const raft::Replica& replica) const;
  // As leader: do enough voters have disk space for a group that grows? True if this node does not lead the group.
  bool has_space(GroupId group) const;
  // Disk space that the next checkpoints of all groups may need, so that the log can be truncated.
  std::uint64_t checkpoint_needs() const;
  // The damage that opening the log has found and that no earlier start has reported.
  const std::vector<wal::Damage>& new_damage() const;
  LogScrub& log_scrub();
  // How many groups another node leads, if it has reported that recently.
  std::optional<std::size_t> leads_of(const NodeId& node) const;
  // While set, this node reports kLeadsIfNeeded.
  void avoid_leaderships(bool avoided);
  // As leader: members whose replica is missing or has lost entries that it had acknowledged.
  std::vector<raft::Replica> lost_members(GroupId group) const;

 private:
  class Impl;
  explicit Host(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace vnetfs::dht::groups
