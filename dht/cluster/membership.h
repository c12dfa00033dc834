// The membership of this node in its cluster: creating, joining, and resuming after a restart. Owns what communication
// with other nodes requires: identity, credentials, connections, member directory, failure detector and routing table.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/semaphore.h"
#include "base/task_group.h"
#include "dht/cluster/absences.h"
#include "dht/cluster/credential_store.h"
#include "dht/cluster/decision_store.h"
#include "dht/cluster/member_credentials.h"
#include "dht/cluster/node_state.h"
#include "dht/cluster/start_check.h"
#include "dht/heartbeat/failure_detector.h"
#include "dht/kademlia/kademlia.h"
#include "net/join_token.h"
#include "net/peers.h"
#include "net/secure_handshaker.h"
#include "net/server.h"

namespace vnetfs::dht {

// What this node does with decisions, including those of other nodes.
enum class DecisionDuty : std::uint8_t {
  none,
  distribute,            // it leads their partition and propagates them to all members
  distribute_and_rekey,  // and all replicas are on members, so it may replace the secret
};

struct MembershipOptions {
  std::string directory;  // of this node's data; the caller has locked it
  Address listen;
  Address advertise;  // empty: the listen address
  net::Transport transport = net::Transport::tls;
  NodeLocation location;
  std::uint64_t capacity = 0;
  // Configured addresses of other nodes, in case the saved ones are outdated.
  std::vector<Address> seeds;
  // A member that is dead for this long is lost: its data is re-replicated.
  Duration rereplicate_after = std::chrono::minutes(10);
  // How many other members are saved for the next start.
  std::size_t contacts_max = 64;
  net::ConnectionLimits connections;
  std::size_t load_scale = 1;  // see net::Load
  // Continue with this disk although it was restored to an earlier state, if a majority has old disks.
  bool accept_old_data = false;
  const Cipher* cipher = nullptr;
  // Admits any number of nodes, like a join token that is stored nowhere.
  std::optional<net::Secret> peers_secret;
  net::LevelRange levels = net::kProgramLevels;
};

// How the node describes itself in handshakes.
net::LocalEndpoint endpoint_of(const NodeState& state, const MembershipOptions& options, const Address& advertised);

class Membership final : private StartingNode {
 public:
  // Reads or creates the identity and raises the boot epoch. Other modules register their handlers with the dispatcher
  // before create(), join() or resume().
  static Task<Result<std::unique_ptr<Membership>>> open(Env& env, net::Dispatcher& dispatcher,
                                                        MembershipOptions options);
  ~Membership() override;
  Membership(const Membership&) = delete;
  Membership& operator=(const Membership&) = delete;

  // Does the node belong to a cluster? If so, call resume(), otherwise create() or join(); exactly one of them, once.
  bool has_cluster() const { return !state_.cluster.is_zero(); }
  // Creates a cluster with this node as the only member. Durable on return.
  Task<Status> create(net::ClusterSettings settings);
  // Joins a cluster. `expired`, `unauthenticated`, `wrong_cluster`, `unreachable`, `exists` (a live member has the
  // address), …
  Task<Status> join(net::JoinToken token, Duration timeout);
  // For Bootstrap: accepts connections before the node has a cluster, and calls a node that has `peers_secret`.
  Status listen() { return server_.listening() ? Status() : server_.listen(options_.listen); }
  Task<Result<net::AskPeerResponse>> ask_peer(Address peer, Duration timeout);
  // Resumes the membership after a restart.
  Task<Status> resume();
  // Saves the member list and stops all activities. No callbacks afterwards.
  Task<void> stop();

  const NodeId& id() const override { return state_.identity.id(); }
  const ClusterId& cluster() const { return state_.cluster; }
  std::uint64_t boot_epoch() const override { return state_.boot_epoch; }
  // Accepts connections.
  net::Server& server() { return server_; }
  const net::ClusterSettings& settings() const { return state_.settings; }
  // Newest first; empty until the node belongs to a cluster.
  const std::vector<net::ClusterKey>& keys() const { return state_.keys; }
  std::uint32_t key_epoch() const { return state_.keys.empty() ? 0 : state_.keys.front().epoch; }
  // Valid after create(), join() or resume().
  Address address() const override;

  MemberDirectory& directory() { return directory_; }
  FailureDetector& failure_detector() { return failure_detector_; }
  // Finds the members nearest to an id, in every topology.
  Kademlia& kademlia() { return kademlia_; }
  net::Peers& peers() { return peers_; }
  // The stores of tokens, access keys and decisions. To be set before create(), join() or resume(); both must outlive
  // this object.
  void use(CredentialStore& credential_store, DecisionStore& decisions) {
    credential_store_ = &credential_store;
    decisions_ = &decisions;
    credentials_.use(credential_store);
  }
  // Called every second.
  void set_decision_duty(std::function<DecisionDuty()> duty) { duty_ = std::move(duty); }
  // Makes resume() ask other nodes whether this disk was restored to an earlier state. Without it, resume() does not
  // check.
  void use(LogHistory& history) { start_check_.use(history); }
  const StartCheck& start_check() const { return start_check_; }
  // Does this node take part in the cluster? If resume() could not confirm that it may, it first keeps trying. Each
  // `begin` is called when it takes part, immediately if it does already; null removes all of them.
  bool takes_part() const override { return takes_part_; }
  void when_taking_part(std::function<void()> begin);
  // resume() failed because the boot epoch on disk was outdated. It is corrected now: open the membership again.
  bool outdated() const { return outdated_; }

