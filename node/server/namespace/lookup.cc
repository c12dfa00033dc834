// Looking up names, inodes and small files' contents.
#include <algorithm>

#include "node/model/schema/patches.h"
#include "node/model/schema/snapshot.h"
#include "node/server/namespace/tree.h"

namespace vnetfs::node {

Task<Status> Tree::await_lease(Id directory, std::optional<WriteLease> lease, RetryState& retry) {
  if (!lease || options_.leases == nullptr) co_return Status();
  Status ended = co_await options_.leases->await_end(directory, *lease, retry.deadline);
  if (ended.is(Code::busy)) co_return Error(Code::busy, "another client has not stored its files in the directory yet");
  co_return ended;
}

Task<Result<Slot>> Tree::find(Id directory, std::string name, RetryState& retry) {
  // What clients had buffered when this call began is stored, or cannot have this name.
  bool recalled = options_.leases == nullptr || name == kSnapshotsName;
  while (true) {
    Slot slot;
    slot.location = parts_.locate(directory, name);
    std::optional<dht::Record> record;
    // Read the old part first, since entries only move from there to the new one.
    if (slot.location.old_partition_key) {
      CO_ASSIGN_OR_RETURN(record, co_await records_.get(slot.location.old_key(), time_left(retry)));
      if (record) slot.location.partition_key = *slot.location.old_partition_key;
    }
    if (!record) {
      CO_ASSIGN_OR_RETURN(record, co_await records_.get(slot.location.key(), time_left(retry)));
    }
    if (record) {
      slot.version = record->version;
      CO_ASSIGN_OR_RETURN(slot.entry, decode_entry(record->value));
      co_return slot;
    }
    // The entry does not exist, provided that the part has not been split meanwhile, and that no client had it in its
    // buffer. A leader can tell all of that at one moment.
    recalled = recalled || slot.location.part.depth > 0;
    if (!recalled && options_.paths != nullptr) {
      std::vector<std::string> names(1, name);
      const auto steps = co_await options_.paths->read_path(directory, std::move(names), time_left(retry));
      if (!steps.empty() && steps.front().version == 0) co_return slot;
    }
    CO_ASSIGN_OR_RETURN(PartState state, co_await parts_.read_part(directory, slot.location.part, time_left(retry)));
    if (state.header != 0 && std::exchange(recalled, true)) co_return slot;
    if (state.header != 0) {
      // Without a lease now, there may have been one when the entry was read.
      CO_RETURN_IF_ERROR(co_await await_lease(directory, state.lease, retry));
      continue;
    }
    CO_RETURN_IF_ERROR(co_await parts_.refresh(directory, slot.location.part, time_left(retry)));
    CO_RETURN_IF_ERROR(co_await back_off(retry));
  }
}

Error Tree::removed(const FoundDirectory& directory, RetryState& retry) {
  retry.removed = true;
  if (directory.parent) return Error(Code::stale, "the directory was removed meanwhile");
  return Error(Code::not_found, "the directory has been removed");
}

Task<Status> Tree::require_parent(EntryLocation& location, const FoundDirectory& directory, RetryState& retry) {
  if (!directory.parent) co_return Status();
  location.part_version = parts_.version_at(location.partition_key, directory);
  if (location.part_version != 0) co_return Status();
  // The part's header is read first, or at the same moment: if it is unchanged later, the directory was here since.
  PartState part;
  if (location.part.depth > 0) {
    CO_ASSIGN_OR_RETURN(part, co_await parts_.read_part(directory.id, location.part, time_left(retry)));
  }
  auto loaded = co_await load_header(directory.id, retry);
  if (loaded.is(Code::stale)) co_return removed(directory, retry);
  if (!loaded.ok()) co_return loaded.error();
  if (location.part.depth == 0) part = loaded->root;
  const DirectoryHeader& header = loaded->header;
  bool here = header.parent == *directory.parent && header.name == directory.name;
  if (header.name.empty()) {
    // Not renamed since an older version created it: its entry tells.
    auto slot = co_await find(*directory.parent, directory.name, retry);
    if (!slot.ok() && !slot.is(Code::not_found)) co_return slot.error();
    here = slot.ok() && slot->exists() && slot->entry.id == directory.id;
  }
  if (!here) co_return Error(Code::stale, "the directory was renamed meanwhile");
  // Without a header the part was split, which the commit detects.
  location.part_version = part.header;
  if (location.part_version != 0) parts_.note_parent(location.partition_key, directory, location.part_version);
  co_return Status();
}

Task<Result<EntryLocation>> Tree::location_to_change(const FoundDirectory& directory, std::string name,
                                                     RetryState& retry) {
  EntryLocation location = parts_.locate(directory.id, name);
  if (location.old_partition_key) CO_RETURN_IF_ERROR(co_await parts_.move_name(location, time_left(retry)));
  CO_RETURN_IF_ERROR(co_await require_parent(location, directory, retry));
  co_return location;
}

Task<Result<Slot>> Tree::find_to_change(const FoundDirectory& directory, std::string name, RetryState& retry) {
  while (true) {
    auto slot = co_await find(directory.id, name, retry);
    if (slot.is(Code::not_found)) co_return removed(directory, retry);
    if (!slot.ok()) co_return slot;
    EntryLocation here = parts_.locate(directory.id, name);
    if (!slot->exists() || slot->location.partition_key == here.partition_key) {
      CO_RETURN_IF_ERROR(co_await require_parent(slot->location, directory, retry));
      co_return slot;
    }
    CO_RETURN_IF_ERROR(co_await parts_.move_name(here, time_left(retry)));
    CO_RETURN_IF_ERROR(co_await back_off(retry));
  }
}

Task<Result<dht::Version>> Tree::version_of(dht::Key key, RetryState& retry) {
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records_.get(std::move(key), time_left(retry)));
  co_return record ? record->version : 0;
}

