#include "node/model/schema/readable.h"

#include "node/model/schema/keys.h"
#include "node/model/schema/record_codec.h"
#include "node/model/schema/snapshot.h"
#include "node/model/schema/trash.h"

namespace vnetfs::node {

namespace {

template <class T>
bool is_readable_as(ByteView value, bool fully) {
  if (!fully) return !value.empty() && reads_format<T>(value.front());
  if constexpr (std::is_same_v<T, Entry>) return decode_entry(value).ok();
  const Result<T> record = decode_record<T>(value);
  if constexpr (std::is_same_v<T, TrashRecord>) return record.ok() && decode_entry(record->entry).ok();
  return record.ok();
}

bool is_readable_record(ByteView name, ByteView value, bool fully) {
  if (name_in(name, RecordKind::entry)) return is_readable_as<Entry>(value, fully);
  if (name_in(name, RecordKind::trash)) return is_readable_as<TrashRecord>(value, fully);
  if (name_in(name, RecordKind::snapshot)) return is_readable_as<SnapshotRecord>(value, fully);
  if (name.size() != 1) return true;
  if (name_in(name, RecordKind::fork)) return is_readable_as<PartFork>(value, fully);
  if (!name_in(name, RecordKind::header)) return true;
  return is_readable_as<DirectoryHeader>(value, fully) || is_readable_as<Inode>(value, fully);
}

}  // namespace

bool has_known_format(ByteView name, ByteView value) { return is_readable_record(name, value, false); }

Status check_readable(const Id& partition_key, ByteView name, ByteView value) {
  if (is_readable_record(name, value, true)) return Status();
  return Error(Code::damaged,
               "a record of " + partition_key.short_hex() + " cannot be read; run 'vortex doctor --deep'");
}

}  // namespace vnetfs::node
