#include "node/managers/recovery/salvage_check.h"

#include <ranges>

#include "node/model/schema/edit_records.h"
#include "node/model/schema/trash.h"
#include "node/server/namespace/tree_types.h"

namespace vnetfs::node {

namespace {

// The inode in an entry, a record of the trash or a record of its own, and the partition key of its content.
std::optional<std::pair<Inode, Id>> file_in(const dht::Record& record) {
  Result<Entry> entry = Code::not_found;
  Id place = record.key.partition_key;
  if (name_in(record.key, RecordKind::entry)) {
    entry = decode_entry(record.value);
  } else if (name_in(record.key, RecordKind::header)) {
    if (auto inode = decode_record<Inode>(record.value); inode.ok()) entry = entry_with(std::move(*inode));
  } else if (name_in(record.key, RecordKind::trash)) {
    const auto trashed = decode_record<TrashRecord>(record.value);
    if (trashed.ok()) entry = decode_entry(trashed->entry);
    if (trashed.ok()) place = trashed->partition_key;
  }
  if (!entry.ok() || !entry->inode) return std::nullopt;
  return std::pair(std::move(*entry->inode), place);
}

dht::Key content_beside(const Id& inode) { return key_of(inode, RecordKind::content, inode.bytes); }

Status unless_stale(Status status) { return status.is(Code::stale) ? Status() : status; }

}  // namespace

// The sections come in order: directories, entries, the trash, contents. A record that changes meanwhile is left alone.
Task<Status> SalvageCheck::run(dht::RecordView view, bool orphans) {
  orphans_ = orphans;
  const dht::Key end = key_of(Id(), RecordKind::chunk);
  dht::RecordCursor cursor(view, dht::RecordRange::between(dht::Key(), end), {.caching = dht::Caching::bypass});
  auto unpacked = [](const dht::PackedRecord& it) {
    return dht::Record{it.key().copy(), it.version(), to_vector(it.value())};
  };
  for (;; cursor.next()) {
    while (!cursor.ready()) CO_RETURN_IF_ERROR(co_await cursor.fetch(env_));
    if (cursor.done()) break;
    CO_ASSIGN_OR_RETURN(const auto record, co_await dht::with_value(cursor.tables(), cursor.record()));
    const Status taken = co_await take(unpacked(*record));
    CO_RETURN_IF_ERROR(unless_stale(taken));
  }
  for (const auto& missing : awaited_) {
    CO_ASSIGN_OR_RETURN(const auto owner, co_await dht::read_record(view, missing.second.key));
    const Status given_up = co_await give_up_content(unpacked(*owner));
    CO_RETURN_IF_ERROR(unless_stale(given_up));
  }
  for (const auto& each : edited_) {
    const Edited& file = each.second;
    if (file.awaited.empty() || awaited_.contains(content_beside(each.first))) continue;
    CO_ASSIGN_OR_RETURN(const auto owner, co_await dht::read_record(view, file.key));
    const Status given_up = co_await give_up_edits(unpacked(*owner), file.awaited);
    CO_RETURN_IF_ERROR(unless_stale(given_up));
  }
  co_return Status();
}

Task<Status> SalvageCheck::take(dht::Record record) {
  const Id partition_key = record.key.partition_key;
  if (const auto number = edit_number_in(record.key)) co_return co_await take_edit(std::move(record), *number);
  if (const auto file = file_in(record); file && file->first.has_content_record()) {
    const Inode& inode = file->first;
    awaited_.emplace(key_of(file->second, RecordKind::content, inode.id.bytes),
                     Owner{record.key, inode.content_record_etag()});
    if (inode.edits) {
      const auto numbers = std::views::iota(inode.edits->first, inode.edits->end);
      edited_[inode.id] = Edited{record.key, {numbers.begin(), numbers.end()}};
    }
  }
  std::optional<Id> directory;
  if (name_in(record.key, RecordKind::entry) && orphans_) directory = partition_key;
  if (record.key == key_of(partition_key, RecordKind::header) && !file_in(record)) directory = partition_key;
  if (record.key == key_of(partition_key, RecordKind::fork)) placed_.insert(partition_key);
  if (record.key == key_of(partition_key, RecordKind::part)) {
    CO_ASSIGN_OR_RETURN(const PartHeader header, decode_record<PartHeader>(record.value));
    parts_[partition_key] = header.part;
    directory = header.directory;
    CO_RETURN_IF_ERROR(co_await note_missing_names(record.key));
  }
  if (directory && placed_.insert(partition_key).second)
    co_return co_await directories_.restore_directory(record, *directory, orphans_);

  if (!name_in(record.key, RecordKind::content)) co_return Status();
  const Result<SmallContent> content = decode_record<SmallContent>(record.value);
  if (!content.ok()) co_return Status();
  auto owners = awaited_.equal_range(record.key);
  if (owners.first == owners.second) co_return co_await adopt_content(std::move(record));
  for (auto owner = owners.first; owner != owners.second;)
    owner = owner->second.etag == content->etag ? awaited_.erase(owner) : std::next(owner);
  co_return Status();
}

// An edit is of no use without its inode and the content record.
Task<Status> SalvageCheck::take_edit(dht::Record record, std::uint64_t number) {
  const auto file = edited_.find(record.key.partition_key);
  const bool named = file != edited_.end() && file->second.awaited.erase(number) > 0;
  if (named && !awaited_.contains(content_beside(file->first))) co_return Status();
  BatchPlan plan;
  plan.erase(std::move(record.key));
  co_return co_await directories_.commit(std::move(plan));
}

// Empty edits take their places, also if the file is being changed. It keeps its other changes, and its size.
Task<Status> SalvageCheck::give_up_edits(dht::Record owner, const std::set<std::uint64_t>& lost) {
  Inode inode = file_in(owner)->first;
  BatchPlan fill, renew;
  fill.require_exists(owner.key);
  for (const std::uint64_t number : lost)
    fill.write(edit_key(inode.id, number), encode_record(EditRecord{.patches = Patches().encode()}));
  losses_.note(fill, inode.id, {dht::Loss::Kind::outdated, owner.key});
  CO_RETURN_IF_ERROR(co_await directories_.commit(std::move(fill)));
  ++counts_.lost_files;
  inode.etag = chunker::etag_of_inline(owner.value);
  inode.version = next_version(inode.version, env_.clock().wall_now().time_since_epoch().count());
  renew.require_version(owner.key, owner.version);
  renew.write(owner.key, encode_record(inode));
  co_return co_await directories_.commit(std::move(renew));
}

Task<Status> SalvageCheck::note_missing_names(dht::Key part) {
  for (const dht::Loss& lost : ranges_) {
    if (!may_have_held(lost.range, part.partition_key, RecordKind::entry)) continue;
    const dht::Loss names{dht::Loss::Kind::siblings, part, {lost.range.from, lost.range.end, lost.range.newest}};
    BatchPlan plan;
    losses_.note(plan, part.partition_key, names);
    CO_RETURN_IF_ERROR(co_await directories_.commit(std::move(plan)));
  }
  co_return Status();
}

// A small file is removed. A file in chunks loses only its patches.
Task<Status> SalvageCheck::give_up_content(dht::Record owner) {
  Inode inode = file_in(owner)->first;
  const bool stays = inode.manifest && !name_in(owner.key, RecordKind::trash);
  const bool has_own_record = name_in(owner.key, RecordKind::header).has_value();
  BatchPlan plan;
  plan.require_version(owner.key, owner.version);
  plan.erase(owner.key);
  if (stays) {
    inode.patched = false;
    inode.edits.reset();
    inode.size = inode.manifest->size;
    inode.etag = inode.manifest->file_etag();
    inode.holes = 0;
    inode.version = next_version(inode.version, env_.clock().wall_now().time_since_epoch().count());
    plan.write(owner.key, has_own_record ? encode_record(inode) : encode_record(entry_with(inode)));
  }
  // The names of a lost inode are noted when they are removed.
  if (stays || !has_own_record)
    losses_.note(plan, owner.key.partition_key,
                 {stays ? dht::Loss::Kind::outdated : dht::Loss::Kind::record, owner.key});
  CO_RETURN_IF_ERROR(co_await directories_.commit(std::move(plan)));
  ++counts_.lost_files;
  co_return Status();
}

// The content of a small file whose name is lost gets a new one, in the same directory. Patches are of no use alone.
Task<Status> SalvageCheck::adopt_content(dht::Record record) {
  BatchPlan plan;
  plan.require_version(record.key, record.version);
  plan.erase(record.key);
  const auto found = found_inode(Id(), record.value, env_.clock().wall_now().time_since_epoch().count());
  if (!found) co_return co_await directories_.commit(std::move(plan));
  const auto part = parts_.find(record.key.partition_key);
  Inode inode = *found;
  // Without a directory, it gets an inode record of its own, for which the next pass finds or makes a name.
  if (part == parts_.end()) {
    if (!orphans_) co_return Status();
    const Id place = record.key.partition_key;
    inode.id = record.key == key_of(place, RecordKind::content, place.bytes) ? place : env_.random().id();
    plan.require_absent(key_of(inode.id, RecordKind::header));
    plan.write(key_of(inode.id, RecordKind::header), encode_record(inode));
    plan.write(key_of(inode.id, RecordKind::content, inode.id.bytes), std::move(record.value));
    CO_RETURN_IF_ERROR(co_await directories_.commit(std::move(plan)));
    ++counts_.names;
    co_return Status();
  }
  do {
    inode.id = env_.random().id();
  } while (std::uint64_t(hash_of(found_name(inode.id))) >> (32 - part->second.depth) != part->second.prefix);
  const dht::Key entry = entry_key(part->first, found_name(inode.id));
  plan.require_exists(key_of(part->first, RecordKind::part));
  plan.require_absent(entry);
  plan.write(key_of(part->first, RecordKind::content, inode.id.bytes), std::move(record.value));
  plan.write(entry, encode_record(entry_with(std::move(inode))));
  CO_RETURN_IF_ERROR(co_await directories_.commit(std::move(plan)));
  ++counts_.names;
  co_return Status();
}

}  // namespace vnetfs::node