Task<Result<bool>> Tree::unchanged(const Slot& slot, RetryState& retry) {
  CO_ASSIGN_OR_RETURN(dht::Version now, co_await version_of(slot.location.key(), retry));
  co_return now == slot.version;
}

Task<Result<LoadedInode>> Tree::load_inode(Slot slot, RetryState& retry) {
  LoadedInode loaded;
  if (slot.entry.kind == EntryKind::inode) {
    loaded.key = slot.location.key();
    loaded.version = slot.version;
    loaded.inode = std::move(*slot.entry.inode);
    co_return loaded;
  }
  CO_ASSIGN_OR_RETURN(loaded, co_await load_own_inode(records_, slot.entry.id, time_left(retry)));
  const std::optional<LeaseReader>& reader = retry.reader;
  if (!loaded.lease || !reader || options_.leases == nullptr || loaded.lease->hold == reader->hold) co_return loaded;
  const Instant until = std::min(retry.deadline, reader->gives_up.value_or(retry.deadline));
  Status ended = co_await options_.leases->await_end(slot.entry.id, *loaded.lease, until);
  if (!reader->gives_up || !ended.is(Code::busy)) CO_RETURN_IF_ERROR(std::move(ended));
  // What is changed under a later lease was changed after this read began.
  co_return co_await load_own_inode(records_, slot.entry.id, time_left(retry));
}

Task<Result<LoadedHeader>> Tree::load_header(Id id, RetryState& retry) {
  LoadedHeader loaded;
  loaded.key = key_of(id, RecordKind::header);
  CO_ASSIGN_OR_RETURN(dht::Page page,
                      co_await records_.scan(id, begin_of(kWriteLeaseKind), end_of(RecordKind::modified),
                                             dht::ScanLimits(), time_left(retry)));
  const auto header = std::ranges::find(page.records, loaded.key, &dht::Record::key);
  if (header == page.records.end()) co_return Error(Code::stale, "the directory was removed meanwhile");
  loaded.version = header->version;
  CO_ASSIGN_OR_RETURN(loaded.header, decode_record<DirectoryHeader>(header->value));
  loaded.root.partition_key = id;
  CO_RETURN_IF_ERROR(DirectoryParts::read_markers(page.records, loaded.root));
  if (loaded.root.header != 0 && !loaded.header.name.empty()) {
    const FoundDirectory place(id, loaded.header.parent, loaded.header.name);
    parts_.note_parent(id, place, loaded.root.header);
  }
  co_return loaded;
}

