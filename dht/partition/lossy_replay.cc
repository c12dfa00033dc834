#include "dht/partition/lossy_replay.h"

#include <algorithm>

#include "dht/partition/readers.h"

namespace vnetfs::dht {

namespace {
constexpr Version kReplayedBeforeYield = 256;
}  // namespace

Task<Status> LossyReplay::run(const std::vector<raft::Entry>& entries, bool end_uncertain) {
  CO_RETURN_IF_ERROR(survey(entries));
  for (const raft::Entry& entry : entries) {
    if (entry.index <= index_) continue;
    if (entry.index > index_ + 1) CO_RETURN_IF_ERROR(co_await skip_to(entry.index - 1));
    index_ = entry.index;
    if (entry.kind == raft::EntryKind::command) CO_RETURN_IF_ERROR(co_await apply(decoder_(entry.data).value()));
    if (index_ % kReplayedBeforeYield == 0) CO_RETURN_IF_ERROR(co_await sleep_for(env_, Duration(0)));
  }
  if (end_uncertain) co_return co_await skip_to(index_ + 1);
  co_return Status();
}

Status LossyReplay::survey(const std::vector<raft::Entry>& entries) {
  for (const raft::Entry& entry : entries) {
    if (entry.kind != raft::EntryKind::command) continue;
    ASSIGN_OR_RETURN(const Command command, decoder_(entry.data));
    for (const Condition& condition : command.batch.conditions)
      if (!is_range(condition.must)) cited_[condition.version] = entry.index;
    if (command.kind == CommandKind::decide || command.kind == CommandKind::resolve)
      resolved_[command.transaction] = entry.index;
  }
  return Status();
}

// A transaction that the rest of the log does not resolve was most likely committed by a lost command. Its home may
// have forgotten it since, and its intents would block all later changes of their keys.
Task<Status> LossyReplay::skip_to(Version last_lost) {
  lost_.emplace(last_lost, index_ + 1);
  index_ = last_lost;
  lacks_commands_ = true;
  written_.clear();
  paused_at_loss_ = state_.epochs().paused_for();
  const std::map<TransactionId, Intents::Prepared> prepared = state_.intents().prepared();
  for (const auto& each : prepared) {
    if (resolved_[each.first] > index_) continue;
    const CommandKind kind = each.first.home == state_.number() ? CommandKind::decide : CommandKind::resolve;
    const Command commit{.kind = kind, .transaction = each.first, .commit = true};
    CO_RETURN_IF_ERROR(co_await apply(commit));
    for (const Write& write : each.second.batch.writes) doubtful_.insert(write.key);
  }
  co_return Status();
}

// The commands that opened its session, or that ended a pause, may be lost.
void LossyReplay::admit(const Command& command) {
  if (paused_at_loss_ != 0) state_.apply(index_, {.kind = CommandKind::resume, .epoch = paused_at_loss_}, Prior());
  const std::uint64_t session = command.operation.session;
  if (session != 0 && session <= lost_.rbegin()->first) state_.sessions().resume(session, command.acknowledged);
}

Task<Status> LossyReplay::apply(Command command) {
  if (has_batch(command.kind) && !lost_.empty()) admit(command);
  while (true) {
    CO_ASSIGN_OR_RETURN(const Prior prior, co_await read_prior(env_, state_, command));
    const Verdict verdict = prior.failed ? judge(command, prior) : Verdict::fails;
    if (verdict == Verdict::waived) {
      command.batch.conditions.erase(command.batch.conditions.begin() + *prior.failed);
      continue;
    }
    const Outcome outcome = state_.apply(index_, command, prior);
    for (const Write& write : command.batch.writes) {
      if (outcome.kind == OutcomeKind::condition_failed && verdict == Verdict::unknown) doubtful_.insert(write.key);
      if (outcome.version != index_) continue;
      written_.insert(write.key);
      doubtful_.erase(write.key);
    }
    co_return Status();
  }
}

// The highest version of the key that a hole may have held.
Version LossyReplay::lost_until(const Key& key) const {
  const SortKey sorted(key);
  Version newest = 0;
  for (const Hole& hole : holes_)
    if (hole.may_have_held(sorted.view())) newest = std::max(newest, hole.newest);
  return newest;
}

bool LossyReplay::is_cited_later(Version version) const {
  const auto cited = cited_.find(version);
  return cited != cited_.end() && cited->second > index_;
}

LossyReplay::Verdict LossyReplay::judge(const Command& command, const Prior& prior) const {
  const Condition& condition = command.batch.conditions[*prior.failed];
  const Key key = prior.found ? prior.found->key().copy() : condition.key;
  const Version found = prior.found ? prior.found->version() : 0;
  const Version in_holes = lost_until(key), in_log = lost_.empty() ? 0 : lost_.rbegin()->first;
  // A client has seen what this command wrote.
  if ((!lost_.empty() || !holes_.empty()) && is_cited_later(index_)) return Verdict::waived;
  if (doubtful_.contains(key)) return Verdict::unknown;
  if (written_.contains(key) || found >= std::max(in_holes, in_log)) return Verdict::fails;
  if (condition.must == Must::exist) return Verdict::waived;
  if (condition.must == Must::have_version && condition.version != 0) {
    const auto gap = lost_.lower_bound(condition.version);
    const bool is_lost = condition.version <= in_holes || (gap != lost_.end() && gap->second <= condition.version);
    return is_lost && condition.version > found ? Verdict::waived : Verdict::fails;
  }
  // The deletion of the record in the way may be lost. In doubt it is not overwritten; but a record that only guards
  // others, such as a lease, must not hold up all their changes.
  if (is_range(condition.must) || std::ranges::count(command.batch.writes, key, &Write::key) > 0)
    return Verdict::unknown;
  return is_cited_later(found) ? Verdict::unknown : Verdict::waived;
}

}  // namespace vnetfs::dht
