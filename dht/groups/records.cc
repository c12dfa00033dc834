#include "dht/groups/records.h"

#include <limits>
#include <utility>

#include "base/endian.h"

namespace vnetfs::dht::groups {

namespace {
constexpr std::size_t kEntryHead = 17;

Error malformed(const char* what) { return Error(Code::damaged, std::string("invalid log record: ") + what); }

// Terms only increase, and a replica votes once per term. A base record may be before an older hard state that it has
// overtaken.
void keep_later(raft::HardState& known, raft::HardState heard) {
  if (heard.term > known.term || (heard.term == known.term && !known.vote)) known = std::move(heard);
}

Status take_entry(ReplicaImage& image, const wal::StoredRecord& record) {
  if (record.payload.size() < kEntryHead) return malformed("truncated entry");
  raft::Entry entry{.term = load_le<raft::Term>(record.payload.data()),
                    .index = load_le<Index>(record.payload.data() + 8)};
  std::uint8_t kind = record.payload[16];
  if (kind > static_cast<std::uint8_t>(max_enum_value(raft::EntryKind()))) return malformed("unknown kind of entry");
  entry.kind = static_cast<raft::EntryKind>(kind);
  entry.data = to_vector(record.payload.subspan(kEntryHead));
  if (entry.kind == raft::EntryKind::configuration) {
    ASSIGN_OR_RETURN(auto configuration, decode<raft::Configuration>(entry.data));
    RETURN_IF_ERROR(configuration.validate());
  }
  if (image.base && entry.index <= image.base->index) return Status();
  while (!image.entries.empty() && image.entries.back().index >= entry.index) image.entries.pop_back();
  const bool follows = image.entries.empty() || entry.index == image.entries.back().index + 1;
  image.last_entry_position = record.lsn;
  image.positions.wrote(entry.index, entry.index, record.lsn);
  image.entries.push_back(std::move(entry));
  return follows ? Status() : malformed("missing entries");
}

Status take_base(ReplicaImage& image, const wal::StoredRecord& record) {
  ASSIGN_OR_RETURN(Base base, decode<Base>(record.payload));
  if (base.discard) {
    image.entries.clear();
    image.positions.clear();
  }
  while (!image.entries.empty() && image.entries.front().index <= base.index) image.entries.pop_front();
  image.positions.forget_to(base.index);
  // Nothing of a previous replica on this node remains valid.
  if (image.base && image.base->self != base.self) image.hard_state = raft::HardState();
  keep_later(image.hard_state, base.hard_state);
  image.base = std::move(base);
  image.base_position = record.lsn;
  return Status();
}

Status take_record(ReplicaImage& image, const wal::StoredRecord& record) {
  switch (static_cast<RecordKind>(record.kind)) {
    case RecordKind::hard_state: {
      ASSIGN_OR_RETURN(auto hard_state, decode<raft::HardState>(record.payload));
      keep_later(image.hard_state, std::move(hard_state));
      return Status();
    }
    case RecordKind::entry:
      return take_entry(image, record);
    case RecordKind::cut: {
      if (record.payload.size() != 8) return malformed("truncation record of the wrong size");
      Index from = load_le<Index>(record.payload.data());
      if (from == 0) return malformed("truncation at index 0");
      while (!image.entries.empty() && image.entries.back().index >= from) image.entries.pop_back();
      image.positions.cut(from);
      return Status();
    }
    case RecordKind::base:
      return take_base(image, record);
    case RecordKind::lost: {
      ASSIGN_OR_RETURN(image.lost, decode<DamagedReplica>(record.payload));
      image.damage = image.lost->why;
      return Status();
    }
  }
  return Error(Code::unsupported_version, "log record of an unknown kind");
}

}  // namespace

void EntryPositions::wrote(Index first, Index last, wal::Lsn at) {
  cut(first);
  batches_.push_back(Batch{last, at});
}

void EntryPositions::cut(Index from) {
  while (batches_.size() > 1 && batches_[batches_.size() - 2].last >= from - 1) batches_.pop_back();
  if (!batches_.empty() && batches_.back().last >= from) batches_.back().last = from - 1;
}

void EntryPositions::forget_to(Index index) {
  while (!batches_.empty() && batches_.front().last <= index) batches_.pop_front();
}

std::optional<wal::Lsn> EntryPositions::behind(Index index) const {
  for (const Batch& batch : batches_)
    if (batch.last > index) return batch.at;
  return std::nullopt;
}

void Batch::add(RecordKind kind, ByteVector bytes, raft::Content content) {
  bytes_ += wal::record_bytes(bytes.size() + content.size());
  records_.push_back(Item{kind, std::move(bytes), std::move(content)});
}

std::size_t Batch::cost(const raft::Entry& entry) { return wal::record_bytes(kEntryHead + entry.data.size()); }

void Batch::add(const raft::Entry& entry) {
  ByteVector bytes(kEntryHead);
  store_le(bytes.data(), entry.term);
  store_le(bytes.data() + 8, entry.index);
  bytes[16] = static_cast<std::uint8_t>(entry.kind);
  add(RecordKind::entry, std::move(bytes), entry.data);
}

std::vector<wal::Record> Batch::records() const {
  std::vector<wal::Record> list;
  list.reserve(records_.size());
  for (const Item& item : records_)
    list.push_back({owner_, static_cast<std::uint16_t>(item.kind), item.bytes, item.content});
  return list;
}

Status ReplicaImageReader::record(const wal::StoredRecord& record) {
  if (record.owner == 0 || record.owner > std::numeric_limits<GroupId>::max())
    return Error(Code::damaged, "a log record belongs to no group");
  ReplicaImage& image = images_[static_cast<GroupId>(record.owner - 1)];
  Status taken = take_record(image, record);
  // Damage in one group does not affect the others.
  if (!taken.ok() && image.damage.empty()) image.damage = taken.error().to_string();
  return Status();
}

}  // namespace vnetfs::dht::groups
