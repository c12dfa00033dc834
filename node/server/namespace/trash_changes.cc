#include "node/server/namespace/trash_changes.h"

#include <algorithm>
#include <iterator>

#include "node/model/access/link_rights.h"
#include "node/model/access/unfinished_uploads.h"
#include "node/server/namespace/change_steps.h"
#include "node/server/namespace/protection_rules.h"
#include "node/server/namespace/quota_checks.h"
#include "node/server/namespace/version_keeper.h"
#include "node/server/references/stored_record.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kPurgedInBatch = 64, kPurgedBytesInBatch = 256 * kKiB;

std::string_view last_name_of(const TrashRecord& record) {
  return std::string_view(record.path).substr(record.path.rfind('/') + 1);
}

// For a file whose path no request could name, as after renames. The id of its directory replaces the lowest levels.
std::string shortened_path(std::string_view path, const EntryLocation& file) {
  const std::string stand_in = "/deep-" + file.directory.hex() + "/";
  return std::string(path.substr(0, path.rfind('/', kPathMax - kNameMax - stand_in.size()))) + stand_in + file.name;
}

Task<Attempt> try_restore(TreeTransaction& tx, const ChangeTarget& at, const Change& change,
                          const dht::Record& trashed) {
  if (tx.seen) co_return Code::exists;
  CO_ASSIGN_OR_RETURN(const TrashRecord record, decode_record<TrashRecord>(trashed.value));
  CO_ASSIGN_OR_RETURN(Entry entry, decode_entry(record.entry));
  CO_ASSIGN_OR_RETURN(EntryLocation location, co_await tx.location_to_change(at.directory, at.name));
  NamespacePlan plan(at);
  plan.require_version(trashed.key, trashed.version);
  plan.erase(trashed.key);
  TrashChanges changes(tx, plan);
  CO_ASSIGN_OR_RETURN(const Inheritance inherited, co_await tx.inheritance(location));
  auto inode = co_await changes.restore(record, entry, location, at, inherited);
  if (tx.retries() > 0 || inode.is(Code::stale)) {
    CO_ASSIGN_OR_RETURN(dht::Version version, co_await tx.version_of(trashed.key));
    if (version == 0) co_return Error(Code::expired, "it is not in the trash any more");
    if (version != trashed.version) co_return Error(Code::busy, "a mount has just pinned the file; try again");
  }
  if (inode.is(Code::stale)) co_return Error(Code::damaged, "a record of the file is missing");
  if (!inode.ok()) co_return inode.error();
  co_return co_await try_make(tx, plan, location, std::move(*inode), change);
}

}  // namespace

void TrashChanges::depart(const Id& partition_key, std::string_view name, const Id& file, Departure departure) {
  departure.tenant = plan_.callers_tenant();
  if (tree_.trash().departed_s() > 0) plan_.write(departure_key(partition_key, name, file), encode_record(departure));
}

void TrashChanges::note_move(const Id& partition_key, std::string_view name, const Id& file, const EntryLocation& to) {
  depart(partition_key, name, file, {.directory = to.directory, .name = to.name});
}

void TrashChanges::write(TrashRecord record, TrashLabel label, const Id& file) {
  record.tenant = plan_.tenant(record.tenant);
  label.removed = tx_.now();
  label.id = tree_.env().random().next();
  dht::Key key = trash_key(tree_.partition_keys().bin_near(record.partition_key), record.path, label);
  if (!file.is_zero()) depart(record.partition_key, last_name_of(record), file, {.trashed = key.name});
  plan_.write(std::move(key), encode_record(record));
}

bool TrashChanges::keep(const EntryLocation& from, TrashRecord record, const Id& file, std::uint64_t size,
                        const TrashTarget& target) {
  const TrashLabel label{.kept_s = target.kept_s, .size = size};
  record.path = (target.directory.root() ? "" : target.directory.to_string()) + "/" + from.name;
  const bool too_long = record.path.size() > kPathMax, is_directory = file.is_zero();
  if (label.kept_s == 0 || (too_long && is_directory)) return false;
  if (too_long) record.path = shortened_path(record.path, from);
  record.partition_key = from.partition_key;
  record.audited = target.audited;
  write(std::move(record), label, file);
  return true;
}

