#include "node/server/namespace/consistency_check.h"

#include <algorithm>

#include "node/model/schema/edit_records.h"
#include "node/model/schema/journal_record.h"
#include "node/model/schema/snapshot.h"
#include "node/model/schema/trash.h"
#include "node/model/schema/upload_series.h"

namespace vnetfs::node {

void ConsistencyReport::defect(std::string text) {
  ++defects;
  if (findings.size() < kFindingsKept) findings.push_back(std::move(text));
}

template <class T>
bool ConsistencyCheck::read(const dht::Record& record, T& out) {
  auto decoded = decode_record<T>(record.value);
  if (!decoded.ok()) {
    report_.defect("a record of " + record.key.partition_key.short_hex() +
                   " cannot be read: " + decoded.error().to_string());
    return false;
  }
  out = std::move(*decoded);
  return true;
}

namespace {

Id id_in(ByteView name) {
  Id id;
  if (name.size() == id.bytes.size()) std::copy(name.begin(), name.end(), id.bytes.begin());
  return id;
}

// Whether one of these listed uploads stands for the upload.
bool stands_for(const std::set<Id>& listed, const Id& upload) {
  if (!in_series(upload)) return listed.contains(upload);
  const Id first = uploads_of(upload).first;
  for (auto each = listed.lower_bound(first); each != listed.end() && uploads_of(*each).first == first; ++each)
    if (upload <= uploads_of(*each).last) return true;
  return false;
}

bool valid_patches(ByteView bytes, const Inode& inode) {
  const auto patches = Patches::decode(bytes);
  return patches.ok() && inode.manifest && (!patches->log || validate(*patches->log, *inode.manifest).ok());
}

Task<Status> note_chunk(std::set<ChunkId>& chunks, ChunkId chunk) {
  chunks.insert(chunk);
  co_return Status();
}

std::string quoted_name(const std::string& name) { return "\"" + name + "\""; }

}  // namespace

// A header record is a directory header or an inode. Both contain their own id.
void ConsistencyCheck::take(const dht::Record& record) {
  const Id& partition_key = record.key.partition_key;
  if (name_in(record.key, RecordKind::header)) {
    auto header = decode_record<DirectoryHeader>(record.value);
    auto inode = decode_record<Inode>(record.value);
    if (header.ok() && header->id == partition_key) {
      directories_[partition_key] = std::move(*header);
    } else if (inode.ok() && inode->id == partition_key) {
      files_[partition_key] = {.partition_key = partition_key, .inode = std::move(*inode), .linked = true};
    } else {
      report_.defect("the header record of " + partition_key.short_hex() + " is neither a directory nor a file");
    }
  } else if (name_in(record.key, RecordKind::chunk)) {
    ChunkRecord chunk;
    if (read(record, chunk)) chunks_[partition_key] = std::move(chunk);
  } else if (name_in(record.key, RecordKind::part)) {
    PartHeader header;
    if (!read(record, header)) return;
    PlacedPart& part = parts_[partition_key];
    part.directory = header.directory;
    part.part = header.part;
    part.header = true;
  } else if (name_in(record.key, RecordKind::fork)) {
    PartFork fork;
    if (!read(record, fork)) return;
    PlacedPart& part = parts_[partition_key];
    part.directory = fork.directory;
    part.part = fork.part;
    part.fork = true;
    part.moving = fork.moving;
  } else if (auto name = name_in(record.key, RecordKind::entry)) {
    auto entry = decode_entry(record.value);
    if (!entry.ok()) return report_.defect("an entry cannot be read: " + entry.error().to_string());
    entries_.push_back(
        {.partition_key = partition_key, .name = std::string(as_text(*name)), .entry = std::move(*entry)});
  } else if (auto inode = name_in(record.key, RecordKind::content)) {
    SmallContent content;
    if (read(record, content)) contents_[{partition_key, id_in(*inode)}] = std::move(content);
  } else if (const auto number = edit_number_in(record.key)) {
    if (Patches patches; apply_edit_record(record.value, patches).ok()) edits_.emplace(partition_key, *number);
  } else if (auto upload_id = name_in(record.key, RecordKind::upload)) {
    Upload upload;
    if (read(record, upload)) uploads_[id_in(*upload_id)] = std::move(upload);
  } else if (auto by = name_in(record.key, RecordKind::reference)) {
    Reference reference;
    if (read(record, reference)) references_[{partition_key, id_in(*by)}] = std::move(reference);
  } else if (name_in(record.key, RecordKind::release)) {
    Release release;
    if (!read(record, release)) return;
    ++report_.pending_cleanups;
    releasing_.insert(release.uploads.begin(), release.uploads.end());
    for (std::uint64_t edit = release.first_edit; edit < release.end_edit; ++edit)
      released_edits_.emplace(release.inode, edit);
  } else if (auto session = session_in(record.key.name)) {
    sessions_.insert(*session);
  } else if (name_in(record.key, RecordKind::open_file)) {
    OpenFileRecord open;
    if (read(record, open)) open_files_[partition_key] = std::move(open.sessions);
  } else if (name_in(record.key, RecordKind::locks)) {
    FileLocks locks;
    if (read(record, locks)) locks_[partition_key] = std::move(locks);
  } else if (auto hold = name_in(record.key, RecordKind::lock_hold)) {
    lock_holds_.emplace(partition_key, id_in(*hold));
  } else if (name_in(record.key, RecordKind::exclusive_lease)) {
    exclusive_leases_.insert(partition_key);
  } else if (name_in(record.key, RecordKind::link)) {
    links_.insert(record.key);
  }
}

void ConsistencyCheck::check_parts() {
  for (const auto& [partition_key, part] : parts_) {
    ++report_.parts;
    std::string which = "a part of directory " + part.directory.short_hex();
    if (partition_key_of(part.directory, part.part) != partition_key)
      report_.defect(which + " is stored under the wrong key");
    if (part.header && part.fork) report_.defect(which + " is marked both as split and as not split");
    if (!directories_.contains(part.directory)) report_.defect(which + " still exists, but the directory does not");
    if (part.part.depth == 0) continue;
    auto above = parts_.find(partition_key_of(part.directory, part.part.parent()));
    if (above == parts_.end() || !above->second.fork) report_.defect(which + " is below a part that is not split");
  }
  for (const auto& [partition_key, part] : parts_)
    for (int side = 0; part.fork && side < 2; ++side)
      if (!parts_.contains(partition_key_of(part.directory, part.part.child_of(side))))
        report_.defect("a half of a split part of directory " + part.directory.short_hex() + " is missing");
}

void ConsistencyCheck::check_entries() {
  std::set<std::pair<Id, std::string>> seen;
  for (Named& named : entries_) {
    ++report_.entries;
    auto part = parts_.find(named.partition_key);
    if (part == parts_.end()) {
      report_.defect("the entry " + quoted_name(named.name) + " belongs to no directory");
      continue;
    }
    const PlacedPart& in = part->second;
    if (!in.header && !in.moving)
      report_.defect("the entry " + quoted_name(named.name) + " was left behind by a split");
    std::uint32_t hash = hash_of(named.name);
    if (in.part.depth > 0 && hash >> (32 - in.part.depth) != in.part.prefix)
      report_.defect("the entry " + quoted_name(named.name) + " is in the wrong part");
    if (!seen.emplace(in.directory, named.name).second)
      report_.defect("the name " + quoted_name(named.name) + " exists twice");
    if (named.entry.kind == EntryKind::directory) {
      ++directory_entries_[named.entry.id];
      auto header = directories_.find(named.entry.id);
      if (header == directories_.end()) {
        report_.defect("the entry " + quoted_name(named.name) + " refers to a missing directory");
      } else if (header->second.parent != in.directory) {
        report_.defect("the directory " + quoted_name(named.name) +
                       " does not name the directory of its entry as its parent");
      }
    } else if (named.entry.kind == EntryKind::linked) {
      links_.erase(link_key(named.entry.id, in.directory, named.name));
      auto file = files_.find(named.entry.id);
      if (file == files_.end()) {
        report_.defect("the name " + quoted_name(named.name) + " refers to a missing file");
      } else {
        ++file->second.names;
      }
    } else {
      File& file = files_[named.entry.id];
      if (file.names > 0 || file.linked) report_.defect("the file of " + quoted_name(named.name) + " exists twice");
      ++file.names;
      file.partition_key = named.partition_key;
      file.inode = std::move(*named.entry.inode);
    }
  }
  for (const dht::Key& link : links_)
    if (files_.contains(link.partition_key))
      report_.defect("file " + link.partition_key.short_hex() + " lists a name that it does not have");
}

void ConsistencyCheck::check_directories() {
  for (const auto& [id, header] : directories_) {
    ++report_.directories;
    std::string which = "directory " + id.short_hex();
    if (!parts_.contains(id)) report_.defect(which + " has no root part");
    std::uint32_t named = directory_entries_.contains(id) ? directory_entries_.at(id) : 0;
    std::uint32_t wanted = id == kRootDirectory ? 0 : 1;
    if (named != wanted) report_.defect(which + " has " + std::to_string(named) + " names");
    // Every directory must lead up to the root, without cycles.
    Id at = id;
    std::size_t depth = 0;
    while (at != kRootDirectory && depth <= directories_.size()) {
      auto above = directories_.find(at);
      if (above == directories_.end()) break;
      at = above->second.parent;
      ++depth;
    }
    if (at != kRootDirectory) report_.defect(which + " is not below the root");
  }
  for (const Id& id : with_snapshots_)
    if (!directories_.contains(id))
      report_.defect("directory " + id.short_hex() + " still has snapshots, but does not exist");
}

void ConsistencyCheck::check_files() {
  for (const auto& [id, file] : files_) {
    const bool only_in_trash = file.names == 0 && file.trashed;
    if (!only_in_trash) ++report_.files;
    if (file.linked && !only_in_trash) ++report_.linked_files;
    std::string which = "file " + id.short_hex();
    if (file.names != file.inode.links)
      report_.defect(which + " has " + std::to_string(file.names) + " names, but a link count of " +
                     std::to_string(file.inode.links));
    if (file.names == 0 && !file.trashed && !open_files_.contains(id))
      report_.defect(which + " has no names, and no client has it open");
    uploads_in_use_.insert(file.inode.uploads.begin(), file.inode.uploads.end());
    if (!file.inode.has_content_record()) continue;
    auto content = contents_.find({file.partition_key, id});
    if (content == contents_.end()) {
      report_.defect(which + " has no content record");
      continue;
    }
    const ByteVector& bytes = content->second.bytes;
    const bool matches =
        file.inode.patched
            ? valid_patches(bytes, file.inode) && content->second.etag == file.inode.content_record_etag()
            : bytes.size() == file.inode.size && chunker::etag_of_inline(bytes) == file.inode.etag;
    if (!matches) report_.defect(which + " has content that does not match its size or ETag");
    contents_.erase(content);
  }
  for (const auto& [key, content] : contents_)
    report_.defect("the content of file " + key.second.short_hex() + " still exists, but the file does not");
}

void ConsistencyCheck::check_edits() {
  for (const auto& [id, file] : files_) {
    const EditRecords named = file.inode.edits.value_or(EditRecords());
    std::uint64_t number = named.first;
    while (number < named.end && !released_edits_.contains({id, number}) && edits_.erase({id, number}) > 0) ++number;
    if (number < named.end)
      report_.defect("file " + id.short_hex() + " has an edit record that is missing or cannot be read");
  }
  for (const auto& edit : edits_)
    if (!released_edits_.contains(edit))
      report_.defect("an edit record of file " + edit.first.short_hex() + " still exists, but is not in use");
}

void ConsistencyCheck::take_trash(const dht::Record& record) {
  if (name_in(record.key, RecordKind::trashed_names)) {
    auto names = decode_record<TrashedNames>(record.value);
    if (!names.ok()) return report_.defect("a count of names in the trash cannot be read");
    trashed_names_[record.key.partition_key] = names->count;
  }
  if (name_in(record.key, RecordKind::settings) && !decode_record<DirectorySettings>(record.value).ok())
    report_.defect("a record of the index of settings cannot be read");
  if (!name_in(record.key, RecordKind::trash)) return;
  auto trashed = decode_record<TrashRecord>(record.value);
  auto entry = trashed.ok() ? decode_entry(trashed->entry) : Result<Entry>(trashed.error());
  if (!entry.ok()) return report_.defect("a record of the trash cannot be read: " + entry.error().to_string());
  const std::optional<TrashLabel> label = trash_label_in(record.key.name);
  if (!label || trash_key(record.key.partition_key, trashed->path, *label) != record.key)
    report_.defect(trashed->path + " is in the trash under the wrong key");
  if (entry->kind == EntryKind::directory && !decode_record<DirectoryHeader>(trashed->header).ok())
    report_.defect("the header of " + trashed->path + " in the trash cannot be read");
  trash_.push_back(
      {.partition_key = trashed->partition_key, .name = std::move(trashed->path), .entry = std::move(*entry)});
}

// Adds the files in the trash to those whose contents and references are checked.
void ConsistencyCheck::check_trash() {
  std::map<Id, std::uint64_t> counted;
  for (Named& named : trash_) {
    ++(named.name.starts_with('/') ? report_.trash : report_.pending_cleanups);
    const bool known = files_.contains(named.entry.id);
    if (named.entry.kind == EntryKind::linked) {
      ++counted[named.entry.id];
      if (!known) report_.defect(named.name + " in the trash refers to a missing file");
    } else if (named.entry.kind == EntryKind::inode && known) {
      report_.defect("the file of " + named.name + " in the trash exists twice");
    } else if (named.entry.kind == EntryKind::inode) {
      File& file = files_[named.entry.id];
      file.partition_key = named.partition_key;
      file.inode = std::move(*named.entry.inode);
      file.inode.links = 0;
    }
    if (auto file = files_.find(named.entry.id); file != files_.end()) file->second.trashed = true;
  }
  if (counted != trashed_names_) report_.defect("the recorded numbers of names in the trash differ from the trash");
}

Task<Status> ConsistencyCheck::check_chunks() {
  for (const auto& [id, file] : files_) {
    // Nothing keeps the chunks of a part that a mount has open after its removal.
    if (!file.inode.manifest || (file.inode.borrowed && file.names == 0)) continue;
    if (file.inode.borrowed) {
      const auto lender = uploads_.find(file.inode.uploads.front());
      if (lender == uploads_.end())
        report_.defect("file " + id.short_hex() + " borrows the references of an upload that has ended");
      // Its object is stored, and it is about to be removed.
      if (lender != uploads_.end() && lender->second.state == UploadState::committed) continue;
    }
    std::set<ChunkId> chunks;
    ManifestWalk walk(env_, nodes_, std::bind_front(note_chunk, std::ref(chunks)));
    Status walked = co_await walk.run(*file.inode.manifest);
    if (walked.is(Code::cancelled)) co_return walked;
    std::string which = "file " + id.short_hex();
    if (!walked.ok()) report_.defect(which + ": its manifest cannot be read: " + walked.error().to_string());
    if (walk.missing() > 0) report_.defect(which + " has missing manifest nodes");
    for (const ChunkId& chunk : chunks) {
      auto record = chunks_.find(chunk);
      const bool given_up = record != chunks_.end() && record->second.given_up;
      if (!given_up && (record == chunks_.end() || !record->second.held())) {
        report_.defect(which + ": its chunk " + chunk.short_hex() + " has no recorded holder");
      } else if (!given_up && !record->second.readable()) {
        report_.defect(which + ": its chunk " + chunk.short_hex() + " has too few recorded shards");
      }
      bool referred = false;
      for (const Id& upload : file.inode.uploads) {
        const UploadRange range = uploads_of(upload);
        referred |= references_.lower_bound({chunk, range.first}) != references_.upper_bound({chunk, range.last});
      }
      if (!referred) report_.defect(which + " has no reference to its chunk " + chunk.short_hex());
    }
  }
  co_return Status();
}

void ConsistencyCheck::check_references() {
  std::set<ChunkId> referred;
  for (const auto& [key, reference] : references_) {
    ++report_.references;
    referred.insert(key.first);
    if (!chunks_.contains(key.first))
      report_.defect("a reference to the chunk " + key.first.short_hex() + ", which has no chunk record");
    if (stands_for(uploads_in_use_, key.second)) continue;
    bool leaked = reference.confirmed && !stands_for(releasing_, key.second);
    if (leaked) report_.defect("a reference to the chunk " + key.first.short_hex() + " by a removed file");
    if (!leaked) ++report_.pending_cleanups;
  }
  for (const auto& [chunk, record] : chunks_) {
    ++report_.chunks;
    if (referred.contains(chunk) || record.unreferenced_since != 0) continue;
    if (report_.snapshots > 0) {
      ++report_.snapshot_chunks;
    } else if (cleanups_ == Cleanups::running) {
      ++report_.pending_cleanups;
    } else {
      report_.defect("the chunk " + chunk.short_hex() + " has no references, and is not marked for deletion");
    }
  }
  report_.pending_cleanups += uploads_.size();
}

void ConsistencyCheck::check_sessions() {
  auto ended = [this](const Id& session) { return !sessions_.contains(session); };
  for (const auto& [id, sessions] : open_files_) {
    if (!files_.contains(id)) report_.defect("clients have the file " + id.short_hex() + " open, which does not exist");
    if (std::ranges::any_of(sessions, ended)) ++report_.pending_cleanups;
  }
  std::set<std::pair<Id, Id>> held;
  for (const auto& [id, locks] : locks_) {
    for (const AdvisoryLock& lock : locks.held) held.emplace(id, lock.hold);
    const bool left = std::ranges::any_of(locks.held, ended, &AdvisoryLock::session) ||
                      std::ranges::any_of(locks.waiting, ended, [](const auto& each) { return each.lock.session; });
    if (left) ++report_.pending_cleanups;
  }
  std::set<Id> exclusive;
  for (const auto& [id, lease] : write_leases_) {
    held.emplace(id, lease.hold);
    if (lease.exclusive) exclusive.insert(id);
    if (ended(lease.session)) ++report_.pending_cleanups;
  }
  if (exclusive != exclusive_leases_) report_.defect("the records of exclusive leases differ from the write leases");
  if (held != lock_holds_) report_.defect("the recorded holds differ from the locks and write leases");
}

Task<Result<ConsistencyReport>> ConsistencyCheck::run(RecordSource& source) {
  while (true) {
    CO_ASSIGN_OR_RETURN(std::vector<dht::Record> records, co_await source.more());
    if (records.empty()) break;
    for (const dht::Record& record : records) {
      take(record);
      take_trash(record);
      WriteLease lease;
      if (name_in(record.key, RecordKind::write_lease) && read(record, lease))
        write_leases_[record.key.partition_key] = lease;
      SnapshotRecord snapshot;
      if (!name_in(record.key, RecordKind::snapshot) || !read(record, snapshot)) continue;
      ++report_.snapshots;
      with_snapshots_.insert(record.key.partition_key);
    }
  }
  if (!directories_.contains(kRootDirectory)) report_.defect("the root directory is missing");
  check_parts();
  check_entries();
  check_directories();
  check_trash();
  check_files();
  check_edits();
  CO_RETURN_IF_ERROR(co_await check_chunks());
  check_references();
  check_sessions();
  co_return std::move(report_);
}

}  // namespace vnetfs::node
