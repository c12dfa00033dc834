#include "dht/partition/partition.h"

#include <algorithm>

#include "dht/partition/limits.h"

namespace vnetfs::dht {

namespace {

Applied applied(OutcomeKind kind, Version version = 0) { return {.outcome = {.kind = kind, .version = version}}; }

}  // namespace

Applied Partition::apply(Version index, Command command) {
  switch (command.kind) {
    case CommandKind::open_session:
      for (std::uint64_t gone : sessions_.open(index)) release(gone, UINT64_MAX);
      return applied(OutcomeKind::done, index);
    case CommandKind::close_session:
      if (sessions_.close(command.operation.session)) release(command.operation.session, UINT64_MAX);
      return applied(OutcomeKind::done);
    case CommandKind::batch:
      return batch(index, command);
    case CommandKind::prepare:
      return prepare(index, command);
    case CommandKind::decide:
      return decide(command);
    case CommandKind::resolve:
      return resolve(command);
    case CommandKind::finish:
      return finish(command);
    case CommandKind::pause:
      return pause(command.epoch);
    case CommandKind::resume:
      epochs_.resume(command.epoch);
      return applied(OutcomeKind::done);
    case CommandKind::keep:
      return keep(index, command.epoch);
    case CommandKind::forget:
      epochs_.forget(command.epoch);
      return applied(OutcomeKind::done);
  }
  return applied(OutcomeKind::invalid);
}

std::optional<Applied> Partition::earlier_outcome(const Command& command) {
  std::optional<Outcome> earlier = sessions_.lookup(command.operation, command.acknowledged);
  release(command.operation.session, sessions_.acknowledged(command.operation.session));
  if (!earlier) return std::nullopt;
  return Applied{.outcome = std::move(*earlier)};
}

Applied Partition::batch(Version index, const Command& command) {
  if (auto before = earlier_outcome(command)) return std::move(*before);
  if (epochs_.paused_for() != 0) return applied(OutcomeKind::busy);
  if (auto rejection = check_batch(command, TransactionId())) return std::move(*rejection);
  write(index, command.batch.writes);
  sessions_.remember(command.operation, index);
  return applied(OutcomeKind::done, index);
}

Applied Partition::prepare(Version index, Command& command) {
  if (auto before = earlier_outcome(command)) return std::move(*before);
  const bool home = command.transaction.home == number_;
  if (home && command.transaction.operation != command.operation) return applied(OutcomeKind::invalid);
  if (intents_.holds(command.transaction)) return applied(OutcomeKind::invalid);
  if (epochs_.paused_for() != 0) return applied(OutcomeKind::busy);
  if (intents_.size() >= kTransactionsMax || (home && transaction_records_.size() >= kTransactionsMax))
    return applied(OutcomeKind::busy);
  if (auto rejection = check_batch(command, command.transaction)) return std::move(*rejection);
  intents_.add(command.transaction, Intents::Prepared{index, std::move(command.batch)});
  if (home) transaction_records_.begin(command.operation, std::move(command.participants));
  sessions_.remember(command.operation, index);
  return applied(OutcomeKind::done, index);
}

Applied Partition::decide(const Command& command) {
  const TransactionId& transaction = command.transaction;
  if (transaction.home != number_) return applied(OutcomeKind::invalid);
  Applied result = applied(OutcomeKind::transaction_state);
  result.outcome.state = transaction_records_.decide(transaction.operation, command.commit);
  if (result.outcome.state != TransactionState::absent) {
    result.outcome.participants = transaction_records_.find(transaction.operation)->participants;
    resolve_here(transaction, result.outcome.state == TransactionState::committed);
  }
  return result;
}

Applied Partition::resolve(const Command& command) {
  // At home only the transaction's record decides.
  if (command.transaction.home == number_) return applied(OutcomeKind::invalid);
  resolve_here(command.transaction, command.commit);
  return applied(OutcomeKind::done);
}

Applied Partition::finish(const Command& command) {
  const OperationId operation = command.transaction.operation;
  if (command.transaction.home != number_) return applied(OutcomeKind::invalid);
  transaction_records_.finish(operation);
  release(operation.session,
          sessions_.known(operation.session) ? sessions_.acknowledged(operation.session) : UINT64_MAX);
  return applied(OutcomeKind::done);
}

// `blocked` until the transactions that were prepared before the pause are resolved. From then on, nothing changes.
Applied Partition::pause(SnapshotEpoch epoch) {
  if (epochs_.full()) return applied(OutcomeKind::busy);
  if (!epochs_.pause(epoch)) return applied(OutcomeKind::without_effect);
  if (intents_.empty()) return applied(OutcomeKind::done);
  Applied result = applied(OutcomeKind::blocked);
  for (const auto& [transaction, prepared] : intents_.prepared()) {
    if (result.outcome.transactions.size() == kBlockersMax) break;
    result.outcome.transactions.push_back(transaction);
  }
  return result;
}

// Every record of the epoch has a version below its position, and every later one above it: the version of what a
// transaction writes is the index of its preparation.
Applied Partition::keep(Version index, SnapshotEpoch epoch) {
  const bool drained = epochs_.paused_for() != epoch || intents_.empty();
  if (!drained || !epochs_.keep(epoch, index)) return applied(OutcomeKind::without_effect);
  return applied(OutcomeKind::done, index);
}

// A blocked operation may be retried under its number; a refused one is complete.
std::optional<Applied> Partition::check_batch(const Command& command, const TransactionId& own) {
  std::vector<TransactionId> blockers = intents_.blocking(command.batch, own);
  if (!blockers.empty()) return Applied{.outcome = {.kind = OutcomeKind::blocked, .transactions = std::move(blockers)}};
  for (std::uint32_t i = 0; i < command.batch.conditions.size(); ++i) {
    bool met = false;
    const PackedRecord* found = find_violation(command.batch.conditions[i], met);
    if (met) continue;
    sessions_.remember(command.operation, 0);
    return Applied{.outcome = {.kind = OutcomeKind::condition_failed, .failed = i}, .found = PackedRecordPtr(found)};
  }
  return std::nullopt;
}

const PackedRecord* Partition::find_violation(const Condition& condition, bool& met) const {
  if (!is_range(condition.must)) {
    const PackedRecord* record = records_.find(condition.key);
    const Version version = record ? record->version() : 0;
    met = condition.must == Must::exist ? record != nullptr : version == condition.version;
    return record;
  }
  const PackedRecord* first = nullptr;
  auto examine = [&first, &condition](const PackedRecord& record) {
    if (is_before(record.key(), condition.key.partition_key, condition.end)) first = &record;
    return false;
  };
  records_.visit(condition.key, examine);
  if (!first && condition.must == Must::range_unused) first = epochs_.find_used(condition.key, condition.end);
  met = first == nullptr;
  return first;
}

void Partition::write(Version version, const std::vector<Write>& writes) {
  for (const Write& change : writes) {
    if (!epochs_.retained().empty())
      if (const PackedRecord* record = records_.find(change.key)) epochs_.before_change(*record);
    if (change.value) {
      records_.put(PackedRecord::make(change.key, version, *change.value, false));
    } else {
      records_.erase(change.key);
    }
  }
}

void Partition::resolve_here(const TransactionId& transaction, bool commit) {
  std::optional<Intents::Prepared> prepared = intents_.take(transaction);
  if (prepared && commit) write(prepared->version, prepared->batch.writes);
}

void Partition::release(std::uint64_t session, std::uint64_t below) {
  for (const OperationId& operation : transaction_records_.release(session, below))
    resolve_here(TransactionId{number_, operation}, false);
}

ReadResult Partition::get(const Key& key) const {
  ReadResult seen{.record = PackedRecordPtr(records_.find(key)), .writer = intents_.writer(key)};
  if (seen.writer && seen.writer->home == number_) seen.writer.reset();
  return seen;
}

ScanResult Partition::scan(const Id& partition_key, const ByteVector& from, const ByteVector& end,
                           ScanLimits limits) const {
  ScanResult page;
  records_.visit(KeyView(partition_key, from), [&](const PackedRecord& record) {
    return is_before(record.key(), partition_key, end) && page.add(record, limits);
  });
  intents_.writers(partition_key, from, page.next.empty() ? end : page.next, page.writers);
  std::erase_if(page.writers, [this](const TransactionId& writer) { return writer.home == number_; });
  return page;
}

TransactionState Partition::state_of(const TransactionId& transaction) const {
  const TransactionRecords::Record* decision = transaction_records_.find(transaction.operation);
  return decision && transaction.home == number_ ? decision->state : TransactionState::absent;
}

bool Partition::move_value(const KeyView& key, Version version, ByteView location) {
  const PackedRecord* record = records_.find(key);
  if (!record || record->version() != version) return epochs_.move_value(key, version, location);
  records_.put(PackedRecord::make(key, version, location, true));
  return true;
}

std::vector<const RecordMap*> Partition::all_records() const {
  std::vector<const RecordMap*> all(1, &records_);
  for (const SnapshotEpochs::RetainedEpoch& kept : epochs_.retained()) all.push_back(&kept.changed);
  return all;
}

std::size_t Partition::footprint() const {
  return records_.footprint() + sessions_.footprint() + intents_.footprint() + transaction_records_.size() * 256 +
         epochs_.footprint();
}

void Partition::encode_tables(Encoder& out) const {
  sessions_.encode(out);
  transaction_records_.encode(out);
  out.put(static_cast<std::uint32_t>(intents_.size()));
  for (const auto& [transaction, prepared] : intents_.prepared()) out(transaction, prepared);
}

bool Partition::decode_tables(Decoder& in) {
  if (!sessions_.decode(in) || !transaction_records_.decode(in)) return false;
  std::uint32_t count = 0;
  in.get(count);
  for (std::uint32_t i = 0; i < count && in.ok(); ++i) {
    TransactionId transaction;
    Intents::Prepared prepared;
    in(transaction, prepared);
    if (!in.ok() || intents_.holds(transaction) || !validate(prepared.batch).ok()) return false;
    intents_.add(transaction, std::move(prepared));
  }
  return in.ok();
}

bool Partition::restore_record(const KeyView& key, Version version, ByteView value, bool in_file, std::size_t map) {
  if (key.name.size() > kRecordNameMax || value.size() > kRecordValueMax || version == 0) return false;
  if (map > 0) return epochs_.restore(map - 1, PackedRecord::make(key, version, value, in_file));
  records_.put(PackedRecord::make(key, version, value, in_file));
  return true;
}

}  // namespace vnetfs::dht
