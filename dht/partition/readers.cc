#include "dht/partition/readers.h"

#include <algorithm>

#include "dht/partition/limits.h"
#include "dht/tables/table_remains.h"

namespace vnetfs::dht {

namespace {
// For each write, in search of one with the same key.
constexpr std::size_t kConditionsTried = 8;
}  // namespace

PriorReader::PriorReader(const Partition& state, const Command& command, Source source)
    : state_(state), source_(source), purged_(command.keys) {
  if (has_batch(command.kind)) conditions_ = command.batch.conditions;
  if (command.kind == CommandKind::batch) writes_ = command.batch.writes;
  if (command.commit && (command.kind == CommandKind::decide || command.kind == CommandKind::resolve)) {
    const auto prepared = state.intents().prepared().find(command.transaction);
    if (prepared != state.intents().prepared().end()) writes_ = prepared->second.batch.writes;
  }
  known_.resize(conditions_.size());
  prior_.replaced.reserve(writes_.size() + 1);
}

bool PriorReader::ready() {
  for (; !prior_.failed && checked_ < conditions_.size(); ++checked_) {
    const Condition& condition = conditions_[checked_];
    if (!(is_range(condition.must) ? check_range(condition) : check_record(condition))) return false;
  }
  if (prior_.failed || unloaded_) return !unloaded_;
  std::vector<PackedRecordPtr>& replaced = prior_.replaced;
  while (replaced.size() < writes_.size())
    if (!find_replaced(writes_[replaced.size()].key) || unloaded_) return false;
  for (std::size_t i = 0; !derived_ && i < writes_.size(); ++i)
    derive(state_.summarizer(), writes_[i], replaced[i].get(), prior_.derived);
  derived_ = true;
  while (replaced.size() < writes_.size() + prior_.derived.size())
    if (!find_replaced(prior_.derived[replaced.size() - writes_.size()].key)) return false;
  return read_histories();
}

bool PriorReader::read_histories() {
  for (; !purged_.empty(); purged_ = purged_.subspan(1), cursor_.reset()) {
    if (!cursor_) {
      const SortKey key(purged_.front());
      cursor_ = std::make_unique<RecordCursor>(
          state_.records().view(), RecordRange{to_vector(key.view()), key_behind(key.view()), true},
          CursorOptions{.positions = state_.epochs().positions(), .history = true});
      prior_.histories.emplace_back();
    }
    for (;; cursor_->next()) {
      if (!cursor_->ready()) return false;
      if (cursor_->done()) break;
      if (!cursor_->get().deleted()) prior_.histories.back().push_back({cursor_->record(), cursor_->successor()});
    }
  }
  return true;
}

void PriorReader::need_value(PackedRecordPtr& record, const TableList& tables) {
  if (!record || !record->in_file()) return;
  unloaded_ = &record;
  unloaded_in_ = tables;
}

void PriorReader::violated(PackedRecordPtr found, const TableList& tables) {
  prior_.failed = checked_;
  prior_.found = std::move(found);
  need_value(prior_.found, tables);
}

std::optional<PriorReader::Found> PriorReader::look_up(const Key& key) {
  const RecordTree& records = state_.records();
  if (!lookup_ && source_ == Source::any) {
    if (auto record = records.find_cached(key))
      return Found{*record, *record && (*record)->in_file() ? records.view().tables : nullptr};
  }
  if (!lookup_) lookup_.emplace(records.view(), key);
  if (!lookup_->ready()) return std::nullopt;
  Found found{lookup_->record(), lookup_->tables()};
  lookup_.reset();
  return found;
}

bool PriorReader::check_record(const Condition& condition) {
  const std::optional<Found> found = look_up(condition.key);
  if (!found) return false;
  const PackedRecordPtr& record = found->record;
  const Version version = record ? record->version() : 0;
  const bool met = condition.must == Must::exist ? version != 0 : version == condition.version;
  if (!met) violated(record, found->tables);
  if (!(record && record->in_file())) known_[checked_] = record;
  return true;
}

bool PriorReader::check_range(const Condition& condition) {
  const auto& [partition_key, from] = condition.key;
  if (!cursor_ && (condition.must == Must::range_empty || state_.epochs().retained().empty())) {
    cursor_ = state_.records().scan(partition_key, from, condition.end);
  } else if (!cursor_) {
    cursor_ =
        std::make_unique<RecordCursor>(state_.records().view(), RecordRange::of(partition_key, from, condition.end),
                                       CursorOptions{.positions = state_.epochs().positions(condition.version)});
  }
  if (!cursor_->ready()) return false;
  if (!cursor_->done()) violated(cursor_->record(), cursor_->tables());
  cursor_.reset();
  return true;
}

bool PriorReader::find_replaced(const Key& key) {
  for (std::size_t tried = 0; !lookup_ && tried < std::min(known_.size(), kConditionsTried); ++tried) {
    const std::size_t i = (next_known_ + tried) % known_.size();
    if (!known_[i] || conditions_[i].key != key) continue;
    next_known_ = i + 1;
    prior_.replaced.push_back(*known_[i]);
    return true;
  }
  std::optional<Found> found = look_up(key);
  if (!found) return false;
  prior_.replaced.push_back(std::move(found->record));
  if (state_.summarizer().applies_to(key.name)) need_value(prior_.replaced.back(), found->tables);
  return true;
}

Task<Status> PriorReader::fetch(Env& env) {
  if (lookup_) co_return co_await lookup_->fetch();
  if (cursor_) co_return co_await cursor_->fetch(env);
  CO_ASSIGN_OR_RETURN(*unloaded_, co_await with_value(unloaded_in_, *unloaded_));
  unloaded_ = nullptr;
  co_return Status();
}

Task<Result<Prior>> read_prior(Env& env, const Partition& state, const Command& command) {
  const auto reader = std::make_unique<PriorReader>(state, command);
  while (!reader->ready()) CO_RETURN_IF_ERROR(co_await reader->fetch(env));
  co_return reader->take();
}

PageReader::PageReader(const Partition& state, const Id& partition_key, const ByteVector& from, const ByteVector& end,
                       ScanLimits limits, Version position)
    : limits_(limits) {
  if (position != kPresent) {
    cursor_ = std::make_unique<RecordCursor>(state.records().view(), RecordRange::of(partition_key, from, end),
                                             CursorOptions{.positions = {position}});
    return;
  }
  cursor_ = state.records().scan(partition_key, from, end);
  // The intents must be those of this instant, even if the end of the page is not known yet.
  ready();
  page_.writers = state.foreign_writers(partition_key, from, page_.next.empty() ? end : page_.next);
}

bool PageReader::ready() {
  while (cursor_) {
    if ((!page_.records.empty() && page_.records.back()->in_file()) || !cursor_->ready()) return false;
    const bool full = page_.records.size() >= std::min<std::size_t>(limits_.records, kPageRecordsMax) ||
                      bytes_ >= std::min<std::size_t>(limits_.bytes, kPageBytesMax);
    if (cursor_->done() || (full && !page_.records.empty())) {
      if (!cursor_->done()) page_.next = to_vector(key_in(cursor_->get().key).name);
      cursor_.reset();
      break;
    }
    bytes_ += cursor_->get().bytes() + 2 * sizeof(std::uint32_t) + sizeof(Version) - sizeof(Section);
    page_.records.push_back(cursor_->record());
    cursor_->next();
  }
  return true;
}

Task<Status> PageReader::fetch(Env& env) {
  if (!page_.records.empty() && page_.records.back()->in_file()) {
    CO_ASSIGN_OR_RETURN(page_.records.back(), co_await with_value(cursor_->tables(), page_.records.back()));
    co_return Status();
  }
  const Status fetched = co_await cursor_->fetch(env);
  if (!fetched.is(Code::damaged) || page_.records.empty() || page_.records.size() < limits_.records) co_return fetched;
  // The page is complete, and the damage concerns the next one, which begins with the least greater name.
  page_.next = to_vector(page_.records.back()->key().name);
  page_.next.push_back(0);
  cursor_.reset();
  co_return Status();
}

}  // namespace vnetfs::dht
