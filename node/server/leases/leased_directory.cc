#include "node/server/leases/leased_directory.h"

#include "base/bounded_tasks.h"
#include "dht/partition/limits.h"
#include "node/model/protocol/change_messages.h"
#include "node/model/schema/last_batch.h"
#include "node/model/schema/object_names.h"
#include "node/model/schema/session.h"
#include "node/model/schema/snapshot.h"
#include "node/server/namespace/change_steps.h"
#include "node/server/namespace/protection_rules.h"
#include "node/server/namespace/trash_changes.h"
#include "node/server/references/stored_record.h"
#include "node/server/service/direct_commit.h"

namespace vnetfs::node {

namespace {

void write_lease(BatchPlan& plan, const Id& directory, const WriteLease& lease) {
  plan.write(key_of(directory, RecordKind::write_lease), encode_record(lease));
  plan.write(lock_hold_key(directory, lease.hold), encode_record(LockHold()));
  if (lease.exclusive) plan.write(key_of(directory, RecordKind::exclusive_lease), encode_record(lease));
}

std::optional<WriteLease> inherited(std::optional<WriteLease> lease) {
  if (lease) lease->exclusive = false;
  return lease;
}

// Whether the holder of an exclusive lease may buffer the removal or rename of the file, which keeps no version.
bool is_covered(const Entry& entry, bool versioned) {
  const std::optional<Inode>& file = entry.inode;
  return file && !file->lease && !file->lock && !file->attributes.label && !(versioned && file->stored_whole);
}

// True if the name has this version of such a file, or is free for version 0.
bool is_expected(const Slot& slot, std::uint64_t version, bool versioned) {
  if (!slot.exists()) return version == 0;
  return is_covered(slot.entry, versioned) && slot.entry.inode->version == version;
}

// A directory with a lease has a single part.
EntryLocation location_in(const Id& directory, std::string name) {
  return {.directory = directory, .name = std::move(name), .partition_key = directory};
}

// For a file that the plan creates.
void plan_link(NamespacePlan& plan, const EntryLocation& first, const EntryLocation& second, Inode file) {
  const ChangeTarget& by = *plan.targets().front();
  Inode linked = file;
  ++linked.links;
  PlannedChange& change = plan.add(Action::link, by, second, EntryKind::linked, std::move(linked));
  change.before = std::move(file);
  change.from.emplace(by, first);
}

Error too_many_names() { return Error(Code::too_large, "the directory has too many names for a write lease"); }

}  // namespace

Task<Result<LoadedHeader>> LeasedDirectory::load() {
  auto loaded = co_await tx_.load_header(id_);
  if (loaded.is(Code::stale)) co_return Error(Code::not_found, "the directory has been removed");
  if (loaded.ok() && loaded->root.header == 0) co_return too_many_names();
  co_return loaded;
}

Task<Status> LeasedDirectory::grant() {
  CO_ASSIGN_OR_RETURN(const LoadedHeader loaded, co_await load());
  if (loaded.header.locking)
    co_return Error(Code::unsupported, "no write lease is granted: the directory has object lock");
  if (const std::optional<WriteLease>& other = loaded.root.lease) {
    if (other->is(lease_)) co_return Status();
    tree_.options().leases->recall(FoundLease::of_directory(id_, *other));
    co_return Error(Code::in_use, "another client has a write lease on the directory");
  }
  BatchPlan plan;
  plan.adds_data();
  plan.require_version(key_of(id_, RecordKind::part), loaded.root.header);
  plan.require_absent(key_of(id_, RecordKind::write_lease));
  plan.require_absent(lock_hold_key(id_, lease_.hold));
  write_lease(plan, id_, lease_);
  CO_ASSIGN_OR_RETURN(const dht::Commit commit, co_await tree_.records().commit(plan.take(), tx_.left()));
  if (!commit.done) co_return Error(Code::in_use, "another client is changing the directory");
  co_return Status();
}

Task<Status> LeasedDirectory::list(std::string after, net::LeaseDirectoryResponse& into) {
  ByteVector from = entry_key(id_, after).name;
  from.push_back(0);
  // A name without an inode takes little of the response, and much of the memory that the client's decoder allows.
  constexpr std::uint32_t kBareNamesMax = Decoder::kMemoryBase / sizeof(net::LeasedName);
  // Inodes take long, and the client may not want all pages.
  const dht::ScanLimits limits{lease_.exclusive ? 1500u : kBareNamesMax, dht::kPageBytesMax};
  CO_ASSIGN_OR_RETURN(const dht::Page page, co_await tree_.records().scan(
                                                id_, std::move(from), end_of(RecordKind::entry), limits, tx_.left()));
  std::size_t inodes = 0;
  for (const dht::Record& record : page.records) {
    if (into.names.size() - inodes == kBareNamesMax) break;
    net::LeasedName& listed = into.names.emplace_back();
    listed.name = as_text(*name_in(record.key, RecordKind::entry));
    if (!lease_.exclusive || listed.name == kSnapshotsName) continue;
    CO_ASSIGN_OR_RETURN(Entry entry, decode_entry(record.value));
    if (entry.kind == EntryKind::directory) {
      listed.inode.emplace().id = entry.id;
      listed.inode->type = FileType::directory;
    }
    if (!versioned && is_covered(entry, versioned)) listed.inode = std::move(entry.inode);
    inodes += listed.inode.has_value();
  }
  into.more = !page.next.empty() || into.names.size() < page.records.size();
  CO_ASSIGN_OR_RETURN(LoadedHeader loaded, co_await load());
  if (!loaded.root.lease || !loaded.root.lease->is(lease_) || loaded.root.lease->recalled)
    co_return Error(Code::busy, "the write lease on the directory was recalled");
  if (lease_.exclusive && after.empty()) {
    CO_ASSIGN_OR_RETURN(into.removable, co_await is_removable(loaded));
  }
  into.inode = directory_inode(std::move(loaded.header), std::span(&loaded.root, 1));
  co_return Status();
}

Task<Result<bool>> LeasedDirectory::is_removable(const LoadedHeader& directory) {
  const DirectoryHeader& header = directory.header;
  if (header.id == kRootDirectory || header.locking || !header.settings.empty() || directory.root.header == 0)
    co_return false;
  // Removing such a directory recalls all leases, also those of the caller.
  if (header.name == kEscapedDirectory || header.name == kVersionsDirectory) co_return false;
  const dht::ScanLimits one{.records = 1};
  CO_ASSIGN_OR_RETURN(const dht::Page snapshots,
                      co_await tree_.records().scan(header.id, begin_of(RecordKind::snapshot),
                                                    end_of(RecordKind::snapshot), one, tx_.left()));
  co_return snapshots.records.empty();
}

Task<Status> LeasedDirectory::read_slot(std::string name, Slot& into) {
  into.location = location_in(id_, std::move(name));
  CO_ASSIGN_OR_RETURN(const auto record, co_await tree_.records().get(into.location.key(), tx_.left()));
  if (!record) co_return Status();
  into.version = record->version;
  CO_ASSIGN_OR_RETURN(into.entry, decode_entry(record->value));
  co_return Status();
}

Task<Result<LeasedDirectory::Slots>> LeasedDirectory::read_expected(const Addition& addition) {
  Slots slots;
  for (const NameChange& change : addition.changes) {
    slots.try_emplace(change.name);
    if (!change.to.empty()) slots.try_emplace(change.to);
  }
  for (const DirectoryRemoval& removal : addition.directories) slots.try_emplace(removal.name);
  for (const NewEntry& entry : addition.entries)
    if (entry.replaces != 0) slots.try_emplace(entry.name);
  BoundedTasks reads(tree_.env().loop(), op::ChangeEntries::kMax);
  for (auto& [name, slot] : slots) co_await reads.start(read_slot(name, slot));
  CO_RETURN_IF_ERROR(co_await reads.join());
  co_return slots;
}

Task<Result<bool>> LeasedDirectory::plan_change(NamespacePlan& plan, const NameChange& change, const Tree::Trash& trash,
                                                Slots& slots) {
  Slot from = std::move(slots.extract(change.name).mapped());
  const Precondition none;
  if (!from.exists() || !is_expected(from, change.version, versioned)) co_return false;
  const ChangeTarget& by = *plan.targets().front();
  if (change.to.empty()) {
    CO_RETURN_IF_ERROR(co_await plan_removal(tx_, plan, Action::remove, by, from, none, trash));
    co_return true;
  }
  const Slot to = std::move(slots.extract(change.to).mapped());
  if (from.entry.type != FileType::regular || (to.exists() && !is_expected(to, change.replaces, versioned)))
    co_return false;
  const Tree::Trash not_kept;
  if (to.exists()) CO_RETURN_IF_ERROR(co_await plan_removal(tx_, plan, Action::displace, by, to, none, not_kept));
  if (!to.exists()) plan.require_absent(to.location.key());
  TrashChanges(tx_, plan).note_move(id_, change.name, from.entry.id, to.location);
  LoadedInode before{from.location.key(), from.version, *from.entry.inode};
  from.entry.inode->attributes.changed = change.at;
  plan.move({Action::rename, by, from, by, to.location}, std::move(before), *from.entry.inode);
  co_return true;
}

Task<Status> LeasedDirectory::read_subdirectory(const DirectoryRemoval& removal, const Slot& slot, Subdirectory& into) {
  const Id& id = removal.directory;
  if (!slot.exists() || slot.entry.kind != EntryKind::directory || slot.entry.id != id) co_return Status();
  CO_ASSIGN_OR_RETURN(into.loaded, co_await tx_.load_header(id));
  CO_ASSIGN_OR_RETURN(const bool removable, co_await is_removable(*into.loaded));
  CO_ASSIGN_OR_RETURN(auto files, co_await tx_.removable_files(id));
  auto is_named = [this](const Slot& file, const NameChange& named) {
    return file.location.name == named.name && is_expected(file, named.version, versioned);
  };
  if (!removable || !files || !std::ranges::equal(*files, removal.files, is_named)) co_return Status();
  into.files = std::move(files);
  CO_ASSIGN_OR_RETURN(into.trash, co_await tree_.trash().target_for(id, std::nullopt, tx_.left()));
  co_return Status();
}

Task<Status> LeasedDirectory::plan_subdirectory(NamespacePlan& plan, const Slot& slot, const Subdirectory& found,
                                                const Tree::Trash& trash) {
  const ChangeTarget& above = *plan.targets().front();
  ChangeTarget target{above.caller, above.path, slot.entry.id};
  target.path.names.push_back(slot.location.name);
  const ChangeTarget& inside = plan.own(std::move(target));
  plan.add_target(inside);
  const Precondition none;
  for (const Slot& file : *found.files)
    CO_RETURN_IF_ERROR(co_await plan_removal(tx_, plan, Action::remove, inside, file, none, found.trash));
  plan.remove_directory(Action::remove, above, slot, found.loaded->header, std::vector(1, found.loaded->root));
  TrashChanges(tx_, plan).keep_directory(slot.location, found.loaded->header, trash);
  co_return Status();
}

Task<Result<std::set<std::string>>> LeasedDirectory::plan_changes(NamespacePlan& plan, const Addition& addition,
                                                                  Slots& slots, Added& added) {
  std::set<std::string> vacated;
  for (const NameChange& change : addition.changes) {
    CO_ASSIGN_OR_RETURN(const bool applies, co_await plan_change(plan, change, addition.trash, slots));
    if (applies) vacated.insert(change.name);
  }
  const std::vector<DirectoryRemoval>& removals = addition.directories;
  std::vector<Subdirectory> found(removals.size());
  BoundedTasks reads(tree_.env().loop(), op::ChangeEntries::kMax);
  for (std::size_t i = 0; i < found.size(); ++i)
    co_await reads.start(read_subdirectory(removals[i], slots.at(removals[i].name), found[i]));
  CO_RETURN_IF_ERROR(co_await reads.join());
  for (std::size_t i = 0; i < found.size(); ++i) {
    const WriteLease own{.session = lease_.session, .hold = removals[i].hold};
    if (found[i].loaded) tx_.plan_lease_end(plan, *found[i].loaded, own);
    if (!found[i].files) continue;
    const Slot slot = std::move(slots.extract(removals[i].name).mapped());
    CO_RETURN_IF_ERROR(co_await plan_subdirectory(plan, slot, found[i], addition.trash));
    vacated.insert(removals[i].name);
  }
  added.lost = static_cast<std::uint32_t>(addition.changes.size() + addition.directories.size() - vacated.size());
  co_return vacated;
}

Task<Result<LeasedDirectory::Outcome>> LeasedDirectory::executed_before(const Addition& addition, Added& added) {
  CO_ASSIGN_OR_RETURN(const auto last,
                      co_await read_stored<LastBatch>(tree_.records(), last_batch_key(id_, lease_.hold), tx_.left()));
  if (!last.exists() || last.value.operation != addition.change.operation) co_return Outcome::again;
  added.lost = last.value.lost;
  co_return Outcome::executed_before;
}

Task<Result<LeasedDirectory::Made>> LeasedDirectory::plan_entry(NamespacePlan& plan, const LoadedHeader& parent,
                                                                const NewEntry& entry, const Addition& addition,
                                                                const std::optional<ObjectLock>& lock) {
  const EntryLocation location = location_in(id_, entry.name);
  Inode inode = node::inode_of(entry);
  if (entry.type == FileType::regular) inode.lock = lock;
  Made made;
  made.id = inode.id = tree_.id_near(location, entry.type, id_of(entry, addition.salt, tree_.env().random().id()));
  made.version = inode.version = tree_.first_version();
  const ChangeTarget& by = *plan.targets().front();
  if (entry.type != FileType::directory) {
    if (entry.leased && entry.type == FileType::regular) inode.lease = inherited(parent.root.lease);
    const bool linked = !entry.link.empty();
    if (inode.has_content_record()) plan.write_content(linked ? inode.id : id_, inode, entry.content);
    if (entry.chunk) CO_RETURN_IF_ERROR(co_await addition.chunks->plan(tx_, plan, inode));
    plan.add(Action::create, by, location, linked ? EntryKind::linked : EntryKind::inode, inode);
    if (linked) plan_link(plan, location, location_in(id_, entry.link), std::move(inode));
    co_return made;
  }
  DirectoryHeader header{made.id, id_, made.version, std::move(inode.attributes), parent.header.salt, entry.name};
  if (parent.header.locking) header.locking.emplace();
  plan.add_directory(Action::create, by, location, std::move(header));
  if (parent.root.lease) write_lease(plan, made.id, *inherited(parent.root.lease));
  co_return made;
}

// A directory can have become locking since the client has lost its lease.
Task<Result<std::optional<ObjectLock>>> LeasedDirectory::lock_of_entries(NamespacePlan& plan,
                                                                         const DirectoryHeader& header,
                                                                         EntryLocation here) {
  if (!header.locking) co_return std::nullopt;
  CO_ASSIGN_OR_RETURN(const Inheritance passed, co_await tx_.inheritance(here));
  Change change;
  change.in_place = true;
  const LockedAnew file{*plan.targets().front(), passed, change};
  co_return co_await new_lock(tx_, plan, file);
}

Task<Result<LeasedDirectory::Outcome>> LeasedDirectory::try_add(const Addition& addition, std::vector<bool>& taken,
                                                                Added& added) {
  CO_ASSIGN_OR_RETURN(const LoadedHeader loaded, co_await load());
  const std::optional<WriteLease>& lease = loaded.root.lease;
  added.held = lease && lease->is(lease_);
  added.recalled = lease && lease->recalled;
  CO_ASSIGN_OR_RETURN(tx_.date_min, co_await tree_.date_min());
  if (addition.change.is_retry || tx_.unknown) {
    auto before = co_await executed_before(addition, added);
    if (!before.ok() || *before == Outcome::executed_before) co_return before;
  }
  if (lease && !added.held) {
    CO_RETURN_IF_ERROR(co_await tx_.await_lease(id_, lease));
    co_return Outcome::again;
  }
  CO_ASSIGN_OR_RETURN(Slots slots, co_await read_expected(addition));
  NamespacePlan plan(addition.directory);
  EntryLocation here = location_in(id_, std::string());
  here.part_version = loaded.root.header;
  CO_ASSIGN_OR_RETURN(const std::optional<ObjectLock> lock, co_await lock_of_entries(plan, loaded.header, here));
  plan.operation(here, addition.change, id_, 0, tx_.now());
  plan.in_part(here);
  if (added.held) plan.require_exists(lock_hold_key(id_, lease_.hold));
  if (!added.held) plan.unleased(id_);
  const auto vacated = co_await plan_changes(plan, addition, slots, added);
  if (vacated.is(Code::stale)) co_return Outcome::again;
  CO_RETURN_IF_ERROR(vacated);
  // A change above recalls no lease, so an inherited limit must not refuse what the client has acknowledged.
  const std::size_t inline_max = loaded.header.settings.inline_max.value_or(kInlineMax);
  std::map<std::size_t, std::size_t> planned;  // entries, by the condition that their name is free
  for (std::size_t i = 0; i < addition.entries.size(); ++i) {
    const NewEntry& entry = addition.entries[i];
    if (taken[i]) continue;
    if (entry.type == FileType::regular && entry.content.size() > inline_max) co_return Code::too_large;
    const auto old = slots.find(entry.name);
    if (old != slots.end() && old->second.exists() && is_expected(old->second, entry.replaces, versioned)) {
      const Precondition none;
      const Tree::Trash not_kept;
      CO_RETURN_IF_ERROR(
          co_await plan_removal(tx_, plan, Action::displace, addition.directory, old->second, none, not_kept));
    } else if (!vacated->contains(entry.name)) {
      planned[plan.require_absent(entry_key(id_, entry.name))] = i;
    }
    if (!entry.link.empty() && !vacated->contains(entry.link))
      planned[plan.require_absent(entry_key(id_, entry.link))] = i;
    CO_ASSIGN_OR_RETURN(added.entries[i], co_await plan_entry(plan, loaded, entry, addition, lock));
    plan.adds_data();
  }
  plan.write(last_batch_key(id_, lease_.hold),
             encode_record(LastBatch{*addition.change.operation, added.lost, plan.callers_tenant()}));
  if (addition.modified != 0) plan.set_modified(addition.directory, addition.modified);
  const auto committed = co_await tx_.commit(plan, addition.change);
  // One of the directories has just got a snapshot.
  if (committed.is(Code::precondition_failed) && !addition.directories.empty()) co_return Outcome::again;
  CO_ASSIGN_OR_RETURN(const CommitOutcome commit, committed);
  added.limited = commit.under_quota;
  if (commit.kind == CommitOutcome::Kind::committed) co_return Outcome::committed;
  if (commit.kind == CommitOutcome::Kind::already_executed) {
    CO_RETURN_IF_ERROR(co_await executed_before(addition, added));
    co_return Outcome::executed_before;
  }
  if (planned.contains(commit.failed)) taken[planned[commit.failed]] = true;
  co_return Outcome::again;
}

Task<Result<LeasedDirectory::Made>> LeasedDirectory::find_made(const NewEntry& entry, std::uint64_t salt) {
  Made made;
  CO_ASSIGN_OR_RETURN(auto record, co_await tree_.records().get(entry_key(id_, entry.name), tx_.left()));
  if (!record) co_return made;
  CO_ASSIGN_OR_RETURN(const Entry found, decode_entry(record->value));
  if (found.type != entry.type || found.id != id_of(entry, salt, found.id)) co_return made;
  // Its version is not told: other clients may have changed the file since.
  made.id = found.id;
  co_return made;
}

Task<Result<LeasedDirectory::Added>> LeasedDirectory::add(const Addition& addition) {
  Added added;
  added.entries.resize(addition.entries.size());
  std::vector<bool> taken(addition.entries.size());
  CO_ASSIGN_OR_RETURN(Outcome outcome, co_await try_add(addition, taken, added));
  while (outcome == Outcome::again) {
    CO_RETURN_IF_ERROR(co_await tx_.back_off());
    auto tried = co_await try_add(addition, taken, added);
    if (!tried.ok() && tx_.unknown) co_return Code::outcome_unknown;
    CO_ASSIGN_OR_RETURN(outcome, std::move(tried));
  }
  for (const DirectoryRemoval& removal : addition.directories) tree_.parts().forget(removal.directory);
  for (std::size_t i = 0; i < taken.size(); ++i) {
    if (outcome == Outcome::committed && !taken[i]) {
      tree_.entry_made(location_in(id_, addition.entries[i].name));
      continue;
    }
    auto made = co_await find_made(addition.entries[i], addition.salt);
    if (!made.ok()) co_return Code::outcome_unknown;
    added.entries[i] = *made;
  }
  co_return added;
}

}  // namespace vnetfs::node