Task<Result<std::vector<PartState>>> Tree::parts_of(LoadedHeader loaded, RetryState& retry) {
  if (loaded.root.fork == 0) co_return std::vector<PartState>(1, loaded.root);
  auto parts = co_await parts_.all(loaded.header.id, time_left(retry));
  if (parts.is(Code::not_found)) co_return Error(Code::stale, "the directory was removed meanwhile");
  co_return parts;
}

Task<Result<Inode>> Tree::inode_of(Slot slot, RetryState& retry) {
  if (slot.entry.kind != EntryKind::directory) {
    CO_ASSIGN_OR_RETURN(LoadedInode loaded, co_await load_inode(std::move(slot), retry));
    co_return std::move(loaded.inode);
  }
  CO_ASSIGN_OR_RETURN(LoadedHeader loaded, co_await load_header(slot.entry.id, retry));
  // Creating and removing entries changes the directory's modification time, which its parts record, so that concurrent
  // changes do not conflict in the header.
  CO_ASSIGN_OR_RETURN(std::vector<PartState> parts, co_await parts_of(loaded, retry));
  Inode inode = to_inode(std::move(loaded.header));
  std::optional<FileTime> part_time;
  for (const PartState& part : parts)
    if (part.modified) part_time = std::max(part_time.value_or(*part.modified), *part.modified);
  if (part_time) {
    inode.attributes.modified = *part_time;
    inode.attributes.changed = std::max(inode.attributes.changed, *part_time);
  }
  co_return inode;
}

Task<Result<std::optional<Entry>>> Tree::entry(Id directory, std::string name, Duration timeout) {
  RetryState retry = begin(timeout);
  CO_ASSIGN_OR_RETURN(Slot slot, co_await find(directory, std::move(name), retry));
  std::optional<Entry> entry;
  if (slot.exists()) entry = std::move(slot.entry);
  co_return entry;
}

Task<Result<Slot>> Tree::slot(Id directory, std::string name, Duration timeout) {
  RetryState retry = begin(timeout);
  co_return co_await find(directory, std::move(name), retry);
}

Task<Result<std::vector<Slot>>> Tree::slots(Id directory, std::vector<std::string> names, Duration timeout) {
  std::vector<Slot> slots;
  // The directories below the root are in other partitions.
  const bool several = names.size() > 1 && directory != kRootDirectory;
  if (several && options_.paths != nullptr && !parts_.is_split(directory)) {
    std::vector<PathStep> steps = co_await options_.paths->read_path(directory, names, timeout);
    Id at = directory;
    for (std::size_t i = 0; i < std::min(steps.size(), names.size()); ++i) {
      Slot& slot = slots.emplace_back();
      slot.location = parts_.locate(at, names[i]);
      slot.version = steps[i].version;
      slot.entry = std::move(steps[i].entry);
      const Id next = slot.entry.id;
      if (steps[i].part_version != 0)
        parts_.note_parent(next, FoundDirectory(next, at, names[i]), steps[i].part_version);
      at = next;
    }
  }
  if (slots.empty()) {
    CO_ASSIGN_OR_RETURN(Slot first, co_await slot(directory, std::move(names.front()), timeout));
    slots.push_back(std::move(first));
  }
  co_return slots;
}

