#include "node/managers/recovery/directory_restorer.h"

#include <set>

#include "base/hash.h"
#include "base/log.h"
#include "node/model/schema/journal_record.h"
#include "node/server/namespace/tree.h"

namespace vnetfs::node {

namespace {

constexpr Duration kDirectoryTimeout = seconds(10);
// The owner and the permissions are lost. The root must stay usable in mounts.
constexpr std::uint32_t kRestoredMode = 0700, kRootMode = 0755, kFoundFileMode = 0600;
constexpr const char* kPartRestored = "created a lost part of a directory again";

BatchPlan if_unchanged(const dht::Record& record) {
  BatchPlan plan;
  plan.require_version(record.key, record.version);
  return plan;
}

// If one of two renames is lost. Adds the versions of the headers that it has read to the plan.
Task<Result<bool>> is_below_itself(dht::Records& records, dht::Record directory, BatchPlan& plan) {
  std::set<Id> seen{kRootDirectory};
  for (std::optional<dht::Record> next = directory; next;) {
    plan.require_version(next->key, next->version);
    CO_ASSIGN_OR_RETURN(const DirectoryHeader header, decode_record<DirectoryHeader>(next->value));
    if (header.parent == directory.key.partition_key) co_return true;
    if (!seen.insert(header.parent).second) break;
    CO_ASSIGN_OR_RETURN(next, co_await records.get(key_of(header.parent, RecordKind::header), kDirectoryTimeout));
  }
  co_return false;
}

}  // namespace

std::string found_name(const Id& inode) { return "lost+found-" + inode.hex().substr(0, 16); }

std::optional<Inode> found_inode(const Id& id, ByteView content_record, FileTime now) {
  const Result<SmallContent> content = decode_record<SmallContent>(content_record);
  if (!content.ok() || chunker::etag_of_inline(content->bytes) != content->etag) return std::nullopt;
  Inode inode{.id = id, .version = next_version(0, now), .size = content->bytes.size(), .etag = content->etag};
  inode.attributes = {.mode = kFoundFileMode, .accessed = now, .modified = now, .changed = now, .born = now};
  return inode;
}

Task<Result<std::optional<dht::Record>>> DirectoryRestorer::get(dht::Key key) {
  return records_.get(std::move(key), kDirectoryTimeout);
}

Task<Status> DirectoryRestorer::commit(BatchPlan plan) {
  CO_ASSIGN_OR_RETURN(const dht::Commit done, co_await records_.commit(plan.take(), kDirectoryTimeout));
  co_return done.done ? Status() : Status(Code::stale);
}

Task<Status> DirectoryRestorer::commit(BatchPlan plan, std::uint64_t& count, const char* what, std::string name) {
  CO_RETURN_IF_ERROR(co_await commit(std::move(plan)));
  ++count;
  env_.log().warn("recovery", what, Field("name", name));
  co_return Status();
}

Task<Result<bool>> DirectoryRestorer::part_exists(Id directory, Part part) {
  // In this order, since a split replaces the header by the fork.
  const Id partition_key = partition_key_of(directory, part);
  CO_ASSIGN_OR_RETURN(const auto header, co_await get(key_of(partition_key, RecordKind::part)));
  if (header) co_return true;
  CO_ASSIGN_OR_RETURN(const auto fork, co_await get(key_of(partition_key, RecordKind::fork)));
  co_return fork.has_value();
}

Task<Result<bool>> DirectoryRestorer::plan_part(BatchPlan& plan, Id directory, Part part) {
  CO_ASSIGN_OR_RETURN(const bool exists, co_await part_exists(directory, part));
  if (exists) co_return false;
  bool split = false;
  // Both halves may be lost, too. The search ends after three levels, since all levels have a thousand parts.
  for (int down = 1; down <= 3 && part.depth + down <= kPartDepthMax; ++down)
    for (std::uint32_t i = 0; i < 1u << down && !split; ++i) {
      const Part below{static_cast<std::uint8_t>(part.depth + down), part.prefix << down | i};
      CO_ASSIGN_OR_RETURN(split, co_await part_exists(directory, below));
    }
  const Id partition_key = partition_key_of(directory, part);
  plan.require_absent(key_of(partition_key, RecordKind::part));
  plan.require_absent(key_of(partition_key, RecordKind::fork));
  if (split) plan.write(key_of(partition_key, RecordKind::fork), encode_record(PartFork{directory, part}));
  if (!split) plan.write(key_of(partition_key, RecordKind::part), encode_record(PartHeader{directory, part}));
  co_return true;
}

Task<Status> DirectoryRestorer::create_directory(BatchPlan plan, Id id, Id parent, std::string name) {
  const FileTime now = env_.clock().wall_now().time_since_epoch().count();
  DirectoryHeader header{.id = id, .parent = parent, .version = next_version(0, now), .name = name};
  if (id == kRootDirectory) header.settings = DirectorySettings::of(policy_);
  header.attributes.mode = id == kRootDirectory ? kRootMode : kRestoredMode;
  header.attributes.accessed = header.attributes.modified = header.attributes.changed = header.attributes.born = now;
  CO_ASSIGN_OR_RETURN(const auto above, co_await get(key_of(parent, RecordKind::header)));
  if (above) {
    CO_ASSIGN_OR_RETURN(const DirectoryHeader inherited, decode_record<DirectoryHeader>(above->value));
    header.salt = inherited.salt;
  }
  plan.require_absent(key_of(id, RecordKind::header));
  plan.write(key_of(id, RecordKind::header), encode_record(header));
  losses_.note(plan, id, {dht::Loss::Kind::record, key_of(id, RecordKind::header)});
  const Part whole;
  CO_RETURN_IF_ERROR(co_await plan_part(plan, id, whole));
  co_return co_await commit(std::move(plan), counts_.directories, "created a lost directory again", std::move(name));
}

Task<Status> DirectoryRestorer::restore_root() {
  CO_ASSIGN_OR_RETURN(const auto root, co_await get(key_of(kRootDirectory, RecordKind::header)));
  if (root) co_return Status();
  co_return co_await create_directory(BatchPlan(), kRootDirectory, kRootDirectory, std::string());
}

Task<Status> DirectoryRestorer::restore_target(const dht::Record& record, const Entry& entry) {
  CO_ASSIGN_OR_RETURN(const auto target, co_await get(key_of(entry.id, RecordKind::header)));
  std::string name(as_text(*name_in(record.key, RecordKind::entry)));
  BatchPlan plan = if_unchanged(record);
  if (!target && entry.kind == EntryKind::linked) {
    plan.require_absent(key_of(entry.id, RecordKind::header));
    CO_ASSIGN_OR_RETURN(const auto content, co_await get(key_of(entry.id, RecordKind::content, entry.id.bytes)));
    const FileTime now = env_.clock().wall_now().time_since_epoch().count();
    if (const auto inode = content ? found_inode(entry.id, content->value, now) : std::nullopt) {
      plan.require_version(content->key, content->version);
      plan.write(key_of(entry.id, RecordKind::header), encode_record(*inode));
      losses_.note(plan, entry.id, {dht::Loss::Kind::record, key_of(entry.id, RecordKind::header)});
      co_return co_await commit(std::move(plan), counts_.names, "created a lost inode again", std::move(name));
    }
    plan.erase(record.key);
    losses_.note(plan, entry.id, {dht::Loss::Kind::record, record.key});
    co_return co_await commit(std::move(plan), counts_.lost_files, "removed the name of a lost file", std::move(name));
  }
  // The entry's part knows its directory. If it is being split, the next pass finds the entry in one of the halves.
  CO_ASSIGN_OR_RETURN(const auto part, co_await get(key_of(record.key.partition_key, RecordKind::part)));
  if (!part) co_return Status();
  CO_ASSIGN_OR_RETURN(const PartHeader in, decode_record<PartHeader>(part->value));
  if (!target) co_return co_await create_directory(std::move(plan), entry.id, in.directory, std::move(name));
  if (entry.kind == EntryKind::directory) {
    // After half of a rename, the header decides. Otherwise removing the old parent would remove the directory.
    CO_ASSIGN_OR_RETURN(const DirectoryHeader header, decode_record<DirectoryHeader>(target->value));
    if (header.parent == in.directory && header.name == name) co_return Status();
    plan.require_version(target->key, target->version);
    plan.erase(record.key);
    co_return co_await commit(std::move(plan), counts_.names, "removed a second name of a directory", std::move(name));
  }
  // Without it, the change feed would never report the file under this name.
  const dht::Key link = link_key(entry.id, in.directory, name);
  CO_ASSIGN_OR_RETURN(const auto listed, co_await get(link));
  if (listed) co_return Status();
  plan.write(link, ByteVector());
  co_return co_await commit(std::move(plan), counts_.names, "added a name to the list of its file", std::move(name));
}

Task<Status> DirectoryRestorer::restore_name(const dht::Record& record, DirectoryHeader header, bool orphans) {
  if (header.id == kRootDirectory) co_return Status();
  BatchPlan plan = if_unchanged(record);
  CO_ASSIGN_OR_RETURN(const auto parent, co_await get(key_of(header.parent, RecordKind::header)));
  if (!parent && !orphans) co_return Status();
  if (!parent)
    co_return co_await create_directory(std::move(plan), header.parent, kRootDirectory, found_name(header.parent));
  if (orphans) {
    BatchPlan cycle;
    CO_ASSIGN_OR_RETURN(const bool is_cut_off, co_await is_below_itself(records_, record, cycle));
    if (is_cut_off) {
      std::string name = std::exchange(header.name, found_name(header.id));
      header.parent = kRootDirectory;
      cycle.write(record.key, encode_record(header));
      co_return co_await commit(std::move(cycle), counts_.names, "a directory was below itself", std::move(name));
    }
  }
  CO_ASSIGN_OR_RETURN(const NameSlot slot, co_await find_slot(plan, header.parent, header.name));
  if (slot.part_is_lost) co_return Status();
  if (slot.entry) {
    if (slot.entry->id == header.id || header.name == found_name(header.id)) co_return Status();
    std::string taken = std::exchange(header.name, found_name(header.id));
    plan.write(record.key, encode_record(header));
    co_return co_await commit(std::move(plan), counts_.names, "the name of a directory is taken", std::move(taken));
  }
  plan.write(slot.key, encode_record(entry_of(EntryKind::directory, header.id, FileType::directory)));
  co_return co_await commit(std::move(plan), counts_.names, "restored the name of a directory", std::move(header.name));
}

// While a part is being split, the entry may be in it or in one of its halves.
Task<Result<DirectoryRestorer::NameSlot>> DirectoryRestorer::find_slot(BatchPlan& plan, Id directory,
                                                                       std::string name) {
  NameSlot slot;
  for (Part part;; part = part.child(hash_of(name))) {
    slot.key = entry_key(partition_key_of(directory, part), name);
    CO_ASSIGN_OR_RETURN(const auto found, co_await get(slot.key));
    plan.require_version(slot.key, found ? found->version : 0);
    if (found) {
      CO_ASSIGN_OR_RETURN(slot.entry, decode_entry(found->value));
      co_return slot;
    }
    CO_ASSIGN_OR_RETURN(const auto fork, co_await get(key_of(slot.key.partition_key, RecordKind::fork)));
    if (!fork || part.depth == kPartDepthMax) break;
  }
  CO_ASSIGN_OR_RETURN(const auto part, co_await get(key_of(slot.key.partition_key, RecordKind::part)));
  if (part) plan.require_exists(part->key);
  slot.part_is_lost = !part;
  co_return slot;
}

Task<Status> DirectoryRestorer::restore_links(const dht::Record& record, Inode inode, bool orphans) {
  const dht::ScanLimits limits;
  std::uint32_t names = 0;
  for (ByteVector from = begin_of(RecordKind::link); !from.empty();) {
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await records_.scan(record.key.partition_key, std::move(from),
                                                               end_of(RecordKind::link), limits, kDirectoryTimeout));
    for (dht::Record& link : page.records) {
      BatchPlan plan = if_unchanged(link);
      plan.require_exists(record.key);
      CO_RETURN_IF_ERROR(co_await restore_link(std::move(plan), std::move(link), inode.type, orphans));
      ++names;
    }
    from = std::move(page.next);
  }
  if (!orphans || names >= inode.links) co_return Status();
  if (names > 0) {
    inode.links = names;
    inode.version = next_version(inode.version, env_.clock().wall_now().time_since_epoch().count());
  }
  BatchPlan plan = if_unchanged(record);
  plan.write(record.key, encode_record(inode));
  if (names == 0) plan.write(link_key(inode.id, kRootDirectory, found_name(inode.id)), ByteVector());
  co_return co_await commit(std::move(plan), counts_.names, "a file has lost names", inode.id.hex());
}

