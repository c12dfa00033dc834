// The cluster's decisions, stored as linearizable records: the membership state of each node, the cluster settings and
// the cluster secret. Any node can make decisions. docs/formats/cluster-decisions.md describes the records.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/env.h"
#include "dht/members/member.h"
#include "dht/records.h"
#include "net/credentials.h"

namespace vnetfs::dht {

// The current decision about one member. `decision_version` counts the decisions about it.
struct MembershipDecision {
  std::uint64_t decision_version = 0;
  MembershipState state = MembershipState::joining;
  std::uint64_t capacity = 0;  // bytes
  NodeLocation location;
  bool maintenance = false;
  bool operator==(const MembershipDecision&) const = default;
  VORTEX_FIELDS(decision_version, state, capacity, location, maintenance, kExtensions)
};
MembershipDecision decision_of(const Member& member);
void set_decision(Member& member, const MembershipDecision& decision);

// What it does not name stays as it is. Maintenance ends with the membership.
struct StateChange {
  std::optional<MembershipState> state;
  std::optional<bool> maintenance;

  MembershipDecision applied_to(MembershipDecision decision) const;
};

// `invalid_argument`, naming the setting and its valid values. `as_of` as above.
Status check_settings(const net::ChangeSettingsRequest& request);
// Whether the cluster admits a node that is not encrypted.
Status check_unencrypted_allowed(const net::ClusterSettings& settings);

struct ClusterDecisions {
  std::vector<std::pair<NodeId, MembershipDecision>> members;
  std::optional<net::ClusterSettings> settings;
  std::vector<net::ClusterKey> keys;  // newest first
  Version keys_version = 0;
  // Others than the members may know the newest key: replace_secret() must be called.
  bool secret_is_due = false;
  // No decision was made since, as long as DecisionStore::latest() returns this version.
  Version as_of = 0;
};

class DecisionStore {
 public:
  // May add writes to the batch that admits a node.
  using OnAdmission = std::function<void(Batch&, const NodeId&, const NodeLocation&)>;
  // `records` must outlive this object.
  DecisionStore(Env& env, Records& records, OnAdmission on_admission = nullptr)
      : env_(env), records_(records), on_admission_(std::move(on_admission)) {}

  // The partition key of all decisions, which are therefore in one partition.
  static Id partition_key();
  // True for the record that contains the cluster secret, which clients must not read.
  static bool is_secret(const Key& key);

  // Records the first decisions, for the node that creates the cluster. No effect if they exist already.
  Task<Status> initialize(NodeId maker, MembershipDecision about, net::ClusterSettings settings,
                          std::vector<net::ClusterKey> keys, Duration timeout);

  // Admits a node that has proven a join token. No effect if it is a member already. `permission_denied`: the node was
  // evicted. A new node of a machine in maintenance is in maintenance, too.
  // `unsupported_version`: the cluster's level is not among the node's.
  Task<Result<MembershipDecision>> admit(NodeId id, NodeLocation location, std::uint64_t capacity, Duration timeout,
                                         net::LevelRange levels = net::kProgramLevels);
  // Changes all these members, which must be distinct, or none; returns the decisions in their order.
  // `not_found`: there is no such member. `precondition_failed`: the member was evicted, which is permanent. An
  // eviction also makes a new cluster secret due. `as_of` is for decisions that depend on others: if any decision was
  // made since that version, the call has no effect and returns `stale`.
  Task<Result<std::vector<MembershipDecision>>> change_states(std::vector<NodeId> ids, StateChange wanted,
                                                              Duration timeout,
                                                              std::optional<Version> as_of = std::nullopt);
  // Sets what the administrator configured on the node.
  Task<Result<MembershipDecision>> set_attributes(NodeId id, NodeLocation location, std::uint64_t capacity,
                                                  Duration timeout);
  // All other settings keep their values. `as_of` as above.
  Task<Result<net::ClusterSettings>> change_settings(net::ChangeSettingsRequest request, Duration timeout,
                                                     std::optional<Version> as_of = std::nullopt);
  // All members in `checked`, which must have settings, have promised the level. `stale` if anything was decided since.
  Task<Result<net::ClusterSettings>> raise_level(const ClusterDecisions& checked, net::FormatLevel level,
                                                 Duration timeout);
  // Makes a new cluster secret due, like an eviction.
  Task<Status> request_secret(Duration timeout);
  // Creates the next key if one is due and no node was evicted since `keys_version`. The caller must ensure that no
  // evicted node still receives copies of these records.
  Task<Status> replace_secret(Version keys_version, Duration timeout);

  // The version of the latest decision; 0 before the first.
  Task<Result<Version>> latest(Duration timeout);
  Task<Result<ClusterDecisions>> all(Duration timeout);

 private:
  template <class T>
  Task<Result<std::pair<Version, std::optional<T>>>> read(ByteVector name, Duration timeout);
  // Adds the request for a new cluster secret to a batch.
  Task<Status> add_secret_request(Batch& batch, Duration timeout);
  // Applies `change` to the decision about each member, again after each concurrent change. `change` returns false if
  // there is nothing to change.
  using Change = std::move_only_function<Result<bool>(std::optional<MembershipDecision>&)>;
  Task<Result<std::vector<MembershipDecision>>> decide(std::vector<NodeId> ids, Change change, Duration timeout,
                                                       std::optional<Version> as_of = std::nullopt,
                                                       std::optional<net::LevelRange> admitted = std::nullopt);

  Env& env_;
  Records& records_;
  OnAdmission on_admission_;
};

// What a node knows without the records, which may be older after the recovery of their partition.
struct KnownDecisions {
  std::vector<Member> members;  // including those that left or were evicted
  net::ClusterSettings settings;
  std::vector<net::ClusterKey> keys;  // newest first
};

// Writes those that are missing in the records, or newer. Otherwise later decisions would get numbers that the nodes
// have seen already, and be ignored. `busy` if a decision was made at the same time.
Task<Status> restore_decisions(Env& env, Records& records, KnownDecisions known, Duration timeout);

}  // namespace vnetfs::dht