Task<Result<Slot>> Tree::known_or_found(std::optional<Slot>& known, const Id& directory, const std::string& name,
                                        const std::optional<Id>& file, RetryState& retry) {
  if (!known) {
    auto found = co_await find(directory, name, retry);
    if (!file) co_return found;
    co_return co_await or_nameless(std::move(found), directory, name, file, retry);
  }
  Slot slot = std::move(*known);
  known.reset();
  co_return slot;
}

Task<Result<Inode>> Tree::lookup(Id directory, std::string name, Duration timeout, std::optional<Slot> known,
                                 std::optional<Id> file, std::optional<LeaseReader> reader) {
  RetryState retry = begin(timeout);
  retry.reader = reader;
  while (true) {
    CO_ASSIGN_OR_RETURN(Slot slot, co_await known_or_found(known, directory, name, file, retry));
    if (!slot.exists()) co_return Code::not_found;
    auto inode = co_await inode_of(std::move(slot), retry);
    if (inode.ok()) co_return inode;
    if (!inode.is(Code::stale) && !inode.is(Code::not_found)) co_return inode.error();
    CO_RETURN_IF_ERROR(co_await back_off(retry));
  }
}

Task<Result<Inode>> Tree::directory(Id id, Duration timeout) {
  RetryState retry = begin(timeout);
  Slot slot;
  slot.entry = entry_of(EntryKind::directory, id, FileType::directory);
  auto inode = co_await inode_of(std::move(slot), retry);
  if (inode.is(Code::stale)) co_return Error(Code::not_found, "the directory has been removed");
  co_return inode;
}

Task<Result<Id>> Tree::parent(Id directory, Duration timeout) {
  dht::Key key = key_of(directory, RecordKind::header);
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records_.get(key, timeout));
  if (!record) co_return Error(Code::not_found, "the directory has been removed");
  CO_ASSIGN_OR_RETURN(DirectoryHeader header, decode_record<DirectoryHeader>(record->value));
  co_return header.parent;
}

Task<Result<ByteVector>> Tree::content_of(Id partition_key, Inode inode, RetryState& retry) {
  if (inode.size == 0) co_return ByteVector();
  dht::Key key = key_of(partition_key, RecordKind::content, inode.id.bytes);
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records_.get(key, time_left(retry)));
  if (!record) co_return Error(Code::stale, "the content was replaced meanwhile");
  CO_ASSIGN_OR_RETURN(SmallContent content, decode_record<SmallContent>(record->value));
  if (content.etag != inode.etag) co_return Error(Code::stale, "the content was replaced meanwhile");
  const std::optional<WriteLog> log = inode.patched ? Patches::log_in(content.bytes) : std::nullopt;
  if (log && log->manifest != inode.manifest->etag) co_return Error(Code::stale, "the file was compacted meanwhile");
  co_return std::move(content.bytes);
}

Task<Result<SmallFile>> Tree::read_small(Id directory, std::string name, Duration timeout, std::optional<Slot> known,
                                         std::optional<Id> file, std::optional<LeaseReader> reader) {
  RetryState retry = begin(timeout);
  retry.reader = reader;
  while (true) {
    CO_ASSIGN_OR_RETURN(Slot slot, co_await known_or_found(known, directory, name, file, retry));
    if (!slot.exists()) co_return Code::not_found;
    if (slot.entry.kind == EntryKind::directory) co_return Code::is_directory;
    auto loaded = co_await load_inode(slot, retry);
    if (!loaded.ok() && !loaded.is(Code::stale)) co_return loaded.error();
    if (loaded.ok()) {
      SmallFile small;
      small.inode = loaded->inode;
      if (!small.inode.uses_content_record()) co_return Error(Code::stale, "the file has no content record");
      auto bytes = co_await content_of(loaded->key.partition_key, small.inode, retry);
      if (bytes.ok()) {
        small.bytes = std::move(*bytes);
        co_return small;
      }
      if (!bytes.is(Code::stale)) co_return bytes.error();
    }
    CO_RETURN_IF_ERROR(co_await back_off(retry));
  }
}

}  // namespace vnetfs::node