bool TrashChanges::keep_unlisted(TrashRecord record, const Id& file) {
  const TrashLabel label{.kept_s = tree_.trash().departed_s()};
  if (label.kept_s == 0) return false;
  record.path = std::string(last_name_of(record));
  write(std::move(record), label, file);
  return true;
}

bool TrashChanges::keep_file(const EntryLocation& from, const Entry& entry, std::uint64_t size,
                             const Tree::Trash& target) {
  // Its chunks may be gone when the shared upload has ended.
  if (entry.inode && entry.inode->borrowed) return false;
  if (target && keep(from, {.entry = encode_record(entry)}, entry.id, size, *target)) return true;
  return keep_unlisted({from.name, encode_record(entry), from.partition_key}, entry.id);
}

bool TrashChanges::keep_name(const EntryLocation& from, const Entry& entry, const Tree::Trash& target) {
  if (target && keep(from, {.entry = encode_record(entry)}, entry.id, 0, *target)) return true;
  depart(from.partition_key, from.name, entry.id, Departure());
  return false;
}

Task<Result<bool>> TrashChanges::separate_inode(const dht::Record& trashed) {
  CO_ASSIGN_OR_RETURN(TrashRecord record, decode_record<TrashRecord>(trashed.value));
  CO_ASSIGN_OR_RETURN(Entry entry, decode_entry(record.entry));
  plan_.require_version(trashed.key, trashed.version);
  if (!entry.inode) co_return true;
  Inode& inode = *entry.inode;
  inode.links = 0;
  if (record.tenant) inode.tenant = record.tenant;
  record.entry = encode_record(entry_of(EntryKind::linked, inode.id, inode.type));
  plan_.write(trashed.key, encode_record(record));
  plan_.separate_inode(nullptr, inode);
  CO_RETURN_IF_ERROR(co_await count_names(inode.id, 1));
  CO_RETURN_IF_ERROR(co_await plan_content_move(tx_, plan_, inode, record.partition_key, inode.id));
  co_return false;
}

void TrashChanges::keep_directory(const EntryLocation& from, const DirectoryHeader& header, const Tree::Trash& target) {
  if (tree_.partition_keys().bins().empty()) return;
  // Nothing in the directory of unfinished uploads is kept either.
  if (!target || from.name == kUploadsDirectory) return;
  // A directory stays as long as what was in it.
  const TrashTarget own{target->directory, std::max(target->kept_s, header.settings.trash_s.value_or(0)),
                        target->audited || header.settings.audit};
  TrashRecord record{.entry = encode_record(entry_of(EntryKind::directory, header.id, FileType::directory)),
                     .header = encode_record(header)};
  keep(from, std::move(record), Id(), 0, own);
}

Task<Result<bool>> TrashChanges::count_names(Id file, int added) {
  if (tree_.partition_keys().bins().empty()) co_return false;
  const dht::Key key = key_of(file, RecordKind::trashed_names);
  CO_ASSIGN_OR_RETURN(auto stored, co_await read_stored<TrashedNames>(tree_.records(), key, tx_.left()));
  TrashedNames& names = stored.value;
  plan_.require_version(key, stored.version);
  if (added > 0) ++names.count;
  if (added < 0 && names.count > 0) --names.count;
  if (added != 0 && names.count > 0) plan_.write(key, encode_record(names));
  if (added != 0 && names.count == 0) plan_.erase(key);
  co_return names.count > 0;
}

Result<Inode> TrashChanges::restore_directory(const TrashRecord& record, const EntryLocation& to,
                                              const ChangeTarget& at, const Inheritance& inherited) {
  ASSIGN_OR_RETURN(DirectoryHeader header, decode_record<DirectoryHeader>(record.header));
  if (inherited.locking && !header.locking) header.locking.emplace();
  if (!inherited.locking && header.locking && !header.locking->own) header.locking.reset();
  if (header.locking && header.locking->own) plan_.manages("restore a default retention");
  // Nodes rely on it that a removed directory never returns.
  header.id = tree_.id_near(to, FileType::directory, tree_.env().random().id());
  header.parent = to.directory;
  header.name = to.name;
  header.version = tree_.first_version();
  header.attributes.changed = tx_.now();
  // A schedule needs an administration key, and capacity that others may have taken since.
  header.settings.snapshots.clear();
  plan_.add_directory(Action::restore, at, to, header).administration = header.settings.audit ? "restore" : nullptr;
  return to_inode(std::move(header));
}

