#include "dht/partition/partition.h"

#include <algorithm>

#include "base/check.h"
#include "dht/partition/journal.h"
#include "dht/partition/limits.h"
#include "dht/partition/readers.h"

namespace vnetfs::dht {

namespace {

Outcome outcome(OutcomeKind kind, Version version = 0) { return {.kind = kind, .version = version}; }

// The key under which one of the writes is appended to its journal.
Key appended_key(const std::vector<Write>& writes, const Write& append, const Prior& prior) {
  const Id& journal = append.key.partition_key;
  const auto end = std::ranges::find(prior.derived, journal_end_key(journal), &DerivedChange::key);
  CHECK(end != prior.derived.end());
  const PackedRecordPtr& old = prior.replaced[writes.size() + static_cast<std::size_t>(end - prior.derived.begin())];
  JournalPosition at = old ? journal_end_in(old->value()) : JournalPosition();
  for (const Write* earlier = writes.data(); earlier != &append; ++earlier)
    if (is_journal_append(*earlier) && earlier->key.partition_key == journal) at = at.after(*earlier->value);
  return {journal, at.name()};
}

}  // namespace

Partition Partition::copy() const {
  Partition other(number_, summarizer_);
  CHECK(other.decode_head(encode_head()));
  other.records_ = records_;
  return other;
}

Outcome Partition::apply(Version index, Command command) {
  CHECK(records_.view().tables->empty());
  PriorReader reader(*this, command);
  while (!reader.ready()) continue;
  return apply(index, std::move(command), reader.take());
}

Outcome Partition::apply(Version index, Command command, const Prior& prior) {
  applied_ = index;
  switch (command.kind) {
    case CommandKind::open_session:
      for (std::uint64_t gone : sessions_.open(index)) release(gone, UINT64_MAX);
      return outcome(OutcomeKind::done, index);
    case CommandKind::close_session:
      if (sessions_.close(command.operation.session)) release(command.operation.session, UINT64_MAX);
      return outcome(OutcomeKind::done);
    case CommandKind::batch:
      return batch(command, prior);
    case CommandKind::prepare:
      return prepare(command, prior);
    case CommandKind::decide:
      return decide(command, prior);
    case CommandKind::resolve:
      return resolve(command, prior);
    case CommandKind::finish:
      return finish(command);
    case CommandKind::pause:
      return pause(command.epoch);
    case CommandKind::resume:
      epochs_.resume(command.epoch);
      return outcome(OutcomeKind::done);
    case CommandKind::keep:
      return keep(command.epoch);
    case CommandKind::forget:
      if (epochs_.position_of(command.epoch)) note_all_changed();
      epochs_.forget(command.epoch);
      return outcome(OutcomeKind::done);
    case CommandKind::purge:
      return purge(command, prior);
  }
  return outcome(OutcomeKind::invalid);
}

std::optional<Outcome> Partition::earlier_outcome(const Command& command) {
  std::optional<Outcome> earlier = sessions_.lookup(command.operation, command.acknowledged);
  release(command.operation.session, sessions_.acknowledged(command.operation.session));
  return earlier;
}

Outcome Partition::batch(const Command& command, const Prior& prior) {
  if (auto before = earlier_outcome(command)) return std::move(*before);
  if (epochs_.paused_for() != 0) return outcome(OutcomeKind::busy);
  if (auto rejection = check_batch(command, TransactionId(), prior)) return std::move(*rejection);
  write(applied_, command.batch.writes, prior);
  sessions_.remember(command.operation, applied_);
  return outcome(OutcomeKind::done, applied_);
}

Outcome Partition::prepare(Command& command, const Prior& prior) {
  if (auto before = earlier_outcome(command)) return std::move(*before);
  const bool home = command.transaction.home == number_;
  if (home && command.transaction.operation != command.operation) return outcome(OutcomeKind::invalid);
  if (intents_.holds(command.transaction)) return outcome(OutcomeKind::invalid);
  if (epochs_.paused_for() != 0) return outcome(OutcomeKind::busy);
  if (intents_.size() >= kTransactionsMax || (home && transaction_records_.size() >= kTransactionsMax))
    return outcome(OutcomeKind::busy);
  if (auto rejection = check_batch(command, command.transaction, prior)) return std::move(*rejection);
  intents_.add(command.transaction, Intents::Prepared{applied_, std::move(command.batch)});
  if (home) transaction_records_.begin(command.operation, std::move(command.participants));
  sessions_.remember(command.operation, applied_);
  return outcome(OutcomeKind::done, applied_);
}

Outcome Partition::decide(const Command& command, const Prior& prior) {
  const TransactionId& transaction = command.transaction;
  if (transaction.home != number_) return outcome(OutcomeKind::invalid);
  Outcome result = outcome(OutcomeKind::transaction_state);
  result.state = transaction_records_.decide(transaction.operation, command.commit);
  if (result.state != TransactionState::absent) {
    result.participants = transaction_records_.find(transaction.operation)->participants;
    resolve_here(transaction, result.state == TransactionState::committed, prior);
  }
  return result;
}

Outcome Partition::resolve(const Command& command, const Prior& prior) {
  // At home only the transaction's record decides.
  if (command.transaction.home == number_) return outcome(OutcomeKind::invalid);
  resolve_here(command.transaction, command.commit, prior);
  return outcome(OutcomeKind::done);
}

Outcome Partition::finish(const Command& command) {
  const OperationId operation = command.transaction.operation;
  if (command.transaction.home != number_) return outcome(OutcomeKind::invalid);
  transaction_records_.finish(operation);
  release(operation.session,
          sessions_.known(operation.session) ? sessions_.acknowledged(operation.session) : UINT64_MAX);
  return outcome(OutcomeKind::done);
}

// `blocked` until the transactions that were prepared before the pause are resolved. From then on, nothing changes.
Outcome Partition::pause(SnapshotEpoch epoch) {
  if (epochs_.full()) return outcome(OutcomeKind::busy);
  if (!epochs_.pause(epoch)) return Outcome{.kind = OutcomeKind::without_effect, .version = epochs_.latest()};
  if (intents_.empty()) return outcome(OutcomeKind::done);
  Outcome result = outcome(OutcomeKind::blocked);
  for (const auto& [transaction, prepared] : intents_.prepared()) {
    if (result.transactions.size() == kBlockersMax) break;
    result.transactions.push_back(transaction);
  }
  return result;
}

// Every record of the epoch has a version below its position, and every later one above it: the version of what a
// transaction writes is the index of its preparation.
Outcome Partition::keep(SnapshotEpoch epoch) {
  const bool drained = epochs_.paused_for() != epoch || intents_.empty();
  if (!drained || !epochs_.keep(epoch, applied_, records_.totals())) return outcome(OutcomeKind::without_effect);
  records_.preserve();
  return outcome(OutcomeKind::done, applied_);
}

// It needs no session: if it is repeated, the same epochs have nothing left to lose.
Outcome Partition::purge(const Command& command, const Prior& prior) {
  // A prepared write has a lower version than the purge, which would hide it.
  if (std::ranges::any_of(command.keys, [this](const Key& key) { return intents_.writer(key).has_value(); }))
    return outcome(OutcomeKind::busy);
  const Version first_spared = epochs_.positions(command.epoch).front();
  for (const std::vector<VisibleVersion>& history : prior.histories) {
    if (history.empty() || history.front().end > first_spared) continue;
    std::uint64_t bytes = 0;
    for (const VisibleVersion& version : history) {
      epochs_.note_purged(version);
      bytes += version.record->view().bytes();
    }
    records_.purge(history.front().record->sort_key(), applied_, bytes);
    note_changed(history.front().record->key());
  }
  return outcome(OutcomeKind::done);
}

// A blocked operation may be retried under its number; a refused one is complete.
std::optional<Outcome> Partition::check_batch(const Command& command, const TransactionId& own, const Prior& prior) {
  std::vector<TransactionId> blockers = intents_.blocking(command.batch, own);
  if (!blockers.empty()) return Outcome{.kind = OutcomeKind::blocked, .transactions = std::move(blockers)};
  if (!prior.failed) return std::nullopt;
  sessions_.remember(command.operation, 0);
  Outcome refused{.kind = OutcomeKind::condition_failed, .failed = *prior.failed};
  if (const PackedRecord* found = prior.found.get())
    refused.found = Record{found->key().copy(), found->version(), to_vector(found->value())};
  return refused;
}

// The writes of a transaction have the version of its preparation, but a total may have changed since.
void Partition::write(Version version, const std::vector<Write>& writes, const Prior& prior) {
  CHECK(prior.replaced.size() == writes.size() + prior.derived.size());
  auto replaced = prior.replaced.begin();
  for (const Write& each : writes) {
    const PackedRecord* old = replaced++->get();
    if (is_journal_append(each)) {
      put(appended_key(writes, each, prior), applied_, each.value, nullptr);
    } else {
      put(each.key, version, each.value, old);
    }
  }
  for (const DerivedChange& change : prior.derived) {
    const PackedRecord* old = replaced++->get();
    if (change.added != Sums()) put(change.key, applied_, change.value_after(old), old);
  }
}

void Partition::put(const Key& key, Version version, const std::optional<ByteVector>& value,
                    const PackedRecord* replaced) {
  records_.put(value ? PackedRecord::make(key, version, *value, false) : PackedRecord::tombstone(key, version),
               replaced);
  note_changed(key);
}

void Partition::note_changed(const KeyView& key) {
  changed_sections_[section_of(key.name)] = changed_slices_[key.partition_key.bytes[0]] = applied_;
}

void Partition::resolve_here(const TransactionId& transaction, bool commit, const Prior& prior) {
  std::optional<Intents::Prepared> prepared = intents_.take(transaction);
  if (prepared && commit) write(prepared->version, prepared->batch.writes, prior);
}

void Partition::release(std::uint64_t session, std::uint64_t below) {
  for (const OperationId& operation : transaction_records_.release(session, below))
    intents_.take(TransactionId{number_, operation});
}

void Partition::note_all_changed() {
  changed_sections_.fill(applied_);
  changed_slices_.fill(applied_);
}

std::optional<ReadResult> Partition::get_cached(const Key& key) const {
  std::optional<PackedRecordPtr> record = records_.find_cached(key);
  if (!record) return std::nullopt;
  return ReadResult{std::move(*record), foreign_writer(key)};
}

std::optional<TransactionId> Partition::foreign_writer(const Key& key) const {
  const std::optional<TransactionId> writer = intents_.writer(key);
  return writer && writer->home != number_ ? writer : std::nullopt;
}

std::vector<TransactionId> Partition::foreign_writers(const Id& partition_key, const ByteVector& from,
                                                      const ByteVector& end) const {
  std::vector<TransactionId> writers;
  if (section_of(from) >= kDerivedSection) {
    intents_.writers(partition_key, ByteVector(), ByteVector(), writers);
  } else {
    intents_.writers(partition_key, from, end, writers);
  }
  std::erase_if(writers, [this](const TransactionId& writer) { return writer.home == number_; });
  return writers;
}

TransactionState Partition::state_of(const TransactionId& transaction) const {
  const TransactionRecords::Record* decision = transaction_records_.find(transaction.operation);
  return decision && transaction.home == number_ ? decision->state : TransactionState::absent;
}

Version Partition::settled() const {
  Version version = applied_;
  for (const auto& [transaction, prepared] : intents_.prepared()) version = std::min(version, prepared.version - 1);
  return version;
}

std::size_t Partition::footprint() const {
  return records_.buffer_bytes() + sessions_.footprint() + intents_.footprint() + transaction_records_.size() * 256;
}

void Partition::accept_losses(Version index, std::span<const RecordTotals> totals) {
  CHECK(totals.size() == epochs_.retained().size() + 1);
  applied_ = index;
  epochs_.set_totals(totals);
  records_.set_totals(totals.back());
  note_all_changed();
}

ByteVector Partition::encode_head() const {
  ByteVector head;
  Encoder out(head);
  out.put(applied_);
  sessions_.encode(out);
  transaction_records_.encode(out);
  epochs_.encode(out);
  out.put(static_cast<std::uint32_t>(intents_.size()));
  for (const auto& [transaction, prepared] : intents_.prepared()) out(transaction, prepared);
  return head;
}

bool Partition::decode_head(ByteView head) {
  sessions_ = Sessions();
  transaction_records_ = TransactionRecords();
  intents_ = Intents();
  Decoder in(head);
  in.get(applied_);
  note_all_changed();
  if (!sessions_.decode(in) || !transaction_records_.decode(in) || !epochs_.decode(in)) return false;
  std::uint32_t count = 0;
  in.get(count);
  for (std::uint32_t i = 0; i < count && in.ok(); ++i) {
    TransactionId transaction;
    Intents::Prepared prepared;
    in(transaction, prepared);
    if (!in.ok() || intents_.holds(transaction) || !validate(prepared.batch).ok()) return false;
    intents_.add(transaction, std::move(prepared));
  }
  return in.finished();
}

}  // namespace vnetfs::dht
