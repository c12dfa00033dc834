#include "node/server/namespace/namespace_plan.h"

#include <algorithm>

#include "dht/partition/limits.h"
#include "node/model/schema/inheritance.h"
#include "node/model/schema/journal_record.h"
#include "node/model/schema/session.h"
#include "node/model/schema/upload_series.h"
#include "node/server/namespace/tree.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kPartsMax = (std::size_t(2) << kPartDepthMax) - 1;
static_assert(2 * kPartsMax + 64 <= dht::kBatchItemsMax && kPartsMax < dht::kParticipantsMax);

bool holds_file(const dht::Key& key) { return name_in(key, RecordKind::entry) || name_in(key, RecordKind::header); }
}  // namespace

TenantTag NamespacePlan::tenant(TenantTag previous) const {
  if (const TenantTag own = callers_tenant()) return own;
  return previous ? previous : tenant_tag_at(targets_.front()->path);
}

void NamespacePlan::write(dht::Key key, ByteVector value) {
  CHECK_MSG(!holds_file(key), "a change without a description would bypass all protections");
  BatchPlan::write(std::move(key), std::move(value));
}

void NamespacePlan::erase(dht::Key key) {
  CHECK_MSG(!holds_file(key), "a removal without a description would bypass all protections");
  BatchPlan::erase(std::move(key));
}

PlannedChange& NamespacePlan::describe(Action action, ChangedName at, std::optional<Inode> before,
                                       std::optional<Inode> after) {
  CHECK_MSG(!before || !after || (before->id == after->id && before->type == after->type),
            "a change concerns one file");
  CHECK_MSG(!after || !after->attributes.label || after->links <= 1, "a version could be changed through another name");
  changes_.emplace_back(action, std::move(at), std::move(before), std::move(after));
  if (const NewDirectory* made = new_directory(changes_.back().at.directory)) changes_.back().charged_to = made->below;
  return changes_.back();
}

PlannedChange& NamespacePlan::add(Action action, const ChangeTarget& by, const EntryLocation& at, EntryKind kind,
                                  Inode file) {
  CHECK(kind != EntryKind::directory && file.type != FileType::directory);
  write_entry(at, kind == EntryKind::inode ? entry_with(file) : entry_of(kind, file.id, file.type));
  if (kind == EntryKind::linked) write_inode(file);
  return describe(action, {by, at}, std::nullopt, std::move(file));
}

PlannedChange& NamespacePlan::add_directory(Action action, const ChangeTarget& by, const EntryLocation& at,
                                            DirectoryHeader header) {
  CHECK_MSG(header.parent == at.directory && header.name == at.name, "a header leads back to its entry");
  write_directory(header);
  write_entry(at, entry_of(EntryKind::directory, header.id, FileType::directory));
  return describe(action, {by, at}, std::nullopt, to_inode(std::move(header)));
}

PlannedChange& NamespacePlan::update(Action action, const ChangeTarget& by, const Slot& slot, LoadedInode before,
                                     Inode after) {
  unchanged(slot);
  if (slot.entry.kind == EntryKind::inode && after.edits) {
    separate_inode(&slot.location, after);
  } else if (slot.entry.kind == EntryKind::inode) {
    write_entry(slot.location, entry_with(after));
  } else {
    require_version(before.key, before.version);
    write_inode(after);
  }
  PlannedChange& change = describe(action, {by, slot.location}, std::move(before.inode), std::move(after));
  change.nameless = slot.nameless;
  return change;
}

PlannedChange& NamespacePlan::update_directory(Action action, const ChangedName& at, const LoadedHeader& before,
                                               DirectoryHeader after) {
  unleased(after.id);
  require_version(before.key, before.version);
  write_header(after);
  return describe(action, at, to_inode(before.header), to_inode(std::move(after)));
}

PlannedChange& NamespacePlan::remove(Action action, const ChangeTarget& by, const Slot& slot, LoadedInode before,
                                     std::optional<Inode> after) {
  CHECK_MSG(slot.entry.id == before.inode.id && !slot.nameless, "only a name of the file can be removed");
  erase_entry(slot);
  if (slot.entry.kind == EntryKind::linked) {
    require_version(before.key, before.version);
    if (!after) BatchPlan::erase(before.key);
  }
  if (after) write_inode(*after);
  return describe(action, {by, slot.location}, std::move(before.inode), std::move(after));
}

// In an exchange, the other change overwrites the entry, and may have done so already.
void NamespacePlan::vacate(const Move& move) {
  const EntryLocation& from = move.from.location;
  if (move.action != Action::exchange) return erase_entry(move.from);
  require_version(from.key(), move.from.version);
  if (move.from.entry.kind == EntryKind::linked) erase(link_key(move.from.entry.id, from.directory, from.name));
}

PlannedChange& NamespacePlan::move(const Move& move, LoadedInode before, Inode after) {
  PlannedChange& change = add(move.action, move.target, move.to, move.from.entry.kind, std::move(after));
  vacate(move);
  if (move.from.entry.kind == EntryKind::linked) require_version(before.key, before.version);
  change.before = std::move(before.inode);
  change.from.emplace(move.source, move.from.location);
  return change;
}

