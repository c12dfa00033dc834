#include "node/server/namespace/namespace_plan.h"

#include <algorithm>

#include "dht/partition/limits.h"
#include "node/model/schema/inheritance.h"
#include "node/model/schema/object_places.h"
#include "node/model/schema/session.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kPartsMax = (std::size_t(2) << kPartDepthMax) - 1;
static_assert(2 * kPartsMax + 64 <= dht::kBatchItemsMax && kPartsMax < dht::kParticipantsMax);
}  // namespace

void NamespacePlan::alters(const std::string& name, const Inode& file, Effect effect) {
  // Not by its path, which a handle or the id of a directory can hide.
  if (effect != Effect::harmless && version_name_of(file) == name) manages("change or delete versions of objects");
  if (file.lock) locked_.push_back({name, file, effect});
  alters_unlocked_ = alters_unlocked_ || !file.lock;
}

void NamespacePlan::in_part(const EntryLocation& location) {
  auto same = [&location](const auto& part) {
    return part.second.partition_key == location.partition_key && part.second.part_version == location.part_version;
  };
  if (std::ranges::any_of(parts_, same)) return;
  dht::Key header = key_of(location.partition_key, RecordKind::part);
  const std::size_t number = location.part_version == 0 ? require_exists(std::move(header))
                                                        : require_version(std::move(header), location.part_version);
  parts_.emplace_back(number, location);
}

void NamespacePlan::unchanged(const Slot& slot) {
  if (slot.nameless) return;
  in_part(slot.location);
  if (slot.entry.kind == EntryKind::inode && slot.location.part.depth == 0)
    require_absent(key_of(slot.location.directory, RecordKind::exclusive_lease));
  require_version(slot.location.key(), slot.version);
}

void NamespacePlan::locked_by(const Id& file, const Id& hold) { lock_ = require_exists(lock_hold_key(file, hold)); }

void NamespacePlan::unleased(const Id& directory) {
  if (std::ranges::find(unleased_, directory) != unleased_.end()) return;
  unleased_.push_back(directory);
  require_absent(key_of(directory, RecordKind::write_lease));
}

std::size_t NamespacePlan::name_free(const EntryLocation& location) {
  // This comes first: the holder may have removed the entry that is found.
  if (location.part.depth == 0) unleased(location.directory);
  if (location.old_partition_key) require_absent(location.old_key());
  return require_absent(location.key());
}

void NamespacePlan::modified(const EntryLocation& location, FileTime now) {
  if (location.part.depth == 0) unleased(location.directory);
  write_modified(location.partition_key, now);
}

void NamespacePlan::write_modified(const Id& partition_key, FileTime at) {
  write(key_of(partition_key, RecordKind::modified), encode_record(PartModified{at}));
}

JournalChange& NamespacePlan::reports(ChangeKind kind, const EntryLocation& at, const ChangedFile& file) {
  journal.changes.push_back({.kind = kind, .file = file, .at = journal.name(at.directory, at.name)});
  return journal.changes.back();
}

void NamespacePlan::reports(ChangeKind kind, const Slot& slot, const Inode& file) {
  if (file.links == 0) return;
  JournalChange& change = reports(kind, slot.location, ChangedFile::of(file));
  change.other_names = slot.nameless || file.links > 1;
  if (slot.nameless) change.at.reset();
}

void NamespacePlan::write_entry(const EntryLocation& location, const Entry& entry) {
  write(location.key(), encode_record(entry));
  if (entry.kind == EntryKind::linked) write(link_key(entry.id, location.directory, location.name), ByteVector());
}

void NamespacePlan::erase_entry(const Slot& slot) {
  erase(slot.location.key());
  if (slot.entry.kind == EntryKind::linked) erase(link_key(slot.entry.id, slot.location.directory, slot.location.name));
}

void NamespacePlan::write_directory(const DirectoryHeader& header) {
  write(key_of(header.id, RecordKind::header), encode_record(header));
  write(key_of(header.id, RecordKind::part),
        encode_record(PartHeader{header.id, Part(), Inheritance::of(header).empty()}));
}

