#include "node/server/namespace/tree_transaction.h"

#include <algorithm>

#include "dht/partition/limits.h"
#include "node/model/schema/last_batch.h"
#include "node/model/schema/new_entry.h"
#include "node/model/schema/patches.h"
#include "node/model/schema/session.h"
#include "node/model/schema/snapshot.h"
#include "node/server/references/stored_record.h"

namespace vnetfs::node {

namespace {
constexpr unsigned kAttemptsWithoutDelay = 3;
constexpr Duration kConflictPauseMin = milliseconds(5), kConflictPauseMax = milliseconds(35);
// A kernel asks for the attributes of each directory in a path, so a dead client must not hold them up. After this time
// its lease is marked, and further requests do not wait at all.
constexpr Duration kDirectoryTimesAwaited = kWriteLeaseMarked * 5 / 4;
}  // namespace

TreeTransaction::TreeTransaction(Tree& tree, Duration timeout)
    : audits(tree.audit().announced),
      tree_(tree),
      records_(tree.records()),
      parts_(tree.parts()),
      backoff_(tree.env(), tree.env().now() + timeout, kConflictPauseMin, kConflictPauseMax) {}

Task<Status> TreeTransaction::back_off() {
  if (backoff_.expired() && unknown) co_return Code::outcome_unknown;
  if (backoff_.expired()) co_return Error(Code::busy, "too many concurrent changes of the same names");
  if (++retries_ < kAttemptsWithoutDelay) co_return Status();
  co_return co_await backoff_.pause();
}

Task<Result<Slot>> TreeTransaction::find(FoundDirectory found, std::string name) {
  const Id& directory = found.id;
  // What clients had buffered when this call began is stored, or does not concern this name.
  bool recalled = tree_.options().leases == nullptr || name == kSnapshotsName;
  bool inode_is_current = false;  // the same, if the name exists
  while (true) {
    Slot slot{.location = parts_.locate(directory, name)};
    recalled = recalled || slot.location.part.depth > 0;
    // A leader reads the entry, the part and the lease at one moment.
    if (!recalled && tree_.options().paths != nullptr) {
      std::vector<std::string> names(1, name);
      auto steps = co_await tree_.options().paths->read_path(directory, std::move(names), parts_, left());
      if (!steps.empty())
        co_return Slot{std::move(slot.location), steps[0].version, std::move(steps[0].entry).value_or(Entry())};
    }
    std::optional<dht::Record> record;
    // Read the old part first, since entries only move from there to the new one.
    if (slot.location.old_partition_key) {
      CO_ASSIGN_OR_RETURN(record, co_await records_.get(slot.location.old_key(), left()));
      if (record) slot.location.partition_key = *slot.location.old_partition_key;
    }
    if (!record) {
      CO_ASSIGN_OR_RETURN(record, co_await records_.get(slot.location.key(), left()));
    }
    if (record) {
      slot.version = record->version;
      CO_ASSIGN_OR_RETURN(slot.entry, decode_entry(record->value));
      if (recalled || slot.entry.kind != EntryKind::inode || std::exchange(inode_is_current, true)) co_return slot;
    }
    CO_ASSIGN_OR_RETURN(PartState state, co_await parts_.read_part(directory, slot.location.part, left()));
    // The holder has stored what concerns this name before it sent the request.
    if (note_if_own(found, state.lease)) co_return slot;
    if (record) {
      if (state.lease && state.lease->exclusive)
        CO_RETURN_IF_ERROR(co_await await_lease(directory, state.lease, found.wait));
      continue;
    }
    // The entry does not exist, provided that the part has not been split meanwhile, and that no client had it in its
    // buffer.
    if (state.header != 0 && std::exchange(recalled, true)) co_return slot;
    if (state.header != 0) {
      // Without a lease now, there may have been one when the entry was read.
      CO_RETURN_IF_ERROR(co_await await_lease(directory, state.lease, found.wait));
      continue;
    }
    CO_RETURN_IF_ERROR(co_await parts_.refresh(directory, slot.location.part, left()));
    CO_RETURN_IF_ERROR(co_await back_off());
  }
}

Task<Result<Slot>> TreeTransaction::known_or_found(std::optional<Slot>& known, const FoundDirectory& directory,
                                                   const std::string& name, const std::optional<Id>& file) {
  if (!known) {
    auto found = co_await find(directory, name);
    if (!file) co_return found;
    co_return co_await or_nameless(std::move(found), directory.id, name, file);
  }
  co_return *std::exchange(known, std::nullopt);
}

Task<Result<Slot>> TreeTransaction::find_to_change(const FoundDirectory& directory, std::string name) {
  while (true) {
    auto slot = co_await find(directory, name);
    if (slot.is(Code::not_found)) co_return removed(directory);
    if (!slot.ok()) co_return slot;
    EntryLocation here = parts_.locate(directory.id, name);
    if (!slot->exists() || slot->location.partition_key == here.partition_key) {
      CO_RETURN_IF_ERROR(co_await require_parent(slot->location, directory));
      co_return slot;
    }
    CO_RETURN_IF_ERROR(co_await parts_.move_name(here, left()));
    CO_RETURN_IF_ERROR(co_await back_off());
  }
}

Task<Result<Slot>> TreeTransaction::find_file_to_change(const FoundDirectory& directory, std::string name,
                                                        std::optional<Id> file) {
  auto found = co_await find_to_change(directory, name);
  if (!file) co_return found;
  auto slot = co_await or_nameless(std::move(found), directory.id, std::move(name), file);
  // The file has outlived the directory, and so have the records of its operations.
  if (slot.ok()) directory_gone = false;
  co_return slot;
}

bool TreeTransaction::seems_taken(const Id& directory, const std::string& name) {
  PathSource* paths = tree_.options().paths;
  return paths != nullptr && paths->seems_to_exist(parts_.locate(directory, name).key());
}

Task<Result<EntryLocation>> TreeTransaction::location_to_change(const FoundDirectory& directory, std::string name) {
  EntryLocation location = parts_.locate(directory.id, name);
  if (location.old_partition_key) CO_RETURN_IF_ERROR(co_await parts_.move_name(location, left()));
  CO_RETURN_IF_ERROR(co_await require_parent(location, directory));
  co_return location;
}

Task<Status> TreeTransaction::await_lease(Id directory, std::optional<WriteLease> lease, LeaseWait wait) {
  if (!lease || tree_.options().leases == nullptr) co_return Status();
  Status ended = Code::busy;
  if (wait != LeaseWait::none)
    ended = co_await tree_.options().leases->await(FoundLease::of_directory(directory, *lease), deadline(), wait);
  if (ended.is(Code::busy)) co_return Error(Code::busy, "another client has not stored its files in the directory yet");
  co_return ended;
}

bool TreeTransaction::note_if_own(const FoundDirectory& directory, const std::optional<WriteLease>& lease) {
  if (!lease || lease->hold != directory.hold) return false;
  own_leases_[directory.id] = lease->hold;
  return true;
}

void TreeTransaction::plan_lease_end(NamespacePlan& plan, const LoadedHeader& directory, const WriteLease& own) {
  const std::optional<WriteLease>& lease = directory.root.lease;
  if (!lease || !lease->is(own)) return;
  const Id& id = directory.header.id;
  plan.erase(last_batch_key(id, own.hold));
  plan.require_exists(lock_hold_key(id, own.hold));
  own_leases_[id] = own.hold;
  erase_directory_lease(plan, id, *lease);
}

Task<Status> TreeTransaction::require_unleased(const LoadedInode& loaded) {
  if (!loaded.inode.lease || tree_.options().leases == nullptr) co_return Status();
  CO_RETURN_IF_ERROR(co_await tree_.options().leases->await_end(loaded.found_lease(), deadline()));
  co_return Error(Code::stale, "the file had a write lease");
}

Error TreeTransaction::removed(const FoundDirectory& directory) {
  directory_gone = true;
  if (directory.parent) return Error(Code::stale, "the directory was removed meanwhile");
  return Error(Code::not_found, "the directory has been removed");
}

Task<Result<dht::Version>> TreeTransaction::version_of(dht::Key key) {
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records_.get(std::move(key), left()));
  co_return record ? record->version : 0;
}

