// Makes decisions and propagates them to all members.
#include <algorithm>

#include "base/log.h"
#include "dht/cluster/membership.h"
#include "net/channel.h"

namespace vnetfs::dht {

namespace {
constexpr Duration kDescribeWithin = seconds(5);
constexpr Duration kFollowWithin = seconds(5);
// Addresses in a join token, besides that of the node that creates it.
constexpr std::size_t kTokenAddresses = 4;
// This many members, or all if there are fewer, must report that this node was evicted.
constexpr std::size_t kRefusals = 2;

Error not_begun() { return Error(Code::busy, "this node is not ready yet"); }
// The callback can be removed at any time.
DecisionDuty duty_of(const std::function<DecisionDuty()>& duty) { return duty ? duty() : DecisionDuty::none; }
}  // namespace

Task<Status> Membership::initialize(Duration timeout) {
  if (!started_ || !decisions_) co_return not_begun();
  MembershipDecision about = decision_of(state_.self);
  co_return co_await decisions_->initialize(id(), std::move(about), state_.settings, state_.keys, timeout);
}

net::JoinToken draft_token(Membership& membership, Random& random) {
  net::JoinToken token;
  token.addresses.push_back(membership.address());
  // The token must also work while this node is down.
  for (const Member& other : sample_alive(membership.directory(), membership.id(), kTokenAddresses, random))
    token.addresses.push_back(other.address);
  token.cluster = membership.cluster();
  token.secret = net::Secret::random(random);
  return token;
}

Task<Result<net::JoinToken>> Membership::create_token(TokenLimits limits, Duration timeout) {
  if (!started_ || !credential_store_) co_return not_begun();
  net::JoinToken token = draft_token(*this, env_.random());
  CO_RETURN_IF_ERROR(co_await credential_store_->add_token(token.secret, limits, timeout));
  co_return token;
}

Task<Result<Member>> decide_state(Membership& membership, NodeId id, MembershipState state, Duration timeout) {
  auto deciding = membership.decide({id}, {.state = state}, timeout, std::nullopt);
  CO_ASSIGN_OR_RETURN(std::vector<Member> members, co_await std::move(deciding));
  co_return members.front();
}

Task<Result<std::vector<Member>>> Membership::decide(std::vector<NodeId> ids, StateChange change, Duration timeout,
                                                     std::optional<Version> as_of, DecisionStore* store) {
  if (!started_ || !decisions_) co_return not_begun();
  if (store == nullptr) store = decisions_;
  CO_ASSIGN_OR_RETURN(auto decided, co_await store->change_states(ids, change, timeout, as_of));
  std::vector<Member> members;
  for (std::size_t i = 0; i < ids.size(); ++i) {
    apply_decision(ids[i], decided[i]);
    // A member that joined a moment ago may not be known here yet.
    members.push_back(directory_.find(ids[i]).value_or(Member{.id = ids[i]}));
    set_decision(members.back(), decided[i]);
  }
  if (change.state && !is_member(*change.state)) CO_RETURN_IF_ERROR(co_await remember_contacts());
  co_return members;
}

Task<Result<net::ClusterSettings>> Membership::change_settings(net::ChangeSettingsRequest request, Duration timeout,
                                                               std::optional<Version> as_of, DecisionStore* store) {
  if (!started_ || !decisions_) co_return not_begun();
  if (store == nullptr) store = decisions_;
  auto changing = store->change_settings(request, timeout, as_of);
  CO_ASSIGN_OR_RETURN(net::ClusterSettings settings, co_await std::move(changing));
  CO_RETURN_IF_ERROR(co_await adopt(settings, state_.keys));
  co_return settings;
}

// Returns false if the member is unknown here, since its address is missing. Decisions that exclude a node are applied
// in any case.
bool Membership::apply_decision(const NodeId& id, const MembershipDecision& decision) {
  auto member = directory_.find(id);
  if (!member && is_member(decision.state)) return false;
  if (!member) member = Member{.id = id};
  if (decision.decision_version <= member->decision_version) return true;
  set_decision(*member, decision);
  auto merged = directory_.merge(*member);
  if (!merged.ok()) env_.log().error("members", "cannot apply a membership decision", Field("error", merged.error()));
  return true;
}

Task<void> Membership::publish_attributes() {
  auto describing = decisions_->set_attributes(id(), options_.location, options_.capacity, kDescribeWithin);
  auto decision = co_await std::move(describing);
  if (decision.ok()) {
    apply_decision(id(), *decision);
    attributes_changed_ = false;
  } else if (!decision.is(Code::cancelled)) {
    env_.log().info("members", "cannot publish the location and capacity of this node yet",
                    Field("error", decision.error()));
  }
}

// While this node was away, a new node joined at its address, and this one was recorded as having left.
Task<void> Membership::rejoin() {
  // If the old disk was put back, its replacement leaves in turn.
  const std::vector<Member> members = directory_.all();
  for (const Member& other : members) {
    if (other.id == id() || other.address != address() || !is_member(other.state)) continue;
    if (other.health != Health::dead) co_return;
    const auto retired = co_await decide_state(*this, other.id, MembershipState::left, kDescribeWithin);
    if (!retired.ok()) co_return;
  }
  auto admitting = decisions_->admit(id(), options_.location, options_.capacity, kDescribeWithin, options_.levels);
  auto decision = co_await std::move(admitting);
  if (decision.ok()) {
    env_.log().info("members", "this node rejoined the cluster");
    apply_decision(id(), *decision);
  } else if (!decision.is(Code::cancelled)) {
    env_.log().info("members", "cannot rejoin the cluster yet", Field("error", decision.error()));
  }
}

// The leader of the decisions' partition propagates them to all members.
Task<void> Membership::distribute_decisions() {
  if (!decisions_ || duty_of(duty_) == DecisionDuty::none) {
    applied_version_ = 0;
    unapplied_.clear();
    co_return;
  }
  Status followed = co_await apply_new_decisions();
  if (followed.ok() && due_keys_ != 0 && duty_of(duty_) == DecisionDuty::distribute_and_rekey) {
    followed = co_await decisions_->replace_secret(due_keys_, kFollowWithin);
    if (followed.ok()) followed = co_await apply_new_decisions();
  }
  if (!followed.ok() && !followed.is(Code::cancelled))
    env_.log().info("members", "cannot read the membership decisions", Field("error", followed.error()));
}

Task<Status> Membership::apply_new_decisions() {
  CO_ASSIGN_OR_RETURN(Version latest, co_await decisions_->latest(kFollowWithin));
  // Members that were unknown may be known by now.
  std::erase_if(unapplied_, [this](const auto& it) { return apply_decision(it.first, it.second); });
  if (latest == applied_version_) co_return Status();
  CO_ASSIGN_OR_RETURN(ClusterDecisions decisions, co_await decisions_->all(kFollowWithin));
  unapplied_.clear();
  for (const auto& [member, decision] : decisions.members)
    if (!apply_decision(member, decision)) unapplied_.emplace(member, decision);
  CO_RETURN_IF_ERROR(co_await adopt(decisions.settings.value_or(state_.settings), decisions.keys));
  due_keys_ = decisions.secret_is_due ? decisions.keys_version : 0;
  applied_version_ = latest;
  co_return Status();
}

// A member reports that this node was evicted. A single member may be mistaken.
void Membership::refused_by(const NodeId& id) {
  if (!started_ || !is_member(directory_.membership_state(id)) || id == this->id()) return;
  refusals_.insert(id);
  std::size_t others = directory_.member_count() - 1;
  if (refusals_.size() < std::min(kRefusals, others) || !is_member(state_.self.state)) return;
  state_.self.state = MembershipState::evicted;
  tasks_.spawn(stop_as_evicted());
}

Task<void> Membership::stop_as_evicted() {
  Status saved = co_await save_state();
  if (!saved.is(Code::cancelled)) env_.fail_stop("this node was evicted from the cluster");
}

}  // namespace vnetfs::dht
