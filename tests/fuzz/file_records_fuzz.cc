// The input as every record of the file system, as a change of a file, as a new entry, as a path, as the target of a
// symbolic link, and as an access control list.
#include "base/check.h"
#include "node/model/protocol/edit_request.h"
#include "node/model/schema/chunk_record.h"
#include "node/model/schema/departure.h"
#include "node/model/schema/edit_records.h"
#include "node/model/schema/journal_record.h"
#include "node/model/schema/keys.h"
#include "node/model/schema/new_entry.h"
#include "node/model/schema/path.h"
#include "node/model/schema/posix_acl.h"
#include "node/model/schema/session.h"
#include "node/model/schema/snapshot.h"
#include "node/model/schema/snapshot_index.h"
#include "node/model/schema/trash.h"
#include "node/model/schema/write_lease.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

// The bytes may differ from the input, whose unknown extensions are gone.
template <class T>
void check_encoding(const T& record) {
  const ByteVector bytes = encode_record(record);
  CHECK(equal(encode_record(*decode_record<T>(bytes)), bytes));
}

template <class T>
void try_record(ByteView input) {
  auto record = decode_record<T>(input);
  if (record.ok()) check_encoding(*record);
}

void try_chunk(ByteView input) {
  auto record = decode_record<ChunkRecord>(input);
  if (!record.ok()) return;
  StoredCopies stored;
  stored.stored_by = record->stored_by;
  auto merged = with_copies(*record, stored, {.required = {0, 0}});
  CHECK(merged.ok());
  CHECK(record->held() || (record->bytes_stored() == 0 && !record->readable()));
  for (const Holder& holder : record->all_holders()) {
    begin_drop(*record, holder.node, holder.shard);
    (void)record->bytes_stored();
    CHECK(record->consistent());
  }
}

void try_trash(ByteView input) {
  (void)trash_label_in(input);
  const dht::Key key = trash_key(Id(), as_text(input), TrashLabel());
  const TrashRange range = trash_range(as_text(input), true);
  CHECK(trash_label_in(key.name) && range.begin <= key.name && key.name < range.end);
  auto rules = parse_snapshot_rules(as_text(input));
  if (!rules.ok()) return;
  auto again = parse_snapshot_rules(format_snapshot_rules(*rules));
  CHECK(again.ok() && *again == *rules);
}

// The input as the content record of a file whose manifest has 1 MiB, and as an index block of its log.
void try_log(ByteView input) {
  WriteLog log = Patches::log_in(input).value_or(WriteLog());
  chunker::Manifest manifest;
  manifest.size = kMiB;
  manifest.etag = log.manifest;
  if (!validate(log, manifest).ok()) return;
  LogIndex index(log, manifest.size);
  (void)index.add_block(input).ok();
  (void)index.add(log.recent).ok();
  for (std::uint64_t at = 0; at < chunker::kFileSizeMax;) {
    const LogIndex::Range range = index.find(at, chunker::kFileSizeMax);
    CHECK(range.length > 0 && (!range.stored || *range.stored + range.length <= manifest.size));
    at += range.length;
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  ByteView input(data, size);
  try_record<DirectoryHeader>(input);
  try_record<PartHeader>(input);
  try_record<PartFork>(input);
  try_record<PartModified>(input);
  try_record<Entry>(input);
  try_record<Inode>(input);
  try_record<SmallContent>(input);
  try_record<EditRecord>(input);
  if (Patches edited; apply_edit_record(input, edited).ok()) CHECK(Patches::decode(edited.encode()).ok());
  try_record<OperationRecord>(input);
  try_record<Upload>(input);
  try_record<Release>(input);
  try_record<Reference>(input);
  try_record<ChunkRecord>(input);
  try_record<SessionRecord>(input);
  try_record<OpenFileRecord>(input);
  try_record<FileLocks>(input);
  try_record<LockHold>(input);
  try_record<WriteLease>(input);
  try_record<Departure>(input);
  try_record<SnapshotRecord>(input);
  try_record<IndexedUpload>(input);
  try_record<TrashRecord>(input);
  try_record<TrashedNames>(input);
  try_record<DirectorySettings>(input);
  try_record<JournalRecord>(input);
  try_trash(input);
  try_chunk(input);
  try_log(input);
  if (auto entry = decode_entry(input); entry.ok()) check_encoding(*entry);
  if (auto receipt = decode<Receipt>(input); receipt.ok()) {
    ReceiptSealer sealer(as_bytes("secret"));
    CHECK(!sealer.sealed(*receipt));
  }
  if (auto patches = Patches::decode(input); patches.ok()) CHECK(equal(patches->encode(), input));
  if (auto order = decode<EditRequest>(input); order.ok()) (void)validate(*order).ok();
  if (auto entry = decode<NewEntry>(input); entry.ok() && validate(*entry).ok() && entry->type != FileType::directory)
    CHECK(decode_entry(encode_record(entry_with(inode_of(*entry)))).ok());
  if (auto path = Path::parse(as_text(input)); path.ok()) {
    auto again = Path::parse(path->to_string());
    CHECK(again.ok() && again->names == path->names);
  }
  if (auto acl = PosixAcl::parse(input); acl.ok()) {
    acl->set_permission_bits(acl->permission_bits());
    CHECK(equal(acl->encode(), input));
  }
  (void)LinkTarget::parse(as_text(input)).ok();
  return 0;
}
