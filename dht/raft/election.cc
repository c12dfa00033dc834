// Raft: elections.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "dht/raft/raft.h"

namespace vnetfs::dht::raft {

namespace {
// After a leader has stepped down, elections start within this fraction of the spread: late enough for the first
// candidate to win before the next one starts.
constexpr int kSoonShare = 4;
// After this many election rounds without a result, the next ones wait for the full timeout.
constexpr unsigned kQuickRounds = 2;

Duration random_share(Random& random, Duration of) {
  return Duration(random.below(static_cast<std::uint64_t>(of.count()) + 1));
}
}  // namespace

void Raft::restart_election_timer(Instant now) {
  election_wait_ = options_.election_timeout + random_share(random_, options_.election_spread);
  election_deadline_ = now + election_wait_;
}

// There is no leader any more, and all replicas learn this at the same time: each waits for a random time.
void Raft::campaign_soon(Instant now) {
  restart_election_timer(now);
  election_deadline_ = now + random_share(random_, options_.election_spread / kSoonShare);
}

void Raft::suspect_leader(const NodeId& node) {
  if (role_ != Role::follower || !leader_ || leader_->node != node) return;
  Duration sooner = options_.election_timeout + random_share(random_, options_.election_spread / kSoonShare);
  election_wait_ = std::min(election_wait_, sooner);
}

// Appends count as well as heartbeats, which a new leader's node may not have sent yet.
Instant Raft::last_contact() const {
  if (!leader_) return Instant();
  return std::max(leader_contact_, liveness_.heard(leader_->node));
}

void Raft::become_follower(Term term, std::optional<Replica> leader, Instant now) {
  if (term > hard_.term) {
    hard_.term = term;
    hard_.vote.reset();
    hard_changed_ = true;
  }
  bool led = role_ == Role::leader;
  role_ = Role::follower;
  if (leader) rounds_ = 0;
  // Followers need not wait until their promises to this leader expire.
  if (led)
    for (const auto& [member, progress] : progress_) send_stepped_down(member);
  leader_ = leader;
  votes_.clear();
  progress_.clear();
  term_start_ = 0;
  transfer_target_.reset();
  transfer_begun_ = false;
  timeout_now_sent_ = false;
  if (led || leader) restart_election_timer(now);
}

void Raft::become_leader(Instant now) {
  role_ = Role::leader;
  leader_ = options_.self;
  leader_since_ = now;
  rounds_ = 0;
  last_leader_.reset();
  progress_.clear();
  for (const Replica& member : configuration().members())
    if (member != options_.self) progress_[member].next = log_.last_index() + 1;
  uncommitted_ = 0;
  for (Index index = commit_ + 1; index <= log_.last_index(); ++index)
    uncommitted_ += sizeof(Entry) + log_.at(index).data.size();
  term_start_ = log_.last_index() + 1;
  append_own(EntryKind::noop, {});
}

void Raft::campaign(bool pre, bool leadership_transfer, Instant now) {
  restart_election_timer(now);
  if (pre || rounds_ == 0) ++rounds_;
  if (rounds_ <= kQuickRounds) {
    // Retry soon, in case votes are split or a replica is not ready yet.
    Duration least = options_.election_timeout / (8 >> rounds_);
    election_deadline_ = now + least + random_share(random_, least);
  }
  if (!pre && !may_vote(options_.self, leadership_transfer, now)) return;
  leader_.reset();
  votes_.clear();
  votes_[options_.self] = true;
  role_ = pre ? Role::pre_candidate : Role::candidate;
  if (!pre) {
    ++hard_.term;
    hard_.vote = options_.self;
    hard_changed_ = true;
  }
  for (const Replica& member : configuration().members()) {
    if (member == options_.self || !configuration().is_voter(member)) continue;
    Message request = message_to(member, pre ? MessageKind::pre_vote : MessageKind::vote);
    request.index = log_.last_index();
    request.log_term = log_.last_term();
    request.leadership_transfer = leadership_transfer;
    if (pre) request.term = hard_.term + 1;
    // This replica's vote must be durable before others add theirs.
    (pre ? send_now_ : send_when_durable_).push_back(std::move(request));
  }
  count_votes(now);
}

void Raft::count_votes(Instant now) {
  auto granted = [this](const Replica& replica) { return votes_.contains(replica) && votes_.at(replica); };
  auto refused = [this](const Replica& replica) { return votes_.contains(replica) && !votes_.at(replica); };
  if (configuration().majority(granted)) {
    if (role_ == Role::pre_candidate) return campaign(false, false, now);
    return become_leader(now);
  }
  if (configuration().majority(refused)) become_follower(hard_.term, std::nullopt, now);
}

// A promise to a leader's node is binding in all groups that the node leads, even if this replica no longer knows its
// leader. `leadership_transfer`: the leader itself requested this election and no longer relies on its lease.
bool Raft::may_vote(const Replica& candidate, bool leadership_transfer, Instant now) const {
  if (now < options_.votes_from) return false;
  if (leadership_transfer || !last_leader_ || last_leader_->node == candidate.node) return true;
  // After a restart a node no longer leads the groups that it led before.
  if (liveness_.boot_epoch(last_leader_->node) > last_leader_boot_epoch_) return true;
  return now >= liveness_.promised_until(last_leader_->node);
}

bool Raft::log_is_as_good(const Message& message) const {
  if (message.log_term != log_.last_term()) return message.log_term > log_.last_term();
  return message.index >= log_.last_index();
}

void Raft::on_vote_request(const Message& message, Instant now) {
  bool pre = message.kind == MessageKind::pre_vote;
  auto answer = [&](bool refuse) {
    Message reply = message_to(message.from, pre ? MessageKind::pre_vote_reply : MessageKind::vote_reply);
    reply.refused = refuse;
    // A granted pre-vote carries the requested term.
    if (pre && !refuse) reply.term = message.term;
    (pre || refuse ? send_now_ : send_when_durable_).push_back(std::move(reply));
  };
  if (message.term < hard_.term) return answer(true);
  // Votes are refused while the leader is alive, so that an isolated or removed replica cannot disturb the group.
  const bool hears_leader = role_ == Role::leader || (leader_ && now < last_contact() + options_.election_timeout);
  bool undisturbed = !message.leadership_transfer && hears_leader && leader_ != message.from;
  if (undisturbed || !may_vote(message.from, message.leadership_transfer, now)) return answer(true);
  // An impaired node gets its turn when this replica has tried in vain: it may have the only log that can win.
  const bool passed_over = options_.impaired(message.from.node) && may_campaign() && rounds_ <= kQuickRounds;
  if (pre && passed_over) return answer(true);
  if (pre) return answer(!(message.term > hard_.term && log_is_as_good(message)));

  if (message.term > hard_.term) become_follower(message.term, std::nullopt, now);
  bool grant = (!hard_.vote || hard_.vote == message.from) && log_is_as_good(message) && role_ == Role::follower;
  if (grant && !hard_.vote) {
    hard_.vote = message.from;
    hard_changed_ = true;
  }
  if (grant) restart_election_timer(now);
  answer(!grant);
}

void Raft::on_vote_reply(const Message& message, Instant now) {
  bool pre = message.kind == MessageKind::pre_vote_reply;
  if (role_ != (pre ? Role::pre_candidate : Role::candidate)) return;
  // A reply to an earlier round of pre-votes.
  if (pre && !message.refused && message.term != hard_.term + 1) return;
  votes_[message.from] = !message.refused;
  count_votes(now);
}

void Raft::ask_leader(const Replica& leader, Instant now) {
  if (now < leader_asked_ + options_.election_timeout) return;
  leader_asked_ = now;
  send_now_.push_back(message_to(leader, MessageKind::still_leading));
}

void Raft::on_still_leading(const Message& message) {
  if (role_ != Role::leader) return send_stepped_down(message.from);
  auto member = progress_.find(message.from);
  if (member != progress_.end() && member->second.mode != Progress::Mode::snapshot)
    send_append(member->first, member->second, true);
}

// Never sent by a candidate: it may still win this term, and the message may arrive after that.
void Raft::send_stepped_down(const Replica& to) {
  if (role_ == Role::leader || role_ == Role::candidate) return;
  send_now_.push_back(message_to(to, MessageKind::stepped_down));
}

void Raft::on_newer_term(const NodeId& node, Term term, Instant now) {
  seen_term(term, now);
  for (const Replica& member : configuration().members())
    if (member.node == node && member != options_.self) send_stepped_down(member);
}

// A replica leads only once in a term, so all promises between it and this replica up to this term are void.
void Raft::on_stepped_down(const Message& message, Instant now) {
  bool of_current_boot = message.boot_epoch >= last_leader_boot_epoch_;
  if (last_leader_ == message.from && of_current_boot && last_leader_term_ <= message.term) last_leader_.reset();
  if (leader_ != message.from || message.boot_epoch < leader_boot_epoch_ || message.term < hard_.term) return;
  leader_.reset();
  if (role_ == Role::follower) campaign_soon(now);
}

std::optional<Term> Raft::newer_term_for(const NodeId& node) const {
  auto followed = followed_.find(node);
  if (followed == followed_.end() || followed->second.term >= hard_.term) return std::nullopt;
  if (liveness_.boot_epoch(node) > followed->second.boot_epoch) return std::nullopt;
  return hard_.term;
}

void Raft::note_newer_term(const Message& message) {
  auto followed = followed_.find(message.from.node);
  if (followed == followed_.end()) return;
  // A granted pre-vote carries the requested term, not the sender's.
  bool own_term = message.kind != MessageKind::pre_vote_reply || message.refused;
  bool moved = own_term && message.term > followed->second.term;
  bool left = message.kind == MessageKind::stepped_down && message.term == followed->second.term;
  if (moved || left || message.boot_epoch > followed->second.boot_epoch) followed_.erase(followed);
}

// A leader without replies from a majority for an election timeout is probably isolated, so it steps down.
void Raft::check_quorum(Instant now) {
  if (now < leader_since_ + options_.election_timeout) return;
  if (majority_acknowledged(now) + options_.election_timeout < now) step_down(now);
}

void Raft::step_down(Instant now) {
  if (role_ == Role::leader || role_ == Role::candidate) become_follower(hard_.term, std::nullopt, now);
}

}  // namespace vnetfs::dht::raft