Task<Result<Inode>> TrashChanges::restore(const TrashRecord& record, const Entry& entry, const EntryLocation& to,
                                          const ChangeTarget& at, const Inheritance& inherited) {
  const MoverRights& mover = at.caller.rights;
  if (entry.kind == EntryKind::directory) {
    CO_ASSIGN_OR_RETURN(Inode directory, restore_directory(record, to, at, inherited));
    // A recovery may have lost the rule while no other directory had a quota.
    if (directory.settings && directory.settings->has_quota())
      CO_RETURN_IF_ERROR(co_await enable_quotas(tree_, tx_.left()));
    co_return directory;
  }
  const FileTime now = tx_.now();
  Slot slot{.entry = entry};
  CO_ASSIGN_OR_RETURN(LoadedInode loaded, co_await tx_.load_inode(std::move(slot)));
  CO_RETURN_IF_ERROR(apply_lease(tree_.options().leases, loaded, Change()));
  Inode& inode = loaded.inode;
  note_move(record.partition_key, last_name_of(record), inode.id, to);
  inode.attributes.changed = now;
  inode.version = next_version(inode.version, tree_.wall_now());
  CO_RETURN_IF_ERROR(co_await lock_on_arrival(tx_, at, inherited, inode));
  if (mover && inode.type == FileType::symlink) narrow_link_rights(inode.attributes.xattrs, *mover);
  // It keeps its version id under its former name, if that is in order there.
  if (to.name != last_name_of(record) || inode.links > (entry.inode ? 1u : 0u)) inode.attributes.label.reset();
  if (inode.attributes.label) {
    const Change change;
    VersionKeeper keeper(tx_, plan_, change);
    Status labelled = co_await keeper.open(at, nullptr);
    if (labelled.ok()) labelled = co_await keeper.retire_escaped();
    if (labelled.ok()) labelled = co_await keeper.label(inode, EntryKind::inode);
    if (labelled.is(Code::stale)) co_return Error(Code::busy, "another client is changing the object; try again");
    CO_RETURN_IF_ERROR(labelled);
  }
  if (entry.kind == EntryKind::inode) {
    plan_.add(Action::restore, at, to, entry.kind, inode);
    CO_RETURN_IF_ERROR(co_await plan_content_move(tx_, plan_, inode, record.partition_key, to.partition_key));
    co_return std::move(inode);
  }
  if (inode.links >= kLinksMax) co_return Error(Code::too_large, "the file has the maximum number of hard links");
  ++inode.links;
  plan_.require_version(loaded.key, loaded.version);
  plan_.add(Action::restore, at, to, entry.kind, inode);
  CO_RETURN_IF_ERROR(co_await count_names(inode.id, -1));
  co_return std::move(inode);
}

Task<Status> TrashChanges::purge(const dht::Record& trashed) {
  CO_ASSIGN_OR_RETURN(const TrashRecord record, decode_record<TrashRecord>(trashed.value));
  Slot slot;
  CO_ASSIGN_OR_RETURN(slot.entry, decode_entry(record.entry));
  plan_.require_version(trashed.key, trashed.version);
  plan_.erase(trashed.key);
  const ChangeTarget& by = *plan_.targets().front();
  if (by.caller.key.empty() && record.audited && is_listed_in_trash(trashed.key.name))
    note_administration(plan_, by, "trash expire").of(slot.entry).event.path = record.path;
  const FileTime young = tree_.wall_now() - Duration(seconds(tree_.trash().departed_s())).count();
  const bool may_be_open = slot.entry.kind != EntryKind::directory && is_listed_in_trash(trashed.key.name) &&
                           trash_label_in(trashed.key.name).value_or(TrashLabel()).removed > young;
  if (may_be_open && keep_unlisted(record, slot.entry.id)) co_return Status();
  if (slot.entry.kind == EntryKind::inode) plan_.release_content(tree_, record.partition_key, *slot.entry.inode);
  if (slot.entry.kind != EntryKind::linked) co_return Status();
  const Id file = slot.entry.id;
  CO_ASSIGN_OR_RETURN(bool others, co_await count_names(file, -1));
  if (others) co_return Status();
  auto loaded = co_await tx_.load_inode(std::move(slot));
  if (loaded.is(Code::stale)) co_return Status();
  if (!loaded.ok()) co_return loaded.error();
  plan_.require_version(loaded->key, loaded->version);
  if (loaded->inode.links > 0) co_return Status();
  const std::optional<Id> no_session;
  CO_ASSIGN_OR_RETURN(bool open, co_await plan_open(tx_, plan_, file, true, no_session));
  if (open) co_return Status();
  plan_.erase_inode(loaded->inode);
  plan_.release_content(tree_, file, loaded->inode);
  co_return Status();
}

