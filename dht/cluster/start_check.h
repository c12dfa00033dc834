// Confirms that a node may take part in its cluster after a restart: its disk was not restored to an earlier state, and
// no other process has its identity. Otherwise a restored replica would vote without knowing what was committed since,
// and a copied one would vote twice. Answers the same questions of other nodes. See docs/design/restored-disks.md.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/env.h"
#include "dht/cluster/replica_survey.h"
#include "dht/members/member_directory.h"
#include "net/dispatcher.h"
#include "net/network_context.h"
#include "net/peers.h"

namespace vnetfs::dht {

// What the Raft groups of this node know about its own log and those of other nodes. A start uses it to detect a disk
// that was restored to an earlier state, and to decide what happens to the replicas on it.
class LogHistory {
 public:
  virtual ~LogHistory() = default;
  // The nodes that share Raft groups with this one.
  virtual std::vector<NodeId> partners() const = 0;
  // Does this node vote, and only in groups without other voters? Then no other node can have decided anything for
  // them.
  virtual bool votes_alone() const = 0;
  // The latest known position of another node's log; of the own one: what note_lacking() has stored.
  virtual net::LogMark mark_of(const NodeId& node) const = 0;
  // Does this disk contain everything up to a position that another node has seen? If only the boot epoch is known:
  // does it contain that start?
  virtual bool holds(const net::LogMark& mark) const = 0;
  // To be called before other nodes can see this start or its boot epoch. Durable on return.
  virtual Task<Status> announce() = 0;
  // The intact replicas on this node, as it describes them to `caller`, a node that started this long ago. For the own
  // node: with their own generations.
  virtual std::vector<net::ReplicaSummary> replicas(const NodeId& caller, Duration waiting) const = 0;

  // --- for an old disk; durable on return ---
  // Another node has seen this, and the disk does not contain it. Later starts find it with mark_of().
  virtual Task<Status> note_lacking(const net::LogMark& mark) = 0;
  // The replicas no longer take part in their groups, which replace them.
  virtual Task<Status> give_up() = 0;
  // Only the `outdated` ones are given up, and the others continue with old data. Those of the groups in `behind` leave
  // it to other replicas to lead first.
  virtual Task<Status> accept_old_data(std::set<std::uint32_t> outdated, std::set<std::uint32_t> behind) = 0;
};

// The node that starts, as the check needs it.
class StartingNode {
 public:
  virtual ~StartingNode() = default;
  virtual const NodeId& id() const = 0;
  virtual Address address() const = 0;
  virtual std::uint64_t boot_epoch() const = 0;
  virtual bool takes_part() const = 0;
  // The known addresses of another member.
  virtual std::vector<Address> addresses_of(const NodeId& member) const = 0;
  // When the last heartbeat of another node arrived.
  virtual Instant heard(const NodeId& member) const = 0;
  // Other nodes have seen this boot epoch of this node. A higher one is on disk on return; the node must be opened
  // again.
  virtual Task<Status> raise_boot_epoch(std::uint64_t seen) = 0;
  virtual Task<Status> fetch_secret(net::Target from) = 0;
  // The member reports that this node was evicted.
  virtual void refused_by(const NodeId& member) = 0;
};

struct StartCheckOptions {
  std::string directory;         // for error messages
  std::vector<Address> seeds;    // configured addresses of other nodes
  bool accept_old_data = false;  // continue with an old disk if a majority has one
};

class StartCheck {
 public:
  // Connections made with `handshaker` must reveal only the node's id. All references must outlive this object.
  StartCheck(Env& env, StartingNode& node, net::NetworkContext& net_context, net::Handshaker& handshaker,
             MemberDirectory& directory, StartCheckOptions options);
  // Registers the message handlers.
  void serve(net::Dispatcher& dispatcher);
  // The log whose age is checked; it must outlive this object. Without it, every start is confirmed.
  void use(LogHistory& history);

  // Returns true if the node may take part, and false if this was not confirmed before the deadline.
  //   exists  another process runs with this identity
  //   stale   the boot epoch on disk was outdated; see StartingNode::raise_boot_epoch()
  Task<Result<bool>> confirm(Instant deadline);
  // Repeats confirm() until the node may take part.
  Task<Status> keep_asking();
  // To be called before other nodes can see the boot epoch. Durable on return.
  Task<Status> announce();

  // Why the node does not take part yet, for administrators; empty if it does.
  const std::string& reason() const { return reason_; }
  // This node if it does not take part yet, and others that do not because their disks are old, as far as known here.
  std::vector<net::WaitingNode> waiting_nodes() const;

 private:
  struct Answers;
  std::vector<NodeId> witnesses() const;
  std::vector<NodeId> some_members() const;
  void add_targets(const NodeId& node, std::vector<net::Target>& targets) const;
  std::size_t choose_targets(const std::vector<NodeId>& witnesses, std::vector<net::Target>& targets) const;
  bool starts_alone(const Answers& answers) const;
  Task<void> ask(net::Target whom, Duration timeout, Answers& answers);
  Task<Result<bool>> evaluate(const Answers& answers);
  Task<void> learn_members(const Answers& answers);
  Task<Status> learn_members_from(net::Target member);
  // For an old disk, or one of unknown age.
  Task<Result<bool>> replace_replicas(const Answers& answers, bool old);
  Task<void> compare_replicas(net::Target with, std::set<NodeId>& ready);
  std::string why_needed() const;

  Task<Result<net::Reply<net::AskStart>>> serve_ask_start(net::RequestContext context, net::AskStartRequest request);
  Result<net::CompareReplicasResponse> serve_compare(net::RequestContext& context,
                                                     const net::CompareReplicasRequest& request);

  Env& env_;
  StartingNode& node_;
  net::NetworkContext& net_context_;
  net::Handshaker& handshaker_;
  MemberDirectory& directory_;
  const StartCheckOptions options_;
  LogHistory* history_ = nullptr;
  std::uint64_t process_ = 0;  // random, so a process on a copy of the disk has another
  std::string reason_;
  std::size_t rounds_ = 0;
  Instant since_{}, learned_at_{};       // when the first round began, and when members were last learned
  std::optional<ReplicaSurvey> survey_;  // if the disk is old
  std::map<NodeId, Address> met_;        // addresses stated in handshakes since the start
  // The latest process of each member that asked other nodes to confirm its start.
  struct Starter {
    std::uint64_t process = 0;
    Address address;
  };
  std::map<NodeId, Starter> starters_;
  // Other nodes with old disks, when they last said so, and how many groups need them.
  std::map<NodeId, std::pair<Instant, std::uint32_t>> old_disks_;
};

}  // namespace vnetfs::dht