void NamespacePlan::write_content(const Id& partition_key, const Inode& inode, const ByteVector& bytes) {
  // The same encoding as encode_record() of a SmallContent, without copying the bytes.
  ByteVector value;
  value.reserve(sizeof(SmallContent) + bytes.size());
  value.push_back(SmallContent::kFormat);
  Encoder encoder(value);
  encoder(inode.etag, bytes);
  write(key_of(partition_key, RecordKind::content, inode.id.bytes), std::move(value));
}

void NamespacePlan::operation(const EntryLocation& location, const Change& change, const Id& id, std::uint64_t version,
                              FileTime now) {
  operation(location, change, OperationRecord{.at = now, .id = id, .version = version});
}

void NamespacePlan::operation(const EntryLocation& location, const Change& change, const Inode& result, FileTime now) {
  operation(location, change, OperationRecord{now, result.id, result.version, result.size, result.etag});
}

void NamespacePlan::operation(const EntryLocation& location, const Change& change, const OperationRecord& record) {
  if (!change.operation) return;
  dht::Key key = key_of(location.partition_key, RecordKind::operation, *change.operation);
  operation_ = require_absent(key);
  operation_part_ = location.part;
  write(std::move(key), encode_record(record));
}

void NamespacePlan::renew_parts(const DirectoryHeader& directory, const std::vector<PartState>& parts) {
  for (const PartState& part : parts) {
    if (part.header == 0) continue;
    dht::Key key = key_of(part.partition_key, RecordKind::part);
    require_version(key, part.header);
    write(std::move(key), encode_record(PartHeader{directory.id, part.part, Inheritance::of(directory).empty()}));
  }
}

void NamespacePlan::steps(const EntryLocation& location, const std::vector<ChangeStep>& all, const Inode& result,
                          FileTime now) {
  CHECK_MSG(result.version >= all.size(), "each step of a change raises the version");
  std::uint64_t version = result.version - all.size();
  for (const ChangeStep& step : all) {
    add_target(*step.target);
    OperationRecord record{.at = now, .id = result.id, .version = ++version, .size = step.size, .etag = step.etag};
    dht::Key key = key_of(location.partition_key, RecordKind::operation, step.operation);
    steps_.push_back(require_absent(key));
    write(std::move(key), encode_record(record));
  }
}

bool NamespacePlan::step_known(std::size_t failed) const { return std::ranges::find(steps_, failed) != steps_.end(); }

void NamespacePlan::remove_directory(const Id& directory, const std::vector<PartState>& parts) {
  CHECK_MSG(!parts.empty(), "a directory would be removed without a proof that it is empty");
  dht::Key header = key_of(directory, RecordKind::header);
  require_exists(header);
  erase(std::move(header));
  unleased(directory);
  snapshots_ = require_empty(key_of(directory, RecordKind::snapshot), end_of(RecordKind::snapshot));
  for (const PartState& part : parts) {
    const bool open = part.fork == 0;
    dht::Key marker = key_of(part.partition_key, open ? RecordKind::part : RecordKind::fork);
    if (open) require_exists(marker);
    erase(std::move(marker));
    const bool used = open || part.moving;
    if (used) empty_.push_back(require_empty(key_of(part.partition_key, RecordKind::entry), end_of(RecordKind::entry)));
    if (used || part.modified) erase(key_of(part.partition_key, RecordKind::modified));
  }
}

void NamespacePlan::release_content(const Id& partition_key, const Inode& inode,
                                    const std::optional<chunker::Manifest>& kept, FileTime now, const Id& release_id) {
  if (inode.has_content_record()) erase(key_of(partition_key, RecordKind::content, inode.id.bytes));
  if (!inode.manifest || kept == inode.manifest) return;
  Release release{.at = now, .inode = inode.id, .uploads = inode.uploads, .manifest = *inode.manifest, .kept = kept};
  dht::Key key = key_of(partition_key, RecordKind::release, release_id.bytes);
  releases_.push_back(key);
  write(std::move(key), encode_record(release));
}

bool NamespacePlan::has_entries(std::size_t failed) const { return std::ranges::find(empty_, failed) != empty_.end(); }

const EntryLocation* NamespacePlan::part_missing(std::size_t failed) const {
  for (const auto& [number, location] : parts_)
    if (number == failed) return &location;
  return nullptr;
}

}  // namespace vnetfs::node