Task<Result<bool>> TreeTransaction::unchanged(const Slot& slot) {
  CO_ASSIGN_OR_RETURN(dht::Version now, co_await version_of(slot.location.key()));
  co_return now == slot.version;
}

Task<Result<LoadedInode>> TreeTransaction::load_inode(Slot slot) {
  LoadedInode loaded;
  if (slot.entry.kind == EntryKind::inode) {
    loaded = LoadedInode{slot.location.key(), slot.version, std::move(*slot.entry.inode)};
  } else {
    loaded.key = key_of(slot.entry.id, RecordKind::header);
    CO_ASSIGN_OR_RETURN(auto own, co_await read_stored<Inode>(records_, loaded.key, left()));
    if (!own.exists() && tree_.options().is_snapshot) co_return Error(Code::not_found, "a recovery has lost the file");
    if (!own.exists()) co_return Error(Code::stale, "the file was removed meanwhile");
    // An open file outlives its entry, and what is written to it then has never had this name.
    if (own.value.links == 0 && slot.version != 0 && !slot.nameless) {
      CO_ASSIGN_OR_RETURN(const std::optional<dht::Record> entry, co_await records_.get(slot.location.key(), left()));
      if (!entry || entry->version != slot.version) co_return Error(Code::stale, "the file was removed meanwhile");
    }
    loaded.version = own.version;
    loaded.inode = std::move(own.value);
  }
  const std::optional<WriteLease>& lease = loaded.inode.lease;
  // The holder of a lease is recalled instead.
  if (!lease && precedence != nullptr && precedence->has_failed())
    co_await precedence->note_read(loaded.key, loaded.version, left());
  if (!lease || !reader || tree_.options().leases == nullptr || lease->hold == reader->hold) co_return loaded;
  // The same lease is found again if its inode has moved to another record.
  if (lease->hold != reader->awaited.value_or(lease->hold)) co_return loaded;
  const Instant until = std::min(deadline(), reader->gives_up.value_or(deadline()));
  if (reader->gives_up && tree_.env().now() >= until) co_return loaded;
  Status ended = co_await tree_.options().leases->await_end(loaded.found_lease(), until);
  if (reader->gives_up && ended.is(Code::busy)) co_return loaded;
  CO_RETURN_IF_ERROR(std::move(ended));
  reader->awaited = lease->hold;
  co_return Error(Code::stale, "the file had a write lease");
}

