#include "dht/tables/record_view.h"

#include <algorithm>
#include <variant>

#include "base/hash.h"

namespace vnetfs::dht {

namespace {

constexpr std::size_t kGapSkippedMin = 32;

[[gnu::flatten]] ByteView assign_key(ByteVector& into, Section section, const Id& partition_key, ByteView name) {
  const SortKey key(section, partition_key, name);
  into.assign(key.view().begin(), key.view().end());
  return into;
}

// Above all names in this section, which begin with a lower byte than 0xff or are shorter.
ByteView end_of_names(Section section) {
  static const ByteVector kHighest(kRecordNameMax + 1, 0xff);
  return ByteView(kHighest).first(section + 1 < kSections ? 1 : kHighest.size());
}

}  // namespace

namespace {
constinit thread_local std::uint64_t lookups_here = 0;
}  // namespace

std::uint64_t record_lookups() { return lookups_here; }

RecordLookup::RecordLookup(const RecordView& view, const KeyView& key, Caching caching) : caching_(caching), end_(key) {
  ++lookups_here;
  if (key.name.size() > kRecordNameMax) return;
  const ByteView sort_key = end_.view();
  for (const RecordMap& buffer : view.buffers) {
    found_ = PackedRecordPtr(buffer.find(sort_key));
    if (found_) return;
  }
  if (view.tables->empty()) return;
  tables_ = view.tables;
  const std::uint8_t least = 0;
  end_.assign(sort_key.size(), ByteView(&least, 1));
  range_ = {sort_key, end_.view(), xxh3(sort_key)};
}

bool RecordLookup::ready() {
  while (!found_ && tables_ && (cursor_ || next_table_ < tables_->size())) {
    if (!cursor_) {
      const Table& table = *(*tables_)[next_table_++];
      if (!range_.may_be_in(table)) continue;
      cursor_.emplace(table, range_, caching_);
    }
    if (!cursor_->ready()) return false;
    if (!cursor_->done()) found_ = PackedRecord::make(cursor_->get());
    cursor_.reset();
  }
  return true;
}

Task<Result<PackedRecordPtr>> with_value(TableList tables, PackedRecordPtr record) {
  if (!record || !record->in_file()) co_return record;
  CO_ASSIGN_OR_RETURN(const ByteVector value, co_await read_value(std::move(tables), record->view().location()));
  co_return PackedRecord::make(record->key(), record->version(), value, false);
}

Task<Result<PackedRecordPtr>> read_record(RecordView view, Key key) {
  const auto lookup = std::make_unique<RecordLookup>(view, key);
  view.buffers.clear();
  while (!lookup->ready()) CO_RETURN_IF_ERROR(co_await lookup->fetch());
  co_return co_await with_value(lookup->tables(), lookup->record());
}

RecordRange RecordRange::of(const Id& partition_key, ByteView from, ByteView end) {
  RecordRange range{.one_partition_key = true};
  if (end.empty()) end = end_of_names(kSections - 1);
  assign_key(range.from, section_of(from), partition_key, from);
  assign_key(range.end, section_of(end), partition_key, end);
  return range;
}

RecordRange RecordRange::between(const KeyView& from, const std::optional<Key>& end) {
  return {to_vector(SortKey(from).view()), end ? to_vector(SortKey(*end).view()) : ByteVector(1, kSections)};
}

// A buffer or a table.
class RecordCursor::Source {
 public:
  Source() {}
  void open(const RecordMap& buffer, const SortKeyRange& range) {
    end_ = range.end;
    cursor_.emplace<RecordMap::Cursor>(buffer, range.from);
  }
  void open(const Table& table, const SortKeyRange& range, Caching caching) {
    cursor_.emplace<TableCursor>(table, range, caching);
  }
  void close() { cursor_.emplace<std::monostate>(); }

  TableCursor* table() { return std::get_if<TableCursor>(&cursor_); }
  // Null for a table.
  const PackedRecord* packed() { return table() ? nullptr : std::get<RecordMap::Cursor>(cursor_).get(); }
  // Sets `current`. False if there are no more records.
  bool look() {
    if (table() ? table()->done() : !packed() || compare_bytes(packed()->sort_key(), end_) >= 0) return false;
    current = table() ? table()->get() : packed()->view();
    return true;
  }
  void next() { table() ? table()->next() : std::get<RecordMap::Cursor>(cursor_).next(); }

  RecordVersion current;

