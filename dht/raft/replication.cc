// Raft: log replication.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "dht/raft/raft.h"

namespace vnetfs::dht::raft {

namespace {
// A replica that rejects this many appends in a row, and accepts none, has lost entries that it had acknowledged.
constexpr unsigned kDenialsMax = 4;
}  // namespace

void Raft::append_entry(Entry entry) {
  Index index = entry.index;
  bool changes_group = entry.kind == EntryKind::configuration;
  log_.append(std::move(entry));
  // A configuration is in force as soon as it is in the log, not when it is committed.
  if (changes_group) adopt_configuration(index, decode<Configuration>(log_.at(index).data).value());
}

void Raft::append_own(EntryKind kind, ByteVector data) {
  uncommitted_ += sizeof(Entry) + data.size();
  append_entry({.term = hard_.term, .index = log_.last_index() + 1, .kind = kind, .data = std::move(data)});
}

void Raft::truncate_from(Index index) {
  CHECK(index > commit_);
  log_.truncate_from(index);
  while (configurations_.size() > 1 && configurations_.back().first >= index) configurations_.pop_back();
  durable_ = std::min(durable_, index - 1);
  for (Pending& pending : pending_) pending.last = std::min(pending.last, index - 1);
  // Entries that take_ready() has returned must also be removed from the disk.
  if (index < unsaved_) {
    truncate_from_ = truncate_from_ == 0 ? index : std::min(truncate_from_, index);
    unsaved_ = index;
  }
}

Result<Index> Raft::propose(ByteVector command) {
  if (role_ != Role::leader) return Code::not_leader;
  if (transfer_target_) return Error(Code::busy, "a leadership transfer is in progress");
  if (uncommitted_ + sizeof(Entry) + command.size() > options_.uncommitted_bytes_max ||
      log_.bytes() > 4 * options_.uncommitted_bytes_max)
    return Error(Code::busy, "too much of the log is not committed yet");
  append_own(EntryKind::command, std::move(command));
  return log_.last_index();
}

// Everything proposed since the last call is sent in one append per follower.
void Raft::send_appends() {
  for (auto& [member, progress] : progress_)
    while (progress.next <= log_.last_index() && progress.ready(options_.window_of(member))) {
      Index before = progress.next;
      send_append(member, progress, false);
      if (progress.mode != Progress::Mode::pipeline || progress.next == before) break;
    }
}

void Raft::send_append(const Replica& to, Progress& progress, bool even_empty) {
  std::optional<Term> before = log_.term_at(progress.next - 1);
  if (!before) {
    progress.mode = Progress::Mode::snapshot;
    progress.in_flight.clear();
    snapshots_wanted_.push_back(to);
    return;
  }
  Message append = message_to(to, MessageKind::append);
  append.index = progress.next - 1;
  append.log_term = *before;
  // A member that lacks committed entries may be down or need a snapshot, and would refuse them again and again.
  const bool only_asks = progress.mode == Progress::Mode::probe && progress.next <= commit_;
  if (!only_asks) append.entries = log_.copy_from(progress.next, options_.append_bytes_for(to));
  append.commit = commit_;
  if (append.entries.empty() && !even_empty && !only_asks) return;
  Index last = append.index + append.entries.size();
  progress.commit_sent = std::min(commit_, last);
  progress.in_flight.push_back(last);
  if (progress.mode == Progress::Mode::pipeline) progress.next = last + 1;
  send_now_.push_back(std::move(append));
}

// For a member without appends in flight. It does not know the commit index; or its acknowledgement of a snapshot is
// missing; or it has not acknowledged an append in this term and its current boot epoch, so that its acknowledgements
// of heartbeats do not count for the lease.
bool Raft::needs_append(const Replica& member, const Progress& progress) const {
  if (progress.commit_sent < std::min(commit_, progress.match) || progress.match + 1 < progress.next) return true;
  return progress.boot_epoch == 0 || progress.boot_epoch != liveness_.boot_epoch(member.node);
}

// Called by tick(). Repeats appends that were not answered in time. Idle followers that are up to date receive nothing.
void Raft::retry_appends(Instant now) {
  for (auto& [member, progress] : progress_) {
    if (progress.mode == Progress::Mode::snapshot) continue;
    if (progress.in_flight.empty()) {
      progress.waiting_since.reset();
      if (needs_append(member, progress)) send_append(member, progress, true);
    } else if (!progress.waiting_since) {
      progress.waiting_since = now;
    } else if (now >= *progress.waiting_since + options_.election_timeout / 2) {
      progress.waiting_since = now;
      // A log with a damaged end looks like one that was not written completely. The lost entries no longer count as
      // acknowledged, and are sent again, so that the group can continue until the replica is replaced.
      if (progress.denials >= kDenialsMax && progress.match > *progress.denied) {
        progress.match = *progress.denied;
        lost_entries_.push_back(member);
      }
      // If the member has not replied in this term, its last index is unknown: continue from `next`, and learn it from
      // the rejection.
      const bool unheard = progress.mode == Progress::Mode::probe && progress.match == 0;
      progress.probe_from(unheard ? progress.next : progress.match + 1);
      send_append(member, progress, true);
    }
  }
}

void Raft::on_append(const Message& message, Instant now) {
  CHECK_MSG(role_ != Role::leader, "two leaders in one term");
  if (role_ != Role::follower || leader_ != message.from) become_follower(hard_.term, message.from, now);
  leader_contact_ = now;
  leader_boot_epoch_ = message.boot_epoch;
  last_leader_ = message.from;
  last_leader_term_ = hard_.term;
  last_leader_boot_epoch_ = message.boot_epoch;
  followed_[message.from.node] = Followed{hard_.term, message.boot_epoch};
  diverged_ = diverged_ || contradicts_committed(message);
  if (diverged_) return;

  Message reply = message_to(message.from, MessageKind::append_reply);
  if (!accept_entries(message)) {
    reply.refused = true;
    // Where the leader should continue: before the term that does not match.
    Index guess = std::min(message.index, log_.last_index());
    if (guess > log_.base_index() && guess == message.index) guess = log_.first_of_term(guess) - 1;
    reply.index = std::max(guess, commit_);
    send_now_.push_back(std::move(reply));
    return;
  }
  Index matched = message.index + message.entries.size();
  commit_ = std::max(commit_, std::min(message.commit, matched));
  reply.index = matched;
  send_when_durable_.push_back(std::move(reply));
}

// Terms never decrease along a log, so a committed entry is also contradicted by a later term at an earlier index.
bool Raft::contradicts_committed(const Message& message) const {
  const Term base_term = log_.term_at(log_.base_index()).value();
  auto differs = [this, base_term](Index index, Term term) {
    if (index > commit_) return false;
    const std::optional<Term> ours = log_.term_at(index);
    return ours ? *ours != term : term > base_term;
  };
  auto changed = [&differs](const Entry& entry) { return differs(entry.index, entry.term); };
  return differs(message.index, message.log_term) || std::ranges::any_of(message.entries, changed);
}

bool Raft::accept_entries(const Message& message) {
  // Entries before the log's base are committed, so they match.
  if (message.index >= log_.base_index() && log_.term_at(message.index) != message.log_term) return false;
  for (const Entry& entry : message.entries) {
    if (entry.index <= log_.base_index()) continue;
    if (std::optional<Term> ours = log_.term_at(entry.index)) {
      if (*ours == entry.term) continue;
      truncate_from(entry.index);
    }
    append_entry(entry);
  }
  return true;
}

void Raft::on_append_reply(const Message& message, Instant now) {
  if (role_ != Role::leader) return;
  auto member = progress_.find(message.from);
  if (member == progress_.end()) return;
  Progress& progress = member->second;
  progress.boot_epoch = message.boot_epoch;
  progress.waiting_since = now;
  if (message.refused) {
    if (progress.mode == Progress::Mode::snapshot || message.index >= progress.next) return;
    // Either the rejection is outdated, or the member has lost entries.
    if (message.index < progress.match) {
      progress.denied = message.index;
      ++progress.denials;
      return;
    }
    progress.probe_from(message.index + 1);
    return send_append(member->first, progress, true);
  }
  // Entries beyond this log cannot have been sent in this term.
  if (message.index > log_.last_index()) return;
  while (!progress.in_flight.empty() && progress.in_flight.front() <= message.index) progress.in_flight.pop_front();
  if (message.index > progress.match) progress.match = message.index;
  progress.denied.reset();
  progress.denials = 0;
  progress.next = std::max(progress.next, progress.match + 1);
  bool has_snapshot = progress.mode == Progress::Mode::snapshot && progress.match >= log_.base_index();
  if (progress.mode == Progress::Mode::probe || has_snapshot) {
    progress.mode = Progress::Mode::pipeline;
    progress.in_flight.clear();
  }
  advance_commit();
  if (transfer_target_ == message.from) continue_transfer();
}

void Raft::advance_commit() {
  auto match = [this](const Replica& replica) { return match_of(replica).value_or(0); };
  Index reached = configuration().reached<Index>(0, match);
  // Only entries of the current term are committed by counting replicas; earlier ones are committed along with them.
  if (reached <= commit_ || log_.term_at(reached) != hard_.term) return;
  for (Index index = commit_ + 1; index <= reached; ++index) uncommitted_ -= sizeof(Entry) + log_.at(index).data.size();
  commit_ = reached;
  continue_change();
}

void Raft::snapshot_sent(const Replica& to, Index index) {
  auto member = progress_.find(to);
  if (member == progress_.end() || member->second.mode != Progress::Mode::snapshot) return;
  member->second.probe_from(index + 1);
}

void Raft::snapshot_failed(const Replica& to) {
  auto member = progress_.find(to);
  if (member == progress_.end() || member->second.mode != Progress::Mode::snapshot) return;
  // The member may have caught up by itself. If not, it rejects the append and is offered a snapshot again.
  member->second.probe_from(std::max(member->second.match, log_.base_index()) + 1);
}

// Entries of one term are from one leader, so a log that ends with an earlier one of them agrees with that replica's.
void Raft::learn_commit(Index index, Term term) {
  if (role_ == Role::leader) return;
  for (Index at = std::min(index, log_.last_index()); at > commit_; --at)
    if (log_.term_at(at) == term) commit_ = at;
}

void Raft::restored_snapshot(Index index, Term snapshot_term, const Configuration& configuration, const Replica& leader,
                             Term term, Instant now) {
  if (term < hard_.term || index <= commit_) return;
  if (term > hard_.term || leader_ != leader) become_follower(term, leader, now);
  leader_contact_ = now;
  if (log_.has(index) && log_.term_at(index) == snapshot_term) {
    // The log contains the snapshot's last entry. Later entries may have been acknowledged and must stay.
    commit_ = applied_ = index;
    durable_ = std::max(durable_, index);
    compact_to(index);
  } else {
    log_ = Log(index, snapshot_term);
    configurations_.clear();
    configurations_.emplace_back(index, configuration);
    commit_ = applied_ = durable_ = index;
    truncate_from_ = 0;
    for (Pending& pending : pending_) pending.last = index;
  }
  unsaved_ = std::max(unsaved_, index + 1);
  if (unsaved_ > log_.last_index() + 1) unsaved_ = log_.last_index() + 1;
  Message reply = message_to(leader, MessageKind::append_reply);
  reply.index = index;
  // Only the acknowledgement of an append is binding, so the leader's lease must not rely on this reply.
  reply.boot_epoch = 0;
  send_when_durable_.push_back(std::move(reply));
}

}  // namespace vnetfs::dht::raft