PlannedChange& NamespacePlan::move_directory(const Move& move, const LoadedHeader& before, DirectoryHeader after) {
  after.parent = move.to.directory;
  after.name = move.to.name;
  write_entry(move.to, move.from.entry);
  vacate(move);
  PlannedChange& change = update_directory(move.action, {move.target, move.to}, before, std::move(after));
  change.from.emplace(move.source, move.from.location);
  return change;
}

void NamespacePlan::set_modified(const ChangeTarget& directory, FileTime at) {
  write(key_of(directory.directory.id, RecordKind::modified), encode_record(PartModified{at}));
  const Inode inode{.id = directory.directory.id, .type = FileType::directory};
  if (changes_.empty()) describe(Action::attributes, directory, inode, inode);
}

void NamespacePlan::separate_inode(const EntryLocation* entry, const Inode& file) {
  if (entry != nullptr) write_entry(*entry, entry_of(EntryKind::linked, file.id, file.type));
  write_inode(file);
}

void NamespacePlan::write_inode(Inode file) {
  file.tenant = tenant(file.tenant);
  BatchPlan::write(key_of(file.id, RecordKind::header), encode_record(file));
}

void NamespacePlan::erase_inode(const Inode& file) {
  CHECK_MSG(file.links == 0, "an entry would lose its inode");
  BatchPlan::erase(key_of(file.id, RecordKind::header));
}

void NamespacePlan::write_root(const DirectoryHeader& header) {
  CHECK_MSG(header.id == kRootDirectory, "any other directory needs an entry and a description");
  require_absent(key_of(kRootDirectory, RecordKind::header));
  write_directory(header);
}

void NamespacePlan::charge(const Slot& slot, LoadedInode file, TenantTag payer) {
  unchanged(slot);
  Entry entry = slot.entry;
  if (std::exchange(entry.inode ? entry.inode->tenant : entry.tenant, payer) != payer)
    BatchPlan::write(slot.location.key(), encode_record(entry));
  if (entry.inode || std::exchange(file.inode.tenant, payer) == payer) return;
  require_version(file.key, file.version);
  BatchPlan::write(file.key, encode_record(file.inode));
}

void NamespacePlan::charge(LoadedHeader directory, TenantTag payer) {
  if (std::exchange(directory.header.tenant, payer) != payer) serialize_on(directory);
}

void NamespacePlan::serialize_on(const LoadedHeader& directory) {
  require_version(directory.key, directory.version);
  BatchPlan::write(directory.key, encode_record(directory.header));
}

bool NamespacePlan::adds_to(const Id& directory) const {
  return std::ranges::any_of(
      changes_, [&](const PlannedChange& each) { return !each.takes_name() && each.at.directory == directory; });
}

const NamespacePlan::NewDirectory* NamespacePlan::new_directory(const Id& id) const {
  for (const NewDirectory& each : new_directories)
    if (each.header.id == id) return &each;
  return nullptr;
}

Fate NamespacePlan::fate_of(const Id& file) const {
  const auto found = std::ranges::find(fates_, file, &std::pair<Id, Fate>::first);
  return found == fates_.end() ? Fate::deleted : found->second;
}

// Requires that there is nothing between the entries that the plan erases.
void NamespacePlan::require_emptied(const Id& partition_key) {
  std::vector<ByteVector> ends(1, end_of(RecordKind::entry));
  for (const dht::Write& each : writes()) {
    if (each.key.partition_key != partition_key || !name_in(each.key, RecordKind::entry)) continue;
    CHECK_MSG(!each.value, "an entry would outlive its directory");
    ends.push_back(each.key.name);
  }
  std::ranges::sort(ends);
  dht::Key from = key_of(partition_key, RecordKind::entry);
  for (ByteVector& end : ends) {
    empty_.push_back(require_empty(from, end));
    from.name = std::move(end);
    from.name.push_back(0);
  }
}

void NamespacePlan::in_part(const EntryLocation& location) {
  auto same = [&location](const auto& part) {
    return part.second.partition_key == location.partition_key && part.second.part_version == location.part_version;
  };
  if (std::ranges::any_of(parts_, same) || new_directory(location.directory)) return;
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
  if (std::ranges::contains(unleased_, directory)) return;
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
  if (new_directory(location.directory)) return;
  if (location.part.depth == 0) unleased(location.directory);
  write(key_of(location.partition_key, RecordKind::modified), encode_record(PartModified{now}));
}

void NamespacePlan::write_entry(const EntryLocation& location, Entry entry) {
  if (entry.inode) entry.inode->tenant = tenant(entry.inode->tenant);
  CHECK_MSG(!entry.inode || !entry.inode->edits, "edit records are beside an inode record");
  if (entry.kind == EntryKind::linked) entry.tenant = tenant(entry.tenant);
  BatchPlan::write(location.key(), encode_record(entry));
  if (entry.kind == EntryKind::linked) write(link_key(entry.id, location.directory, location.name), ByteVector());
}