  // --- decisions; any member can make them ---
  // Records the first decisions. Called by the node that creates the cluster, once records can be stored. Has no effect
  // if they exist already.
  Task<Status> initialize(Duration timeout);
  Task<Result<net::JoinToken>> create_token(TokenLimits limits, Duration timeout);
  // `as_of` as in DecisionStore::change_states(). `store`: if not the usual one.
  Task<Result<std::vector<Member>>> decide(std::vector<NodeId> ids, StateChange change, Duration timeout,
                                           std::optional<Version> as_of, DecisionStore* store = nullptr);
  Task<Result<net::ClusterSettings>> change_settings(net::ChangeSettingsRequest request, Duration timeout,
                                                     std::optional<Version> as_of = std::nullopt,
                                                     DecisionStore* store = nullptr);
  // Applies and saves those that are newer than the known ones.
  Task<Status> adopt(net::ClusterSettings settings, std::vector<net::ClusterKey> keys);

  net::NodeLevels levels() const { return {options_.levels, state_.settings.format_level, state_.stored_level()}; }
  // Programs without this level cannot open the data directory any more. Durable on return.
  Task<Status> promise_level(net::FormatLevel level);

  // Since when a member has been dead; it still counts as absent if it has been back only briefly. Deaths before this
  // node started are known from other members.
  std::optional<Instant> absent_since(const NodeId& member) const { return absences_.dead_since(member); }

  std::size_t memory() const {
    return directory_.memory() + failure_detector_.memory() + kademlia_.table().memory_bytes();
  }

 private:
  Membership(Env& env, net::Dispatcher& dispatcher, MembershipOptions options, NodeState state);

  // membership.cc
  Status begin(bool confirmed);
  void on_member_change(const Member& now, const MemberChange& change);
  Task<Status> save_state();
  Task<void> save_own_decision(Member now);
  net::LocalEndpoint local_end() const { return endpoint_of(state_, options_, address()); }
  void configure_heartbeats();
  Member self_member() const;
  void take_part();
  std::vector<Address> addresses_of(const NodeId& member) const override;
  Instant heard(const NodeId& member) const override { return failure_detector_.liveness().heard(member); }
  Task<Status> raise_boot_epoch(std::uint64_t seen) override;

  // membership_join.cc
  Task<Result<net::JoinResponse>> ask_to_join(net::JoinToken token, Instant deadline);
  Task<Result<net::Reply<net::Join>>> serve_join(net::RequestContext context, net::JoinRequest request);

  // membership_decisions.cc
  bool apply_decision(const NodeId& id, const MembershipDecision& decision);
  Task<void> publish_attributes();
  Task<void> rejoin();
  Task<void> distribute_decisions();
  Task<Status> apply_new_decisions();
  void refused_by(const NodeId& id) override;
  Task<void> stop_as_evicted();

  // membership_maintenance.cc
  Task<void> maintain();
  Task<void> contact_members();
  Task<void> request_absences(net::Target whom);
  void update_route(const Member& now, const MemberChange& change);
  void fill_routes();
  Task<void> locate_dead_member();
  Task<Status> remember_contacts();
  void catch_up_with(const NodeId& id);
  void catch_up_with(net::Target from);
  Task<void> catch_up(net::Target from);
  Task<Status> fetch_secret(net::Target from) override;
  std::uint32_t add_evicted(std::size_t first, std::vector<Member>& members) const;
  Result<net::CatchUpResponse> serve_catch_up(net::RequestContext& context, net::CatchUpRequest& request);

  Env& env_;
  const MembershipOptions options_;
  NodeState state_;
  NodeStore store_;
  MemberDirectory directory_;
  CredentialStore* credential_store_ = nullptr;
  DecisionStore* decisions_ = nullptr;
  MemberCredentials credentials_;
  net::SecureHandshaker handshaker_;
  // For calls that reveal only this node's id, not its address or boot epoch.
  net::SecureHandshaker quiet_handshaker_;
  net::NetworkContext net_context_;
  net::Server server_;
  net::Peers peers_;
  FailureDetector failure_detector_;
  Kademlia kademlia_;
  StartCheck start_check_;
  std::function<DecisionDuty()> duty_;
  Version applied_version_ = 0;                     // all decisions up to this version are applied
  std::map<NodeId, MembershipDecision> unapplied_;  // decisions about members that are unknown here
  Version due_keys_ = 0;                            // version of the keys to be replaced; 0: none
  bool attributes_changed_ = false;                 // the configured location or capacity is not recorded yet
  std::set<NodeId> refusals_;                       // members that report this node as evicted
  Absences absences_;
  bool takes_part_ = false, outdated_ = false;
  std::vector<std::function<void()>> on_part_;
  std::uint64_t observer_ = 0;
  bool started_ = false;
  bool catching_up_ = false;
  std::uint64_t saves_ = 0, saved_ = 0;
  Semaphore saving_state_{env_.loop(), 1}, saving_contacts_{env_.loop(), 1};
  std::uint64_t saved_contacts_at_ = 0;      // directory_.changes() when the contacts were last saved
  std::size_t saved_contacts_ = 0;           // number of contacts saved then
  bool locating_ = false;                    // locate_dead_member() is running
  bool contacted_member_ = false;            // another member was contacted since the start
  std::vector<net::Target> first_contacts_;  // members to contact first after joining
  TaskGroup tasks_;
};

// A token that is not valid until its secret is stored.
net::JoinToken draft_token(Membership& membership, Random& random);
// Membership::decide() for one member, whatever else was decided.
Task<Result<Member>> decide_state(Membership& membership, NodeId id, MembershipState state, Duration timeout);

}  // namespace vnetfs::dht
