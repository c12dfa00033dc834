// Raft: membership changes, leadership transfers and leases.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "dht/raft/raft.h"

namespace vnetfs::dht::raft {

void Raft::adopt_configuration(Index index, Configuration configuration) {
  configurations_.emplace_back(index, std::move(configuration));
  if (role_ != Role::leader) return;
  const Configuration& now = this->configuration();
  std::erase_if(progress_, [&now](const auto& member) { return !now.contains(member.first); });
  for (const Replica& member : now.members())
    if (member != options_.self && !progress_.contains(member)) progress_[member].next = index;
}

// A replica that its latest configuration excludes may still start elections until it knows that this configuration is
// committed: it may have the only log that can win.
bool Raft::may_campaign() const {
  for (auto entry = configurations_.rbegin(); entry != configurations_.rend(); ++entry) {
    if (entry->second.is_voter(options_.self)) return true;
    if (entry->first <= commit_) return false;
  }
  return false;
}

const Configuration& Raft::configuration_at(Index index) const {
  auto latest = std::find_if(configurations_.rbegin(), configurations_.rend(),
                             [index](const auto& entry) { return entry.first <= index; });
  return latest == configurations_.rend() ? configurations_.front().second : latest->second;
}

Result<Index> Raft::propose_configuration(const Configuration& target) {
  if (role_ != Role::leader) return Code::not_leader;
  if (transfer_target_) return Error(Code::busy, "a leadership transfer is in progress");
  // Until an entry of its own term is committed, a leader may not know a change that a predecessor began.
  if (!decides()) return Error(Code::busy, "the leader has not committed an entry in this term yet");
  if (configuration().joint() || configurations_.back().first > commit_)
    return Error(Code::busy, "another membership change is in progress");
  if (target.joint()) return Error(Code::invalid_argument, "the target must not be a joint configuration");
  RETURN_IF_ERROR(target.validate());
  Configuration next = target;
  // Learners can change in one step, voters only through a joint configuration.
  if (target.voters != configuration().voters) next = configuration().towards(target);
  RETURN_IF_ERROR(next.validate());
  append_own(EntryKind::configuration, encode(next));
  return log_.last_index();
}

void Raft::continue_change() {
  if (configurations_.back().first > commit_) return;
  if (configuration().joint()) return append_own(EntryKind::configuration, encode(configuration().without_outgoing()));
  if (configuration().is_voter(options_.self)) return;
  // This replica was removed, and the change is committed: the others continue without it.
  name_successor();
  step_down(leader_since_);
}

// The voter with the longest log starts an election at once, instead of waiting for its timeout.
void Raft::name_successor() {
  const Replica* best = nullptr;
  for (const Replica& voter : configuration().voters)
    if (!best || match_of(voter) > match_of(*best)) best = &voter;
  if (best) send_now_.push_back(message_to(*best, MessageKind::timeout_now));
}

Status Raft::transfer_to(const Replica& target, Instant now) {
  if (role_ != Role::leader) return Code::not_leader;
  if (transfer_target_) return Error(Code::busy, "a leadership transfer is in progress");
  if (target == options_.self) return Error(Code::invalid_argument, "the node is already the leader");
  const std::vector<Replica>& voters = configuration().voters;
  if (!std::binary_search(voters.begin(), voters.end(), target))
    return Error(Code::invalid_argument, "the node is not a voter");
  transfer_target_ = target;
  transfer_begun_ = true;
  timeout_now_sent_ = false;
  transfer_deadline_ = now + options_.election_timeout;
  continue_transfer();
  return Status();
}

void Raft::continue_transfer() {
  auto member = progress_.find(*transfer_target_);
  if (member == progress_.end()) return;  // it was removed; the transfer ends at the deadline
  if (member->second.match < log_.last_index() || std::exchange(timeout_now_sent_, true)) return;
  send_now_.push_back(message_to(*transfer_target_, MessageKind::timeout_now));
}

// This term has no lease any more, and the target may still be elected. A new term resolves both.
void Raft::give_up_transfer(Instant now) {
  step_down(now);
  if (!options_.impaired(options_.self.node)) campaign(false, true, now);
}

// The latest time at which a majority had received a heartbeat and was not in a newer term. An acknowledgement counts
// for this group only if the voter has acknowledged an append of this term in its current boot epoch.
Instant Raft::majority_acknowledged(Instant now, const NodeId* without) const {
  auto acknowledged = [this, now, without](const Replica& replica) -> Instant {
    if (without && replica.node == *without) return Instant();
    if (replica == options_.self) return now;
    auto member = progress_.find(replica);
    if (member == progress_.end() || member->second.boot_epoch == 0) return Instant();
    if (member->second.boot_epoch != liveness_.boot_epoch(replica.node)) return Instant();
    return liveness_.acknowledged(replica.node);
  };
  return configuration().reached<Instant>(Instant(), acknowledged);
}

bool Raft::has_lease(Instant now) const {
  if (!decides() || transfer_begun_) return false;
  auto trusted = Duration(static_cast<Duration::rep>(static_cast<double>(options_.lease.count()) / kClockRateRatio));
  return now < majority_acknowledged(now) + trusted;
}

bool Raft::leads_without(const NodeId& node, Instant since, Instant now) const {
  return decides() && majority_acknowledged(now, &node) >= since;
}

bool Raft::may_read(Instant since, Instant now) const {
  if (has_lease(now)) return true;
  return decides() && majority_acknowledged(now) >= since;
}

}  // namespace vnetfs::dht::raft