Task<Result<LoadedHeader>> TreeTransaction::load_header(Id id) {
  LoadedHeader loaded{.key = key_of(id, RecordKind::header)};
  const Instant since = tree_.env().now();
  CO_ASSIGN_OR_RETURN(dht::Page page, co_await records_.scan(id, begin_of(RecordKind::write_lease),
                                                             end_of(RecordKind::modified), dht::ScanLimits(), left()));
  const auto header = std::ranges::find(page.records, loaded.key, &dht::Record::key);
  if (header != page.records.end()) {
    loaded.version = header->version;
    CO_ASSIGN_OR_RETURN(loaded.header, decode_record<DirectoryHeader>(header->value));
    tree_.ancestors().note(loaded.header, since);
  } else if (tree_.options().is_snapshot) {
    // Its owner is lost, but its entries can still be read.
    loaded.header = {.id = id, .attributes = {.mode = 0700}};
  } else {
    co_return Error(Code::stale, "the directory was removed meanwhile");
  }
  loaded.root.partition_key = id;
  CO_RETURN_IF_ERROR(DirectoryParts::read_markers(page.records, loaded.root));
  if (loaded.root.header != 0 && Inheritance::of(loaded.header).empty()) {
    const FoundDirectory place(id, loaded.header.parent, loaded.header.name);
    parts_.note_parent(id, place, loaded.root.header);
  }
  co_return loaded;
}

Task<Result<std::vector<PartState>>> TreeTransaction::parts_of(LoadedHeader loaded) {
  if (loaded.root.fork == 0) co_return std::vector<PartState>(1, loaded.root);
  auto parts = co_await parts_.all(loaded.header.id, left());
  if (parts.is(Code::not_found)) co_return Error(Code::stale, "the directory was removed meanwhile");
  co_return parts;
}

