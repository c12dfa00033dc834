#include "node/model/schema/edit_records.h"

#include <algorithm>

namespace vnetfs::node {

namespace {

// A record is closed when it has this size; one more piece may have been added.
constexpr std::size_t kEditRecordBytes = 120 * kKiB;
static_assert(2 * kEditRecordBytes + kKiB <= kRecordValueMax);
constexpr dht::ScanLimits kEditsPage{.records = 1024, .bytes = 512 * kKiB};

Error unreadable_edit() { return Error(Code::damaged, "a recent change of the file cannot be read"); }

Status apply_encoded(ByteView encoded, Patches& patches) {
  const Result<Patches> change = Patches::decode(encoded);
  if (!change.ok() || change->log) return unreadable_edit();
  for (const auto& [offset, bytes] : change->all()) patches.write(offset, bytes);
  return Status();
}

// Applies the file's records from this number on. `stale` if one is missing, or the first does not follow `after`.
Task<Status> read_edits(dht::Records& records, const Inode& file, std::uint64_t number,
                        std::optional<chunker::Etag> after, Patches& patches, Duration timeout) {
  const ByteVector end = edit_key(file.id, file.edits->end).name;
  for (ByteVector from = edit_key(file.id, number).name; !from.empty() && number < file.edits->end;) {
    // One record tells whether the others are of any use.
    dht::ScanLimits limits = kEditsPage;
    if (after) limits.records = 1;
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await records.scan(file.id, std::move(from), end, limits, timeout));
    for (const dht::Record& stored : page.records) {
      if (edit_number_in(stored.key) != number++) co_return Code::stale;
      const Result<EditRecord> record = decode_record<EditRecord>(stored.value);
      if (!record.ok()) co_return unreadable_edit();
      if (std::exchange(after, std::nullopt).value_or(record->before) != record->before) co_return Code::stale;
      CO_RETURN_IF_ERROR(apply_encoded(record->patches, patches));
    }
    from = std::move(page.next);
  }
  co_return number == file.edits->end ? Status() : Status(Code::stale);
}

}  // namespace

dht::Key edit_key(const Id& file, std::uint64_t number) {
  std::array<std::uint8_t, sizeof(number)> name{};
  for (auto byte = name.rbegin(); byte != name.rend(); ++byte, number >>= 8) *byte = static_cast<std::uint8_t>(number);
  return key_of(file, RecordKind::edit, name);
}

std::optional<std::uint64_t> edit_number_in(const dht::Key& key) {
  const std::optional<ByteView> name = name_in(key, RecordKind::edit);
  if (!name || name->size() != sizeof(std::uint64_t)) return std::nullopt;
  std::uint64_t number = 0;
  for (const std::uint8_t byte : *name) number = number << 8 | byte;
  return number;
}

std::vector<ByteVector> make_edit_records(const Patches& change, const chunker::Etag& before, EditRecords& edits) {
  std::vector<Patches> parts(1);
  for (const auto& [offset, bytes] : change.all()) {
    for (std::size_t at = 0; at < bytes.size(); at += kEditRecordBytes) {
      if (parts.back().encoded_size() >= kEditRecordBytes) parts.emplace_back();
      parts.back().write(offset + at, ByteView(bytes).subspan(at, std::min(kEditRecordBytes, bytes.size() - at)));
      ++edits.ranges;
    }
  }
  std::vector<ByteVector> records;
  for (const Patches& part : parts) {
    records.push_back(encode_record(EditRecord{before, part.encode()}));
    edits.bytes += records.back().size();
    ++edits.end;
  }
  return records;
}

Status apply_edit_record(ByteView record, Patches& patches) {
  const Result<EditRecord> edit = decode_record<EditRecord>(record);
  return edit.ok() ? apply_encoded(edit->patches, patches) : unreadable_edit();
}

Task<Status> add_edits(dht::Records& records, const Inode& file, ByteVector& content, Duration timeout) {
  if (!file.edits) co_return Status();
  CO_ASSIGN_OR_RETURN(Patches patches, Patches::decode(content));
  const Status read = co_await read_edits(records, file, file.edits->first, std::nullopt, patches, timeout);
  if (read.ok()) content = patches.encode();
  if (!read.is(Code::stale)) co_return read;
  // Records are erased only after the inode has ceased to name them.
  CO_ASSIGN_OR_RETURN(const auto stored, co_await records.get(key_of(file.id, RecordKind::header), timeout));
  const Result<Inode> now = stored ? decode_record<Inode>(stored->value) : Result<Inode>(Code::not_found);
  const bool named = now.ok() && now->edits && now->edits->first == file.edits->first;
  co_return named ? Error(Code::damaged, "recent changes of the file are lost")
                  : Error(Code::stale, "the changes of the file were folded meanwhile");
}

Task<Result<std::optional<Patches>>> edits_since(dht::Records& records, const Inode& file, KnownContent known,
                                                 Duration timeout) {
  // After a compaction, the client should read the new chunks.
  const bool same_chunks = file.manifest && file.manifest->etag == known.manifest;
  if (file.etag == known.etag && same_chunks) co_return Patches();
  if (file.etag == known.etag || !file.edits) co_return std::nullopt;
  const bool among = file.edits->first <= known.next_edit && known.next_edit < file.edits->end;
  const std::uint64_t from = among ? known.next_edit : file.edits->first;
  Patches later;
  const Status read = co_await read_edits(records, file, from, known.etag, later, timeout);
  if (read.is(Code::stale)) co_return std::nullopt;
  CO_RETURN_IF_ERROR(read);
  co_return later;
}

}  // namespace vnetfs::node