Task<Status> DirectoryRestorer::restore_link(BatchPlan plan, dht::Record link, FileType type, bool orphans) {
  const Id file = link.key.partition_key;
  const std::optional<LinkName> listed = link_name_in(link.key);
  if (!listed) co_return Status();
  CO_ASSIGN_OR_RETURN(const auto parent, co_await get(key_of(listed->directory, RecordKind::header)));
  if (!parent && !orphans) co_return Status();
  if (!parent)
    co_return co_await create_directory(std::move(plan), listed->directory, kRootDirectory,
                                        found_name(listed->directory));
  CO_ASSIGN_OR_RETURN(const NameSlot slot, co_await find_slot(plan, listed->directory, listed->name));
  if (slot.part_is_lost || (slot.entry && slot.entry->id == file)) co_return Status();
  if (slot.entry) {
    plan.erase(link.key);
    plan.write(link_key(file, listed->directory, found_name(sha256(encode(link.key)))), ByteVector());
    co_return co_await commit(std::move(plan), counts_.names, "the name of a file is taken", listed->name);
  }
  plan.write(slot.key, encode_record(entry_of(EntryKind::linked, file, type)));
  // What is lost may also be the removal of the name from the list.
  losses_.note(plan, slot.key.partition_key, {dht::Loss::Kind::outdated, slot.key});
  co_return co_await commit(std::move(plan), counts_.names, "restored a name of a file", listed->name);
}

Task<Status> DirectoryRestorer::restore_directory(const dht::Record& record, Id directory, bool orphans) {
  BatchPlan plan = if_unchanged(record);
  CO_ASSIGN_OR_RETURN(const auto header, co_await get(key_of(directory, RecordKind::header)));
  if (!header && !orphans) co_return Status();
  if (!header) co_return co_await create_directory(std::move(plan), directory, kRootDirectory, found_name(directory));
  const Part whole;
  CO_ASSIGN_OR_RETURN(const bool missing, co_await plan_part(plan, directory, whole));
  if (!missing) co_return Status();
  co_return co_await commit(std::move(plan), counts_.directories, kPartRestored, directory.hex());
}

Task<Status> DirectoryRestorer::restore_halves(const dht::Record& record, PartFork fork) {
  for (int side = 0; side < 2; ++side) {
    BatchPlan plan = if_unchanged(record);
    CO_ASSIGN_OR_RETURN(const bool missing, co_await plan_part(plan, fork.directory, fork.part.child_of(side)));
    if (missing)
      CO_RETURN_IF_ERROR(co_await commit(std::move(plan), counts_.directories, kPartRestored, fork.directory.hex()));
  }
  co_return Status();
}

}  // namespace vnetfs::node