Task<Result<std::optional<std::vector<Slot>>>> TreeTransaction::removable_files(Id directory) {
  const dht::ScanLimits limits{DirectoryRemoval::kFilesMax + 1, dht::kPageBytesMax};
  CO_ASSIGN_OR_RETURN(const dht::Page page, co_await records_.scan(directory, begin_of(RecordKind::entry),
                                                                   end_of(RecordKind::entry), limits, left()));
  if (!page.next.empty() || page.records.size() > DirectoryRemoval::kFilesMax) co_return std::nullopt;
  std::vector<Slot> files;
  for (const dht::Record& record : page.records) {
    Slot& slot = files.emplace_back();
    slot.location = {.directory = directory,
                     .name = std::string(as_text(*name_in(record.key, RecordKind::entry))),
                     .partition_key = directory};
    slot.version = record.version;
    CO_ASSIGN_OR_RETURN(slot.entry, decode_entry(record.value));
    if (slot.entry.kind != EntryKind::inode) co_return std::nullopt;
  }
  co_return files;
}

// Buffered entries have changed its times. If the holder may have removed it, nothing is below it that its lease does
// not cover anyway.
Task<Result<bool>> TreeTransaction::await_attributes(Id directory, WriteLease lease) {
  if (lease.exclusive) {
    CO_ASSIGN_OR_RETURN(const auto files, co_await removable_files(directory));
    if (files) CO_RETURN_IF_ERROR(co_await await_lease(directory, lease));
    if (files) co_return true;
  }
  if (lease.recalled) co_return false;
  const Instant until = std::min(deadline(), tree_.env().now() + kDirectoryTimesAwaited);
  const Status ended = co_await tree_.options().leases->await_end(FoundLease::of_directory(directory, lease), until);
  if (!ended.is(Code::busy) || until == deadline()) CO_RETURN_IF_ERROR(ended);
  co_return true;
}

Task<Result<Inode>> TreeTransaction::inode_of(Slot slot) {
  if (slot.entry.kind != EntryKind::directory) {
    CO_ASSIGN_OR_RETURN(LoadedInode loaded, co_await load_inode(std::move(slot)));
    co_return std::move(loaded.inode);
  }
  CO_ASSIGN_OR_RETURN(LoadedHeader loaded, co_await load_header(slot.entry.id));
  // A listing does not wait for each of its directories.
  const std::optional<WriteLease> lease = loaded.root.lease;
  if (lease && reader && !reader->gives_up && lease->hold != reader->hold && tree_.options().leases != nullptr) {
    CO_ASSIGN_OR_RETURN(const bool waited, co_await await_attributes(slot.entry.id, *lease));
    if (waited) {
      CO_ASSIGN_OR_RETURN(loaded, co_await load_header(slot.entry.id));
    }
  }
  CO_ASSIGN_OR_RETURN(std::vector<PartState> parts, co_await parts_of(loaded));
  co_return directory_inode(std::move(loaded.header), parts);
}

Inode directory_inode(DirectoryHeader header, std::span<const PartState> parts) {
  Inode inode = to_inode(std::move(header));
  std::optional<FileTime> part_time;
  for (const PartState& part : parts)
    if (part.modified) part_time = std::max(part_time.value_or(*part.modified), *part.modified);
  if (part_time) {
    inode.attributes.modified = *part_time;
    inode.attributes.changed = std::max(inode.attributes.changed, *part_time);
  }
  return inode;
}

Task<Result<ByteVector>> TreeTransaction::content_of(Id partition_key, Inode inode) {
  if (inode.size == 0) co_return ByteVector();
  dht::Key key = key_of(partition_key, RecordKind::content, inode.id.bytes);
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records_.get(key, left()));
  if (!record) co_return Error(Code::stale, "the content was replaced meanwhile");
  CO_ASSIGN_OR_RETURN(SmallContent content, decode_record<SmallContent>(record->value));
  if (content.etag != inode.content_record_etag()) co_return Error(Code::stale, "the content was replaced meanwhile");
  const std::optional<WriteLog> log = inode.patched ? Patches::log_in(content.bytes) : std::nullopt;
  if (log && log->manifest != inode.manifest->etag) co_return Error(Code::stale, "the file was compacted meanwhile");
  co_return std::move(content.bytes);
}

