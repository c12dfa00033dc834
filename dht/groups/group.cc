#include "dht/groups/group.h"

#include <utility>

#include "base/log.h"
#include "net/channel.h"

namespace vnetfs::dht::groups {

namespace {

// The size of the log at which a checkpoint is due, however large the state is. At twice this size no more commands are
// accepted.
constexpr std::size_t kLogBytesBeforeCheckpoint = 2 * kUncommittedBytes;
// In quiet periods, a checkpoint is due when the log since the last one has at least this size and this fraction of the
// state's size, because a new checkpoint may release old values. Smaller logs wait for a round of LogSpace.
constexpr std::size_t kLogBytesWhenQuiet = 256 * kKiB, kLogBytesWhenShort = 4 * kKiB;
constexpr std::size_t kStateShareWhenQuiet = 4;
// The same in quiet periods on a nearly full disk: deletions add little to the log, and a checkpoint may free much
// more.
constexpr std::size_t kLogBytesWhenQuietAndShort = 256;
constexpr std::size_t kStateShareWhenShort = 64;
constexpr std::size_t kAppliedTermsMax = 16;
// A fenced replica has no timeouts.
constexpr Duration kFencedPeriod = std::chrono::hours(1);

Instant leader_confirmed(const GroupContext& shared, const NodeId& node) {
  const auto found = shared.leaders_confirmed.find(node);
  return found == shared.leaders_confirmed.end() ? Instant() : found->second;
}

raft::Options raft_options(const GroupContext& shared, GroupId id, const Base& base, Instant votes_from) {
  return raft::Options{.group = id,
                       .group_epoch = base.group_epoch,
                       .self = base.self,
                       .boot_epoch = shared.options.boot_epoch,
                       .election_timeout = shared.options.election_timeout,
                       .election_spread = shared.options.election_timeout / 2,
                       .lease = shared.options.lease,
                       .leader_confirmed = [&shared](const NodeId& node) { return leader_confirmed(shared, node); },
                       .votes_from = votes_from,
                       .append_bytes_max = kAppendBytes,
                       .in_flight_max = kAppendsInFlight,
                       .backlogged = [&shared](const NodeId& node) { return shared.backlogged(node); },
                       .impaired = shared.options.impaired,
                       .uncommitted_bytes_max = kUncommittedBytes};
}

raft::Restored restored(ReplicaImage& image) {
  raft::Log log(image.base->index, image.base->term);
  for (raft::Entry& entry : image.entries) log.append(std::move(entry));
  return {image.hard_state, std::move(log), image.base->configuration, image.base->index};
}

}  // namespace

Group::Group(GroupContext& shared, GroupId id, ReplicaImage image, std::shared_ptr<Instance> instance,
             Instant votes_from)
    : context_(shared),
      id_(id),
      base_(*image.base),
      instance_(std::move(instance)),
      raft_(raft_options(shared, id, *image.base, votes_from), restored(image), shared.liveness, shared.env.random(),
            shared.env.now()),
      disk_(shared, raft_),
      writes_(shared, *this, disk_, std::move(image.positions), raft_.log().bytes()),
      callers_(shared, raft_) {}

GroupView Group::view(WithMembers members) const {
  GroupView view{
      .group = id_, .group_epoch = base_.group_epoch, .self = base_.self, .damaged = fenced_, .stopped = stopped_};
  view.last_led = last_led_;
  if (fenced_) return view;
  view.role = raft_.role();
  view.term = raft_.term();
  if (auto leader = raft_.leader()) view.leader = leader->node;
  if (members == WithMembers::yes) {
    view.configuration = raft_.configuration();
    view.decided = raft_.configuration_at(raft_.commit());
  }
  view.commit = raft_.commit();
  view.applied = raft_.applied_index();
  view.log_bytes = raft_.log().bytes();
  view.state_bytes = instance_->machine->memory_bytes();
  return view;
}

Index Group::lag() const {
  Index least = raft_.log().last_index();
  if (raft_.is_leader())
    for (const raft::Replica& member : raft_.configuration().members())
      least = std::min(least, raft_.match_of(member).value_or(0));
  return raft_.log().last_index() - least;
}

void Group::work(Instant now) {
  writes_.finish();
  if (now >= due_ && !fenced_) raft_.tick(now);
  take_output();
  if (raft_.commit() > raft_.applied_index() || raft_.commit() == raft_.log().last_index()) disk_.progressed(now);
  apply(now);
  trim_log();
  // Newly committed entries may continue a membership change.
  take_output();
  writes_.submit(now);
  transfer_if_full(now);
  callers_.check(now);
  note_leadership(now);
  if (context_.listener) report_changes(*context_.listener);
  if (!checkpointing && wants_checkpoint()) context_.want_checkpoint(*this);
  note_unrest(now);
  schedule_next(now);
}

void Group::fence() {
  fenced_ = true;
  context_.idle_tracker.note_change(context_.env.now());
  raft_.step_down(context_.env.now());
  context_.schedule(*this);
}

void Group::stop_at_unknown(const Error& why) {
  context_.env.log().error("raft", "a replica has stopped at data that this version cannot decode; upgrade this node",
                           Field("group", id_), Field("applied", raft_.applied_index()), Field("why", why));
  stopped_ = true;
  fence();
}

void Group::step(const raft::Message& message, Instant now) {
  if (fenced_) {
    // It only repeats that it has stepped down, and takes no newer term from the question.
    if (message.kind != raft::MessageKind::still_leading) return;
    raft::Message question = message;
    question.term = std::min(question.term, raft_.term());
    return raft_.step(question, now);
  }
  if (message.kind != raft::MessageKind::append_reply) dismiss_removed(message.from);
  raft_.step(message, now);
}

// Only leaders know which removals are committed.
void Group::dismiss_removed(const raft::Replica& replica) {
  const raft::Configuration& configuration = raft_.configuration();
  if (raft_.decides() && configuration == raft_.configuration_at(raft_.commit()) && !configuration.joint() &&
      !configuration.contains(replica))
    context_.dismiss(*this, replica);
}

void Group::note_lost(const raft::Replica& replica) {
  if (!std::ranges::contains(lost_members, replica)) lost_members.push_back(replica);
  context_.idle_tracker.note_change(context_.env.now());
}

void Group::take_output() {
  while (raft_.has_ready()) {
    take(raft_.take_ready());
    writes_.finish();
  }
}

void Group::take(raft::Ready ready) {
  for (raft::Message& message : ready.send_now) context_.post(std::move(message));
  for (const raft::Replica& to : ready.snapshots_wanted) context_.want_snapshot(*this, to);
  for (const raft::Replica& replica : ready.lost_entries) {
    context_.env.log().error("raft", "a replica lost entries that it had acknowledged; it will be replaced",
                             Field("group", id_), Field("node", replica.node));
    note_lost(replica);
  }
  writes_.add(std::move(ready));
}

Result<Index> Group::propose(ByteVector command, WaitingCallers::Proposal& proposal) {
  if (callers_.full()) {
    context_.metrics.refused.add();
    return Error(Code::busy, "too many pending commands").with_retry_after(net::kBusyRetryMs);
  }
  if (!raft_.transferring()) RETURN_IF_ERROR(disk_.may_propose());
  auto index = raft_.propose(std::move(command));
  if (!index.ok()) {
    context_.metrics.refused.add();
    if (index.is(Code::busy))
      return Error(Code::busy, std::string(index.error().message())).with_retry_after(net::kBusyRetryMs);
    return index;
  }
  disk_.proposed(*index);
  callers_.add(*index, proposal);
  context_.metrics.proposed.add();
  context_.schedule(*this);
  return index;
}

void Group::apply(Instant now) {
  std::size_t bytes = 0;
  while (!stopped_ && !preparing && raft_.applied_index() < raft_.commit()) {
    Index index = raft_.applied_index() + 1;
    const raft::Entry& entry = raft_.log().at(index);
    ByteVector answer;
    if (entry.kind == raft::EntryKind::command) {
      Result<ByteVector> applied = instance_->machine->apply(index, entry.data);
      if (applied.is(Code::busy)) return context_.want_prepare(*this);
      if (!applied.ok()) return stop_at_unknown(applied.error());
      answer = std::move(*applied);
      bytes += entry.data.size() + sizeof(raft::Entry);
      context_.activity.count(entry.data.size());
      context_.metrics.applied.add();
    }
    raft_.applied(index);
    note_applied(index, entry.term);
    callers_.applied(index, entry.term, std::move(answer), now);
    if (bytes < kApplyBytes) continue;
    context_.schedule(*this);
    return;
  }
}

void Group::note_applied(Index index, raft::Term term) {
  if (applied_terms_.back().term != term) applied_terms_.push_back({term});
  applied_terms_.back().index = index;
  if (applied_terms_.size() > kAppliedTermsMax) applied_terms_.erase(applied_terms_.begin());
}

void Group::transfer_if_full(Instant now) {
  const std::optional<raft::Replica> successor = disk_.successor();
  if (!successor) return;
  context_.env.log().info("raft", "no disk space to lead a group; transferring leadership", Field("group", id_),
                          Field("to", successor->node));
  (void)raft_.transfer_to(*successor, now).ok();
  take_output();
}

void Group::write_base(Base base, WriteQueue::Done done) {
  take_output();
  base.hard_state = raft_.hard_state();
  writes_.add_base(base, std::move(done));
  context_.schedule(*this);
}

bool Group::wants_checkpoint() const {
  std::size_t threshold = std::max(context_.options.checkpoint_bytes, instance_->machine->memory_bytes());
  if (context_.activity.quiet() && context_.short_of_disk) {
    threshold = std::max(kLogBytesWhenQuietAndShort, instance_->machine->memory_bytes() / kStateShareWhenShort);
  } else if (context_.activity.quiet() || context_.short_of_disk) {
    const std::size_t least = context_.short_of_disk ? kLogBytesWhenShort : kLogBytesWhenQuiet;
    threshold = std::max(least, instance_->machine->memory_bytes() / kStateShareWhenQuiet);
  }
  threshold = std::min(threshold, kLogBytesBeforeCheckpoint);
  if (gone || raft_.applied_index() < base_.index) return false;
  return (writes_.unsaved_bytes() >= threshold && raft_.applied_index() > base_.index) ||
         instance_->machine->wants_checkpoint();
}

// Releases the memory of applied entries, which are still on disk. Some entries stay, so that members that are slightly
// behind need no snapshot.
void Group::trim_log() {
  const raft::Log& log = raft_.log();
  const std::size_t tail = context_.log_tail_bytes;
  if (log.bytes() <= 2 * tail) return;
  Index last = std::min(raft_.applied_index(), raft_.match_of(base_.self).value_or(0));
  if (raft_.is_leader())
    for (const raft::Replica& member : raft_.configuration().members()) last = std::min(last, spared_by(member));
  Index to = log.base_index();
  for (std::size_t left = log.bytes(); to < last && left > tail; ++to)
    left -= log.at(to + 1).data.size() + sizeof(raft::Entry);
  raft_.compact_to(to);
}

Index Group::spared_by(const raft::Replica& member) const {
  const bool living = context_.env.now() < context_.liveness.heard(member.node) + kSnapshotTimeout;
  const std::size_t late = context_.log_for_late_bytes;
  if (raft_.log().bytes() >= (living ? log_for_living(late) : late)) return raft_.log().last_index();
  return std::max(raft_.match_of(member).value_or(0), context_.sending(*this, member));
}

void Group::checkpointed(const Base& base, wal::Lsn lsn) {
  context_.idle_tracker.note_change(context_.env.now());
  base_ = base;
  base_lsn_ = lsn;
  writes_.positions().forget_to(base.index);
  writes_.saved();
  trim_log();
}

bool Group::installed(const Base& base, std::shared_ptr<Instance> instance, const raft::Replica& leader,
                      raft::Term term, wal::Lsn lsn) {
  if (base.discard) writes_.positions().clear();
  writes_.positions().forget_to(base.index);
  base_ = base;
  base_lsn_ = lsn;
  if (base.index <= raft_.commit() || term < raft_.term()) return false;
  instance_ = std::move(instance);
  raft_.restored_snapshot(base.index, base.term, base.configuration, leader, term, context_.env.now());
  note_applied(base.index, base.term);
  writes_.saved();
  return true;
}

void Group::abandon() {
  gone = true;
  ++context_.leadership_changes;
  context_.idle_tracker.note_change(context_.env.now());
  callers_.fail(Error(Code::not_found, "the replica was removed"));
  writes_.clear();
}

void Group::schedule_next(Instant now) {
  due_ = fenced_ ? now + kFencedPeriod : raft_.next_tick(now);
  if (!callers_.empty()) due_ = std::min(due_, now + kWaitersPeriod);
  if (auto retry = writes_.retry_at()) due_ = std::min(due_, std::max(*retry, now + kTimerStep));
  if (!(fenced_ || raft_.settled()) || !callers_.empty() || writes_.retry_at())
    context_.env.loop().rest().not_before(now + kRestAfter);
}

// A new leader appends an entry, and so does a change of the members.
void Group::note_unrest(Instant now) {
  const bool applied = std::exchange(rested_at_, raft_.applied_index()) != raft_.applied_index();
  if (applied || (!raft_.leader() && !fenced_) || raft_.applied_index() < raft_.log().last_index())
    context_.idle_tracker.note_change(now);
}

void Group::note_leadership(Instant now) {
  const Leadership current{raft_.term(), raft_.leader(), raft_.configuration_index()};
  if (last_leadership_.leader) last_led_ = now;
  if (std::exchange(last_leadership_, current) != current) ++context_.leadership_changes;
  const bool leads = raft_.is_leader(), led = last_role_ == raft::Role::leader;
  if (raft_.role() == raft::Role::pre_candidate && last_role_ == raft::Role::follower) context_.metrics.elections.add();
  last_role_ = raft_.role();
  if (raft_.leader() && !fenced_) last_led_ = now;
  if (leads == led) return;
  (leads ? context_.metrics.led : context_.metrics.lost).add();
  if (leads) return;
  callers_.leadership_lost(now);
  lost_members.clear();
}

// The listener hears of a leadership only when the leader can serve reads, and of its end before the next one begins.
void Group::report_changes(GroupListener& listener) {
  const bool ready = raft_.serves();
  if (reported_.leads && (!raft_.is_leader() || raft_.term() != reported_.term)) {
    reported_.leads = false;
    listener.leadership(id_, false, reported_.term);
  }
  if (ready && !reported_.leads) {
    reported_.leads = true;
    reported_.term = raft_.term();
    listener.leadership(id_, true, reported_.term);
  }
  std::optional<NodeId> leader;
  if (raft_.leader()) leader = raft_.leader()->node;
  if (leader == reported_.leader && raft_.configuration_index() == reported_.configuration_index) return;
  reported_.leader = leader;
  reported_.configuration_index = raft_.configuration_index();
  listener.changed(id_);
}

}  // namespace vnetfs::dht::groups
