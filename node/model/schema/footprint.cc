#include "node/model/schema/footprint.h"

#include <algorithm>

#include "base/hash.h"
#include "node/model/schema/attempt.h"
#include "node/model/schema/chunk_record.h"
#include "node/model/schema/departure.h"
#include "node/model/schema/last_batch.h"
#include "node/model/schema/patches.h"
#include "node/model/schema/session.h"
#include "node/model/schema/trash.h"
#include "node/model/schema/xattrs.h"

namespace vnetfs::node {

namespace {

// Usual ACLs and S3 metadata fit, so that the usage of most trees is the sum of their sizes.
constexpr std::uint64_t kAttributeBytesFree = 1 * kKiB;

std::uint64_t attribute_bytes(const Attributes& attributes) {
  std::uint64_t bytes = attributes.object ? attributes.object->bytes() : 0;
  for (const Xattr& xattr : attributes.xattrs) bytes += xattr.name.size() + xattr.value.size() + kXattrOverhead;
  return bytes;
}

Footprint header_footprint(ByteView value) {
  if (const Result<Inode> inode = decode_record<Inode>(value); inode.ok()) return footprint_of(*inode);
  Result<DirectoryHeader> header = decode_record<DirectoryHeader>(value);
  return header.ok() ? footprint_of(to_inode(std::move(*header))) : Footprint();
}

Footprint entry_footprint(ByteView value) {
  const Result<Entry> entry = decode_entry(value);
  return entry.ok() ? footprint_of(*entry) : Footprint();
}

Footprint trash_footprint(ByteView key_name, ByteView value) {
  const Result<TrashRecord> record = decode_record<TrashRecord>(value);
  if (!record.ok()) return {};
  Footprint kept = record->header.empty() ? entry_footprint(record->entry) : header_footprint(record->header);
  if (record->tenant) kept.tenant = record->tenant;
  kept.bytes += key_name.size() + record->path.size();
  return kept;
}

// A tenant cannot delete snapshots, so it is not charged for a chunk that only they need.
Footprint chunk_footprint(ByteView value) {
  const Result<ChunkRecord> chunk = decode_record<ChunkRecord>(value);
  if (!chunk.ok() || chunk->held_by) return {};
  const std::uint64_t size = chunk->stripe ? chunk->stripe->layout.stored_size : chunk->stored_size;
  return {chunk->tenant, kRecordFootprint + (chunk->held() ? size : 0)};
}

template <class Record>
Footprint fixed_footprint(ByteView value, std::uint64_t bytes = kRecordFootprint) {
  const Result<Record> record = decode_record<Record>(value);
  return record.ok() ? Footprint{record->tenant, bytes} : Footprint();
}

Footprint operation_footprint(ByteView key_name, ByteView value) {
  const std::uint64_t bytes = Id::kSize + key_name.size() + value.size();
  static_assert(sizeof(OperationId) < Id::kSize);
  if (key_name.size() == 1 + sizeof(OperationId)) return fixed_footprint<OperationRecord>(value, bytes);
  if (is_last_batch(key_name)) return fixed_footprint<LastBatch>(value, bytes);
  // These two have names of the same form.
  if (value.size() < Id::kSize) return fixed_footprint<CancelledAttempt>(value, bytes);
  return fixed_footprint<Departure>(value, bytes);
}

Footprint stored_footprint(ByteView encoded) {
  const Result<Footprint> stored = decode_record<Footprint>(encoded);
  return stored.ok() ? *stored : Footprint();
}

}  // namespace

TenantTag tenant_tag(std::string_view tenant) { return tenant.empty() ? TenantTag() : xxh3(as_bytes(tenant)); }

std::uint64_t quota_bytes_of(const Inode& file) {
  return file.size + (std::max(attribute_bytes(file.attributes), kAttributeBytesFree) - kAttributeBytesFree);
}

Footprint footprint_of(const Inode& file) {
  std::uint64_t bytes = kNameFootprint + attribute_bytes(file.attributes) + file.target.size();
  if (file.settings) bytes += file.settings->document_bytes();
  if (file.manifest) bytes += file.manifest->records.size() * chunker::kRecordSize + file.uploads.size() * Id::kSize;
  // The inode does not tell the size of its patches.
  if (file.uses_content_record()) bytes += std::min<std::uint64_t>(file.size, kPatchesMax);
  if (file.edits) bytes += file.edits->bytes + (file.edits->end - file.edits->first) * 2 * Id::kSize;
  return {file.tenant, bytes};
}

Footprint footprint_of(const Entry& entry) {
  if (entry.inode) return footprint_of(*entry.inode);
  return entry.kind == EntryKind::linked ? Footprint{entry.tenant, kNameFootprint} : Footprint();
}

Footprint footprint_of(ByteView key_name, ByteView value) {
  if (name_in(key_name, RecordKind::entry)) return entry_footprint(value);
  if (name_in(key_name, RecordKind::header)) return header_footprint(value);
  if (name_in(key_name, RecordKind::trash)) return trash_footprint(key_name, value);
  if (name_in(key_name, RecordKind::chunk)) return chunk_footprint(value);
  if (name_in(key_name, RecordKind::reference)) return fixed_footprint<Reference>(value);
  if (name_in(key_name, RecordKind::upload)) return fixed_footprint<Upload>(value);
  if (name_in(key_name, RecordKind::open_file)) return fixed_footprint<OpenFileRecord>(value, Id::kSize + value.size());
  if (name_in(key_name, RecordKind::session)) return fixed_footprint<SessionRecord>(value, kSessionFootprint);
  // Each lock can have a LockHold.
  if (name_in(key_name, RecordKind::locks)) return fixed_footprint<FileLocks>(value, Id::kSize + 2 * value.size());
  if (name_in(key_name, RecordKind::operation)) return operation_footprint(key_name, value);
  if (name_in(key_name, RecordKind::ledger_footprint)) return stored_footprint(value);
  if (const auto name = name_in(key_name, RecordKind::pending_events); name && name->size() > kPendingEventsIdBytes)
    return stored_footprint(name->subspan(kPendingEventsIdBytes));
  return {};
}

}  // namespace vnetfs::node