// Looks for the operation's record in the name's part and in the parts from which it was split.
Task<Result<std::optional<OperationRecord>>> TreeTransaction::executed(Id directory, std::string name,
                                                                       const Change& change) {
  std::optional<OperationRecord> operation;
  EntryLocation location = parts_.locate(directory, name);
  for (Part part = location.part;; part = part.parent()) {
    dht::Key key = key_of(partition_key_of(directory, part), RecordKind::operation, *change.operation);
    auto record = co_await records_.get(key, left());
    // A failed read does not prove that the operation was not executed.
    if (!record.ok() && unknown) co_return Code::outcome_unknown;
    if (!record.ok()) co_return record.error();
    if (*record) {
      CO_ASSIGN_OR_RETURN(operation, decode_record<OperationRecord>((*record)->value));
      break;
    }
    if (part.depth == 0) break;
  }
  asked_ = location.part;
  co_return operation;
}

Task<Result<Slot>> TreeTransaction::or_nameless(Result<Slot> found, Id directory, std::string name,
                                                std::optional<Id> file) {
  const bool no_directory = found.is(Code::not_found);
  if (!file || (!found.ok() && !no_directory)) co_return found;
  if (found.ok() && found->exists() && found->entry.id == *file) co_return found;
  const dht::Key key = key_of(*file, RecordKind::header);
  CO_ASSIGN_OR_RETURN(auto inode, co_await read_stored<Inode>(records_, key, left()));
  if (!inode.exists()) co_return found;
  const EntryLocation location = no_directory ? parts_.locate(directory, name) : found->location;
  co_return Slot{.location = location, .entry = entry_of(EntryKind::linked, *file, inode.value.type), .nameless = true};
}

// The part's header is read first, or at the same moment: if it is unchanged later, the directory was the same since.
Task<Result<LoadedHeader>> TreeTransaction::load_with_part(const EntryLocation& location, dht::Version& part) {
  PartState split;
  if (location.part.depth > 0) {
    CO_ASSIGN_OR_RETURN(split, co_await parts_.read_part(location.directory, location.part, left()));
  }
  CO_ASSIGN_OR_RETURN(LoadedHeader loaded, co_await load_header(location.directory));
  const DirectoryHeader& header = loaded.header;
  // Without a header the part was split, which the commit detects.
  part = location.part.depth > 0 ? split.header : loaded.root.header;
  if (split.header != 0 && Inheritance::of(header).empty())
    parts_.note_parent(location.partition_key, FoundDirectory(header.id, header.parent, header.name), part);
  co_return loaded;
}

Task<Status> TreeTransaction::require_parent(EntryLocation& location, const FoundDirectory& directory) {
  if (!directory.parent) co_return Status();
  location.by_path = true;
  location.part_version = parts_.version_at(location.partition_key, directory);
  if (location.part_version != 0) co_return Status();
  auto loaded = co_await load_with_part(location, location.part_version);
  if (loaded.is(Code::stale)) co_return removed(directory);
  if (!loaded.ok()) co_return loaded.error();
  if (loaded->header.parent != *directory.parent || loaded->header.name != directory.name)
    co_return Error(Code::stale, "the directory was renamed meanwhile");
  co_return Status();
}

bool TreeTransaction::passes_nothing(EntryLocation& location) {
  const dht::Version plain = parts_.known_version(location.partition_key);
  if (location.part_version == 0) location.part_version = plain;
  return plain != 0 && plain == location.part_version;
}

Task<Result<Inheritance>> TreeTransaction::inheritance(EntryLocation& location) {
  if (passes_nothing(location)) co_return Inheritance();
  dht::Version part = 0;
  auto loaded = co_await load_with_part(location, part);
  // The commit fails, unless it concerns a file that has outlived the directory.
  if (loaded.is(Code::stale)) co_return Inheritance();
  if (!loaded.ok()) co_return loaded.error();
  if (location.part_version == 0) location.part_version = part;
  Inheritance inherited = Inheritance::of(loaded->header);
  // Locking directories are not moved, so these form no cycle.
  for (Id above = loaded->header.parent; inherited.locking && !inherited.locking->own;) {
    CO_ASSIGN_OR_RETURN(const auto header, co_await read_directory_header(records_, above, left()));
    if (!header.exists() || !header.value.locking) break;
    inherited.locking = header.value.locking;
    if (std::exchange(above, header.value.parent) == kRootDirectory) break;
  }
  co_return inherited;
}

}  // namespace vnetfs::node