Task<Result<std::size_t>> TrashChanges::purge_all(Tree& tree, const ChangeTarget& above, std::vector<dht::Record> batch,
                                                  std::size_t recorded_items, Duration timeout) {
  const Change change;
  TreeTransaction tx(tree, timeout);
  while (!batch.empty()) {
    NamespacePlan plan(above);
    plan.manages("empty the trash");
    if (recorded_items > 0) note_administration(plan, above, "trash empty").event.with("items", recorded_items);
    TrashChanges changes(tx, plan);
    for (const dht::Record& trashed : batch) CO_RETURN_IF_ERROR(co_await changes.purge(trashed));
    auto outcome = co_await tx.commit(plan, change);
    if (!outcome.ok() && !outcome.is(Code::outcome_unknown)) co_return outcome.error();
    if (outcome.ok() && outcome->kind == CommitOutcome::Kind::committed) break;
    CO_RETURN_IF_ERROR(co_await tx.back_off());
    std::vector<dht::Record> left;
    for (dht::Record& trashed : batch) {
      CO_ASSIGN_OR_RETURN(dht::Version version, co_await tx.version_of(trashed.key));
      if (version == trashed.version) left.push_back(std::move(trashed));
    }
    batch = std::move(left);
  }
  co_return batch.size();
}

Task<Result<Inode>> Tree::restore(dht::Record trashed, ChangeTarget at, Change change) {
  CO_RETURN_IF_ERROR(check_name(at.name));
  const AttemptFunction attempt = [&](TreeTransaction& tx) { return try_restore(tx, at, change, trashed); };
  co_return co_await run_with_retries(*this, at, change, attempt);
}

Task<Result<std::size_t>> Tree::purge(ChangeTarget above, std::vector<dht::Record> trashed, Duration timeout) {
  // An inode with a record of its own needs a batch of its own: a transaction, with a count that others may share.
  std::vector<std::vector<dht::Record>> batches, alone;
  std::size_t bytes = 0;
  for (dht::Record& each : trashed) {
    auto record = decode_record<TrashRecord>(each.value);
    auto entry = record.ok() ? decode_entry(record->entry) : Result<Entry>(record.error());
    if (!entry.ok()) continue;  // the deep check reports it
    if (entry->kind == EntryKind::linked) {
      alone.emplace_back().push_back(std::move(each));
      continue;
    }
    if (batches.empty() || batches.back().size() == kPurgedInBatch || bytes >= kPurgedBytesInBatch) {
      batches.emplace_back();
      bytes = 0;
    }
    bytes += each.value.size();
    batches.back().push_back(std::move(each));
  }
  std::ranges::move(alone, std::back_inserter(batches));
  // Events stay for ever, and count for the space of a tenant. So the first commit has one for all batches.
  std::size_t purged = 0;
  for (std::vector<dht::Record>& batch : batches) {
    const std::size_t recorded_items = purged == 0 && !above.caller.key.empty() ? trashed.size() : 0;
    CO_ASSIGN_OR_RETURN(std::size_t count,
                        co_await TrashChanges::purge_all(*this, above, std::move(batch), recorded_items, timeout));
    purged += count;
  }
  co_return purged;
}

}  // namespace vnetfs::node
