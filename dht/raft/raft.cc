#include "dht/raft/raft.h"

#include <utility>

#include "base/check.h"

namespace vnetfs::dht::raft {

namespace {
// Followers learn the commit index with the next append, or with an empty one after this time.
constexpr Duration kCommitNoticeAfter = milliseconds(20);

bool well_formed(const Message& message) {
  Index expected = message.index;
  Term term = message.log_term;
  for (const Entry& entry : message.entries) {
    if (entry.index != ++expected || entry.term < term || entry.term > message.term) return false;
    term = entry.term;
    if (entry.kind == EntryKind::configuration && !decode_configuration(entry.data).ok()) return false;
  }
  return true;
}

// The voter that should lead instead of an impaired leader. None unless the others can elect it by themselves.
std::optional<Replica> successor_if_impaired(const Raft& raft, const NodeLiveness& liveness, Instant now) {
  const Options& options = raft.options();
  if (!options.impaired(options.self.node)) return std::nullopt;
  auto works = [&](const Replica& voter) {
    return !options.impaired(voter.node) && raft.match_of(voter) > Index(0) &&
           now < liveness.heard(voter.node) + 2 * options.election_timeout;
  };
  if (!raft.configuration().majority(works)) return std::nullopt;
  std::optional<Replica> best;
  // Among equals, different groups choose different voters.
  const std::vector<Replica>& voters = raft.configuration().voters;
  for (std::size_t i = 0; i < voters.size(); ++i) {
    const Replica& voter = voters[(options.group + i) % voters.size()];
    if (works(voter) && (!best || raft.match_of(voter) > raft.match_of(*best))) best = voter;
  }
  return best;
}

}  // namespace

Raft::Raft(Options options, Restored restored, const NodeLiveness& liveness, Random& random, Instant now)
    : options_(std::move(options)),
      liveness_(liveness),
      random_(random),
      hard_(std::move(restored.hard_state)),
      log_(std::move(restored.log)),
      commit_(std::max(restored.commit, log_.base_index())),
      applied_(log_.base_index()),
      durable_(log_.last_index()),
      durable_term_(hard_.term),
      unsaved_(log_.last_index() + 1) {
  CHECK(options_.lease < options_.election_timeout);
  CHECK(commit_ <= log_.last_index());
  CHECK(log_.last_term() <= hard_.term);
  configurations_.emplace_back(log_.base_index(), std::move(restored.configuration));
  for (Index index = log_.base_index() + 1; index <= log_.last_index(); ++index) {
    const Entry& entry = log_.at(index);
    if (entry.kind == EntryKind::configuration) adopt_configuration(index, decode<Configuration>(entry.data).value());
  }
  restart_election_timer(now);
  // A new group with one voter has no leader to wait for, and no rival.
  const bool is_new = hard_.term == 0 && log_.last_index() == 0;
  if (is_new && configuration().majority([this](const Replica& voter) { return voter == options_.self; })) {
    election_wait_ = Duration(0);
    election_deadline_ = std::max(now, options_.votes_from);
  }
}

void Raft::tick(Instant now) {
  if (role_ == Role::leader) {
    check_quorum(now);
    if (role_ != Role::leader) return;
    retry_appends(now);
    if (const auto other = successor_if_impaired(*this, liveness_, now)) (void)transfer_to(*other, now).ok();
    if (transfer_target_ && now >= transfer_deadline_) give_up_transfer(now);
    return;
  }
  if (leader_ && liveness_.boot_epoch(leader_->node) > leader_boot_epoch_) {
    leader_.reset();
    if (role_ == Role::follower) campaign_soon(now);
  }
  // Only an append tells whether the last entries are committed.
  if (leader_ && commit_ == log_.last_index()) leader_confirmed_ = options_.leader_confirmed(leader_->node);
  if (leader_ && now >= leader_check_at()) ask_leader(*leader_, now);
  if (now < std::max(election_deadline_, last_contact() + election_wait_)) return;
  if (last_leader_ && now < liveness_.promised_until(last_leader_->node)) ask_leader(*last_leader_, now);
  if (!may_campaign()) {
    leader_.reset();
    restart_election_timer(now);
    return;
  }
  campaign(true, false, now);
}

Instant Raft::next_tick(Instant now) const {
  if (role_ == Role::leader) {
    Instant next = now + options_.election_timeout / 4;
    for (const auto& [member, progress] : progress_) {
      if (progress.mode == Progress::Mode::snapshot) continue;
      if (progress.in_flight.empty() && needs_append(member, progress)) next = std::min(next, now + kCommitNoticeAfter);
      if (progress.waiting_since && !progress.in_flight.empty())
        next = std::min(next, *progress.waiting_since + options_.election_timeout / 2);
    }
    return transfer_target_ ? std::min(next, transfer_deadline_) : next;
  }
  Instant next = std::max(election_deadline_, last_contact() + election_wait_);
  return leader_ ? std::min(next, leader_check_at()) : next;
}

bool Raft::settled() const {
  if (!leader_ || commit_ < log_.last_index() || transfer_target_) return false;
  return std::ranges::all_of(progress_, [this](const auto& member) {
    return member.second.in_flight.empty() && !needs_append(member.first, member.second);
  });
}

// Aligned for all groups of a node, so that their requests and the replies share a few messages.
Instant Raft::leader_check_at() const {
  Instant due = std::max({leader_contact_ + options_.leader_check, leader_confirmed_ + options_.leader_check / 2,
                          leader_asked_ + options_.election_timeout});
  return rounded_up(due, options_.leader_check / 4);
}

void Raft::step(const Message& message, Instant now) {
  if (message.group_epoch != options_.group_epoch || message.to != options_.self || !well_formed(message)) return;
  note_newer_term(message);
  if (message.kind == MessageKind::pre_vote || message.kind == MessageKind::vote) return on_vote_request(message, now);

  // A refused pre-vote carries the sender's term. A granted one carries the requested term, which has not begun yet.
  bool grants_pre_vote = message.kind == MessageKind::pre_vote_reply && !message.refused;
  if (message.term > hard_.term && !grants_pre_vote) become_follower(message.term, std::nullopt, now);
  if (message.term < hard_.term) {
    if (message.kind == MessageKind::still_leading) return on_still_leading(message);
    if (message.kind == MessageKind::stepped_down) return on_stepped_down(message, now);
    if (message.kind != MessageKind::append) return;
    // This informs an old leader about the newer term.
    Message reply = message_to(message.from, MessageKind::append_reply);
    reply.refused = true;
    send_now_.push_back(std::move(reply));
    return;
  }
  switch (message.kind) {
    case MessageKind::append:
      return on_append(message, now);
    case MessageKind::append_reply:
      return on_append_reply(message, now);
    case MessageKind::pre_vote_reply:
    case MessageKind::vote_reply:
      return on_vote_reply(message, now);
    case MessageKind::timeout_now:
      if (leader_ == message.from && may_campaign()) campaign(false, true, now);
      return;
    case MessageKind::stepped_down:
      return on_stepped_down(message, now);
    case MessageKind::still_leading:
      return on_still_leading(message);
    case MessageKind::pre_vote:
    case MessageKind::vote:
      break;
  }
  CHECK(false);
}

void Raft::seen_term(Term term, Instant now) {
  if (term > hard_.term) become_follower(term, std::nullopt, now);
}

Message Raft::message_to(const Replica& to, MessageKind kind) const {
  return Message{.group = options_.group,
                 .group_epoch = options_.group_epoch,
                 .from = options_.self,
                 .to = to,
                 .boot_epoch = options_.boot_epoch,
                 .kind = kind,
                 .term = hard_.term};
}

bool Raft::has_ready() const {
  if (hard_changed_ || truncate_from_ != 0 || unsaved_ <= log_.last_index() || !send_now_.empty() ||
      !send_when_durable_.empty() || !snapshots_wanted_.empty() || !lost_entries_.empty())
    return true;
  if (role_ != Role::leader || durable_term_ < hard_.term) return false;
  return std::any_of(progress_.begin(), progress_.end(), [this](const auto& member) {
    return member.second.next <= log_.last_index() && member.second.ready(options_.window_of(member.first));
  });
}

Ready Raft::take_ready() {
  if (role_ == Role::leader && durable_term_ == hard_.term) send_appends();
  Ready ready;
  if (std::exchange(hard_changed_, false)) ready.hard_state = hard_;
  ready.truncate_from = std::exchange(truncate_from_, 0);
  if (unsaved_ <= log_.last_index()) {
    ready.first = unsaved_;
    ready.last = log_.last_index();
  }
  unsaved_ = log_.last_index() + 1;
  ready.send_now = std::exchange(send_now_, {});
  ready.send_when_durable = std::exchange(send_when_durable_, {});
  ready.snapshots_wanted = std::exchange(snapshots_wanted_, {});
  ready.lost_entries = std::exchange(lost_entries_, {});
  // Without writes of its own, this Ready depends on the previous writes.
  if (ready.must_be_durable()) pending_.push_back(Pending{next_ticket_++, log_.last_index(), hard_.term});
  ready.ticket = next_ticket_ - 1;
  return ready;
}

void Raft::durable(std::uint64_t ticket) {
  while (!pending_.empty() && pending_.front().ticket <= ticket) {
    durable_ = std::max(durable_, pending_.front().last);
    durable_term_ = std::max(durable_term_, pending_.front().term);
    pending_.pop_front();
  }
  if (role_ == Role::leader) advance_commit();
}

void Raft::applied(Index index) {
  CHECK(index >= applied_ && index <= commit_);
  applied_ = index;
}

void Raft::compact_to(Index index) {
  CHECK(index <= applied_ && index <= durable_);
  if (index <= log_.base_index()) return;
  log_.compact_to(index);
  while (configurations_.size() > 1 && configurations_[1].first <= index) configurations_.pop_front();
}

std::optional<Index> Raft::match_of(const Replica& replica) const {
  if (replica == options_.self) return durable_;
  auto member = progress_.find(replica);
  if (member == progress_.end()) return std::nullopt;
  return member->second.match;
}

}  // namespace vnetfs::dht::raft