void NamespacePlan::erase_entry(const Slot& slot) {
  require_version(slot.location.key(), slot.version);
  BatchPlan::erase(slot.location.key());
  if (slot.entry.kind == EntryKind::linked) erase(link_key(slot.entry.id, slot.location.directory, slot.location.name));
}

void NamespacePlan::write_header(DirectoryHeader header) {
  header.tenant = tenant(header.tenant);
  BatchPlan::write(key_of(header.id, RecordKind::header), encode_record(header));
}

void NamespacePlan::write_directory(const DirectoryHeader& header) {
  write_header(header);
  write(key_of(header.id, RecordKind::part),
        encode_record(PartHeader{header.id, Part(), Inheritance::of(header).empty()}));
}

void NamespacePlan::write_content(const Id& partition_key, const Inode& inode, const ByteVector& bytes) {
  // The same encoding as encode_record() of a SmallContent, without copying the bytes.
  ByteVector value;
  value.reserve(sizeof(SmallContent) + bytes.size());
  value.push_back(SmallContent::kFormat);
  Encoder encoder(value);
  encoder(inode.content_record_etag(), bytes);
  write(key_of(partition_key, RecordKind::content, inode.id.bytes), std::move(value));
}

void NamespacePlan::operation(const EntryLocation& location, const Change& change, const Id& id, std::uint64_t version,
                              FileTime now) {
  operation(location, change, OperationRecord{.at = now, .id = id, .version = version});
}

void NamespacePlan::operation(const EntryLocation& location, const Change& change, const Inode& result, FileTime now) {
  operation(location, change,
            OperationRecord{now, result.id, result.version, result.size, result.etag, result.attributes.label});
}

void NamespacePlan::operation(const EntryLocation& location, const Change& change, OperationRecord record) {
  if (!change.operation) return;
  dht::Key key = key_of(location.partition_key, RecordKind::operation, *change.operation);
  operation_ = require_absent(key);
  operation_part_ = location.part;
  record.tenant = callers_tenant();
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
    record.tenant = step.target->caller.tenant();
    dht::Key key = key_of(location.partition_key, RecordKind::operation, step.operation);
    steps_.push_back(require_absent(key));
    write(std::move(key), encode_record(record));
  }
}

bool NamespacePlan::step_known(std::size_t failed) const { return std::ranges::contains(steps_, failed); }

PlannedChange& NamespacePlan::remove_directory(Action action, const ChangeTarget& by, const Slot& slot,
                                               DirectoryHeader header, const std::vector<PartState>& parts) {
  CHECK_MSG(!parts.empty(), "a directory would be removed without a proof that it is empty");
  const Id directory = slot.entry.id;
  erase_entry(slot);
  require_exists(key_of(directory, RecordKind::header));
  BatchPlan::erase(key_of(directory, RecordKind::header));
  unleased(directory);
  snapshots_ = require_empty(key_of(directory, RecordKind::snapshot), end_of(RecordKind::snapshot));
  for (const PartState& part : parts) {
    const bool open = part.fork == 0;
    dht::Key marker = key_of(part.partition_key, open ? RecordKind::part : RecordKind::fork);
    if (open) require_exists(marker);
    erase(std::move(marker));
    const bool used = open || part.moving;
    if (used) require_emptied(part.partition_key);
    if (used || part.modified) erase(key_of(part.partition_key, RecordKind::modified));
  }
  return describe(action, {by, slot.location}, to_inode(std::move(header)), std::nullopt);
}

void NamespacePlan::release_content(Tree& tree, const Id& partition_key, const Inode& inode,
                                    const std::optional<chunker::Manifest>& kept,
                                    const std::optional<EditRecords>& kept_edits) {
  if (inode.has_content_record()) erase(key_of(partition_key, RecordKind::content, inode.id.bytes));
  const bool keeps_chunks = !inode.manifest || inode.borrowed || kept == inode.manifest;
  if (keeps_chunks && !inode.edits) return;
  const std::optional<ChunkId> chunk = only_chunk_of(*inode.manifest);
  const bool has_one_reference = chunk && !kept && inode.uploads.size() == 1 && !in_series(inode.uploads.front());
  if (has_one_reference && !inode.edits && tree.partition_keys().are_near(*chunk, partition_key))
    return erase(reference_key(*chunk, inode.uploads.front()));
  Release release{tree.wall_now(), inode.id, inode.uploads, *inode.manifest, keeps_chunks ? inode.manifest : kept};
  if (inode.edits) {
    release.first_edit = inode.edits->first;
    release.end_edit = kept_edits ? kept_edits->first : inode.edits->end;
    CHECK(release.first_edit <= release.end_edit && release.end_edit <= inode.edits->end);
  }
  dht::Key key = key_of(partition_key, RecordKind::release, tree.env().random().id().bytes);
  releases_.push_back(key);
  write(std::move(key), encode_record(release));
}

bool NamespacePlan::has_entries(std::size_t failed) const { return std::ranges::contains(empty_, failed); }

const EntryLocation* NamespacePlan::part_missing(std::size_t failed) const {
  for (const auto& [number, location] : parts_)
    if (number == failed) return &location;
  return nullptr;
}

}  // namespace vnetfs::node
