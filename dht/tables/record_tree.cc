#include "dht/tables/record_tree.h"

#include <algorithm>

#include "base/check.h"
#include "base/hash.h"

namespace vnetfs::dht {

namespace {
std::uint64_t digest_term(const RecordVersion& record) { return xxh3(record.key) * (2 * record.version + 1); }
}  // namespace

void RecordTotals::add(const RecordVersion& record) {
  ++records;
  bytes += record.bytes();
  digest += digest_term(record);
}

void RecordTotals::remove(const RecordVersion& record) {
  --records;
  bytes -= record.bytes();
  digest -= digest_term(record);
}

void RecordTree::put(PackedRecordPtr record, const PackedRecord* replaced) {
  if (record->deleted() && !replaced) return;
  if (replaced) totals_.remove(replaced->view());
  if (!record->deleted()) totals_.add(record->view());
  if (!replaced && would_overwrite_purge(record->sort_key())) preserve();
  gaps_->note_change(*record);
  recent_.note_change(record);
  view_.buffers.front().put(std::move(record));
}

void RecordTree::preserve() {
  if (seal() > 0) preserved_[1] = true;
  purges_.unpreserved = false;
}

void RecordTree::purge(ByteView sort_key, Version version, std::uint64_t bytes) {
  view_.buffers.front().put(PackedRecord::make({sort_key, version, ValueKind::purge, ByteView()}));
  purges_ = {purges_.bytes + bytes, true};
}

// A buffer has one version of each key. Without the purge, the older versions would be visible again.
bool RecordTree::would_overwrite_purge(ByteView sort_key) const {
  auto has_purge = [sort_key](const RecordMap& buffer) {
    const PackedRecord* found = buffer.find(sort_key);
    return found && found->view().kind == ValueKind::purge;
  };
  return purges_.unpreserved && std::ranges::any_of(view_.buffers, has_purge);
}

std::size_t RecordTree::seal() {
  if (view_.buffers.front().size() > 0) {
    view_.buffers.emplace(view_.buffers.begin());
    preserved_.insert(preserved_.begin(), false);
  }
  return view_.buffers.size() - 1;
}

void RecordTree::unseal() {
  std::vector<RecordMap>& buffers = view_.buffers;
  while (buffers.size() > 1 && !preserved_[1]) {
    for (RecordMap::Cursor newer(buffers[0], ByteView()); newer.get(); newer.next())
      buffers[1].put(PackedRecordPtr(newer.get()));
    buffers.erase(buffers.begin());
    preserved_.erase(preserved_.begin());
  }
}

void RecordTree::replace(std::size_t buffers, std::span<const TablePtr> tables, TablePtr merged, Version dropped) {
  CHECK(buffers < view_.buffers.size());
  view_.buffers.resize(view_.buffers.size() - buffers);
  preserved_.resize(view_.buffers.size());
  std::vector<TablePtr> list = *view_.tables;
  const auto first = std::search(list.begin(), list.end(), tables.begin(), tables.end());
  CHECK((tables.empty() || first != list.end()) && (buffers == 0 || first == list.begin()));
  const auto place = list.erase(first, first + std::ssize(tables));
  if (merged) list.insert(place, std::move(merged));
  view_.tables = std::make_shared<const std::vector<TablePtr>>(std::move(list));
  view_.complete_after = std::max(view_.complete_after, dropped);
  recent_.clear();
}

void RecordTree::restore(RecordTotals totals, std::vector<TablePtr> tables, Version complete_after) {
  *this = RecordTree();
  totals_ = totals;
  view_.tables = std::make_shared<const std::vector<TablePtr>>(std::move(tables));
  view_.complete_after = complete_after;
}

std::optional<PackedRecordPtr> RecordTree::find_cached(const KeyView& key) const {
  const SortKey sort_key(key);
  if (const PackedRecordPtr* known = recent_.find(sort_key.view())) return *known;
  RecordLookup lookup(view_, key);
  if (!lookup.ready()) return std::nullopt;
  recent_.add(sort_key.view(), lookup.record());
  return lookup.record();
}

std::unique_ptr<RecordCursor> RecordTree::scan(const Id& partition_key, ByteView from, ByteView end) const {
  return std::make_unique<RecordCursor>(view_, RecordRange::of(partition_key, from, end), CursorOptions{.gaps = gaps_});
}

void RecordTree::scan(std::unique_ptr<RecordCursor>& cursor, const Id& partition_key, ByteView from,
                      ByteView end) const {
  if (!cursor) cursor = scan(partition_key, from, end);
  cursor->replace_view(view_, gaps_);
  cursor->seek(partition_key, from, end);
}

const PackedRecord* RecordTree::find(const KeyView& key) const {
  CHECK(view_.tables->empty());
  return RecordLookup(view_, key).record().get();
}

void RecordTree::visit(const KeyView& from, const std::function<bool(const PackedRecord&)>& f) const {
  CHECK(view_.tables->empty());
  for (RecordCursor cursor(view_, RecordRange::between(from), CursorOptions());; cursor.next()) {
    while (!cursor.ready()) continue;
    if (cursor.done() || !f(*cursor.record())) return;
  }
}

std::size_t RecordTree::buffer_bytes() const {
  std::size_t bytes = 0;
  for (const RecordMap& buffer : view_.buffers) bytes += buffer.footprint();
  return bytes;
}

}  // namespace vnetfs::dht