 private:
  ByteView end_;
  std::variant<std::monostate, RecordMap::Cursor, TableCursor> cursor_;
};

RecordCursor::RecordCursor(RecordView view, RecordRange range, CursorOptions options)
    : view_(std::move(view)),
      whole_(std::move(range)),
      options_(std::move(options)),
      gaps_changes_(options_.gaps ? options_.gaps->changes() : 0),
      next_section_(whole_.from.front()) {}

RecordCursor::~RecordCursor() = default;

void RecordCursor::seek(const Id& partition_key, ByteView from, ByteView end) {
  CHECK(!end.empty());
  close_sources();
  assign_key(whole_.from, section_of(from), partition_key, from);
  assign_key(whole_.end, section_of(end), partition_key, end);
  whole_.one_partition_key = true;
  next_section_ = whole_.from.front();
  empty_from_ = ByteView();
  key_.assign(0, ByteView());
  at_record_ = false;
  steps_ = 0;
}

void RecordCursor::replace_view(const RecordView& view, const std::shared_ptr<Gaps>& gaps) {
  close_sources();
  view_ = view;
  options_.gaps = gaps;
  gaps_changes_ = gaps ? gaps->changes() : 0;
}

RecordCursor::Source& RecordCursor::add_source() {
  if (open_sources_ == sources_.size()) sources_.push_back(std::make_unique<Source>());
  return *waiting_.emplace_back(sources_[open_sources_++].get());
}

void RecordCursor::close_sources() {
  active_.clear();
  waiting_.clear();
  while (open_sources_ > 0) sources_[--open_sources_]->close();
}

void RecordCursor::note_gap() {
  if (empty_from_.empty() || skipped_ - skipped_before_ < kGapSkippedMin || !has_gaps()) return;
  options_.gaps->add(empty_from_, key_.view());
  skipped_before_ = skipped_;
}

bool RecordCursor::open_next_section() {
  note_gap();
  empty_from_ = ByteView();
  if (next_section_ >= kSections || next_section_ > whole_.end.front()) return false;
  close_sources();
  range_ = {whole_.from, whole_.end};
  const Section section =
      std::exchange(next_section_, whole_.one_partition_key ? Section(next_section_ + 1) : kSections);
  if (whole_.one_partition_key) {
    const Id& partition_key = key_in(whole_.from).partition_key;
    const std::array first_name{static_cast<std::uint8_t>(section << 4)};
    if (section != whole_.from.front()) range_.from = assign_key(from_, section, partition_key, first_name);
    if (section != whole_.end.front()) range_.end = assign_key(end_, section, partition_key, end_of_names(section));
    range_.hash = xxh3(range_.from.first(kKeyPrefixBytes));
  }
  if (has_gaps()) {
    empty_from_ = range_.from;
    skipped_before_ = skipped_;
    const ByteView behind = options_.gaps->skip(range_.from);
    if (behind.data() != range_.from.data()) range_.from = behind_gap_ = to_vector(behind);
  }
  if (compare_bytes(range_.from, range_.end) >= 0) return true;
  for (const RecordMap& buffer : view_.buffers)
    if (buffer.size() > 0) add_source().open(buffer, range_);
  for (const TablePtr& table : *view_.tables)
    if (table->info().newest > options_.after && range_.may_be_in(*table))
      add_source().open(*table, range_, options_.caching);
  return true;
}

void RecordCursor::insert(Source& source) {
  auto precedes = [&source](const Source* other) {
    const int order = compare_bytes(other->current.key, source.current.key);
    return order != 0 ? order < 0 : other->current.version > source.current.version;
  };
  active_.insert(std::find_if_not(active_.rbegin(), active_.rend(), precedes).base(), &source);
}

bool RecordCursor::ready() {
  if (at_record_) return true;
  const bool is_ready = find_record();
  note_gap();
  if (at_record_) empty_from_ = ByteView();
  return is_ready;
}

bool RecordCursor::find_record() {
  while (!at_record_) {
    for (; !waiting_.empty(); waiting_.pop_back()) {
      Source& source = *waiting_.back();
      if (source.table() && !source.table()->ready()) return false;
      if (source.look()) insert(source);
    }
    if (active_.empty()) {
      if (!open_next_section()) break;
      continue;
    }
    if (++steps_ % kStepsBeforeYield == 0) return false;
    at_record_ = examine();
    if (at_record_) break;
    ++skipped_;
    advance();
  }
  return true;
}

bool RecordCursor::examine() {
  const RecordVersion& record = active_.back()->current;
  const bool same_key = equal(record.key, key_.view());
  successor_ = same_key ? version_ : kPresent + 1;
  version_ = record.version;
  if (!same_key) key_.assign(0, record.key);
  key_returned_ = key_returned_ && same_key;
  key_purged_ = key_purged_ && same_key;
  if (key_purged_) return false;
  key_purged_ = record.kind == ValueKind::purge && record.version <= options_.purges_until;
  if (key_purged_) return options_.history && record.version > options_.after;
  const auto position = std::ranges::lower_bound(options_.positions, record.version);
  if (position == options_.positions.end() || *position >= successor_ || record.version <= options_.after) return false;
  return options_.history || (!record.deleted() && !std::exchange(key_returned_, true));
}

void RecordCursor::advance() {
  active_.back()->next();
  waiting_.push_back(active_.back());
  active_.pop_back();
}

Task<Status> RecordCursor::fetch(Env& env) {
  if (!waiting_.empty()) co_return co_await waiting_.back()->table()->fetch();
  co_return co_await sleep_for(env, Duration(0));
}

RecordVersion RecordCursor::get() const { return active_.back()->current; }

PackedRecordPtr RecordCursor::record() const {
  const PackedRecord* packed = active_.back()->packed();
  return packed ? PackedRecordPtr(packed) : PackedRecord::make(get());
}

void RecordCursor::next() {
  at_record_ = false;
  advance();
}

}  // namespace vnetfs::dht
