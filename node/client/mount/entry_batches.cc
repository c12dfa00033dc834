// Storing buffered entries: one request at a time for each directory, after the directory itself is stored.

#include <set>

#include "base/decrease.h"
#include "base/log.h"
#include "base/yield.h"
#include "node/client/mount/buffered_entries.h"
#include "node/client/mount/entry_chunks.h"
#include "node/client/mount/open_file.h"
#include "node/model/protocol/client_lease_messages.h"
#include "node/model/schema/keys.h"

namespace vnetfs::node {

namespace {

constexpr Duration kEntriesAgain = milliseconds(200), kEntriesAgainIfFull = seconds(1);
// What a chunk may add to the request or to the batch: its receipts, or its record and a reference.
constexpr std::size_t kEntryChunkBytes = 4 * kKiB;

void note_failure(DirectoryLease& lease, const Error& error) {
  ++lease.failures;
  lease.failure = error;
  for (const auto& [name, inode] : lease.buffered)
    if (inode->lease) note_failure(*inode->lease, error);
  for (const auto& [number, entry] : lease.pending)
    if (entry->removed != nullptr) note_failure(*entry->removed->lease, error);
}

// The share of a batch that it takes (op::ChangeEntries::kMax).
std::size_t weight_of(const BufferedEntry& entry) {
  return entry.removed != nullptr ? DirectoryRemoval::kOwnWeight + entry.files.size() : 1;
}

bool concerns(const BufferedEntry& entry, const std::string& name) {
  return entry.change ? entry.change->name == name || entry.change->to == name : entry.name == name;
}

// Adds the names that the entry changes, unless a request cannot have it after those that have changed them before.
bool add_names(std::set<std::string_view>& changed, const BufferedEntry& entry) {
  if (!entry.change) return entry.replaces == 0 || !changed.contains(entry.name);
  if (changed.contains(entry.change->name) || changed.contains(entry.change->to)) return false;
  changed.insert(entry.change->name);
  if (!entry.change->to.empty()) changed.insert(entry.change->to);
  return true;
}

// The content of the buffered file has become this chunk, which gives it another ETag.
void note_chunk(MountedInode& inode, const EntryChunk& chunk) {
  Inode& stored = inode.buffered->inode;
  const chunker::Etag before = stored.etag;
  set_content(stored, chunk);
  if (inode.cached == before) inode.cached = stored.etag;
  if (!inode.file || inode.file->inode.etag != before) return;
  set_content(inode.file->inode, chunk);
  inode.file->content.reset();
  ++inode.file->states;
}

}  // namespace

void BufferedEntries::make_due(EntryPtr entry) {
  for (; entry && !entry->due; entry = entry->directory->buffered) {
    DirectoryLease& lease = *entry->directory->lease;
    const std::uint64_t before = entry->is_barrier() ? entry->number : entry->barrier;
    auto move = [this, &lease](std::uint64_t number) {
      lease.due.insert(lease.waiting.extract(number)).position->second->due = true;
      waiting_.erase(number);
    };
    move(entry->number);
    while (!lease.waiting.empty() && lease.waiting.begin()->first <= before) move(lease.waiting.begin()->first);
    begin_storing(*entry->directory);
  }
}

void BufferedEntries::make_due(Instant until, Instant open_until) {
  std::vector<EntryPtr> chosen;
  for (const auto& [number, entry] : waiting_) {
    if (entry->made > until) break;
    // Stored now, it would need another request when it is closed.
    const bool open = entry->created != nullptr && entry->created->file && entry->created->file->descriptors > 0;
    if (!open || entry->made <= open_until) chosen.push_back(entry);
  }
  for (EntryPtr& entry : chosen) make_due(std::move(entry));
}

void BufferedEntries::make_all_due(MountedInode& directory) {
  make_due(directory.buffered);
  make_due(directory.lease->removal);
  while (!directory.lease->waiting.empty()) make_due(directory.lease->waiting.begin()->second);
}

Task<void> BufferedEntries::store_in_time() {
  while (!waiting_.empty()) {
    const std::uint64_t seen = changes_;
    const Status slept = co_await sleep_for(env_, options_.idle);
    if (!slept.ok() || waiting_.empty()) break;
    const Instant now = env_.now(), old = now - options_.store_after;
    if (seen == changes_) {
      make_due(now, old);
    } else if (waiting_.begin()->second->made <= old) {
      // The latest ones stay: programs set the mode and the times of what they have just made.
      make_due(now - options_.store_after / 4, old);
    }
  }
  timing_ = false;
}

Task<Status> BufferedEntries::await(EntryPtr entry) {
  if (entry->result) co_return *entry->result;
  const std::uint64_t failures = entry->directory->lease->failures;
  while (!entry->result) {
    if (entry->directory->lease->failures != failures) co_return entry->directory->lease->failure;
    CO_RETURN_IF_ERROR(co_await leases_.changed().notified());
  }
  co_return *entry->result;
}

// Entries that are lost are reported elsewhere.
Task<Status> BufferedEntries::await_all(std::map<std::uint64_t, EntryPtr> entries) {
  for (const auto& numbered : entries) {
    Status stored = co_await await(numbered.second);
    if (!numbered.second->result) co_return stored;
  }
  co_return Status();
}

Task<Status> BufferedEntries::store(MountedInode& inode) {
  if (!inode.buffered) co_return Status();
  make_due(inode.buffered);
  co_return co_await await(inode.buffered);
}

Task<Status> BufferedEntries::release_name(MountedInode& directory, std::string name, NameUse use) {
  if (use == NameUse::change) leases_.uncover(directory, name);
  if (!directory.lease) co_return Status();
  std::map<std::uint64_t, EntryPtr> earlier;
  if (const EntryPtr& removal = directory.lease->removal) earlier.emplace(removal->number, removal);
  if (directory.lease->pending.contains(directory.lease->barrier))
    for (const auto& [number, entry] : directory.lease->pending)
      if (entry->is_barrier() && concerns(*entry, name)) earlier.emplace(number, entry);
  for (const auto& [number, entry] : earlier) make_due(entry);
  CO_RETURN_IF_ERROR(co_await await_all(std::move(earlier)));
  if (use == NameUse::change) leases_.uncover(directory, name);
  co_return Status();
}

Task<Status> BufferedEntries::store_others(MountedInode& directory) {
  if (created_ == (directory.lease ? directory.lease->buffered.size() : 0)) co_return Status();
  std::map<std::uint64_t, EntryPtr> others;
  for (const auto& [number, entry] : entries_) {
    // The removal may be what makes room for them.
    const bool refused = lacks_space(entry->directory->lease->failure);
    if (entry->created != nullptr && entry->directory != &directory && !refused) others.emplace(number, entry);
  }
  for (const auto& [number, entry] : others) make_due(entry);
  const Status stored = co_await await_all(std::move(others));
  co_return !stored.ok() && lacks_space(stored.error()) ? Status() : stored;
}

Task<Status> BufferedEntries::store_all() {
  make_due(env_.now(), env_.now());
  co_return co_await await_all(entries_);
}

Task<Status> BufferedEntries::end_leases() {
  leases_.end_all();
  co_return co_await store_all();
}

Task<Status> BufferedEntries::store_in(MountedInode& directory) {
  if (!directory.lease) co_return Status();
  make_all_due(directory);
  std::map<std::uint64_t, EntryPtr> all = directory.lease->pending;
  if (const EntryPtr& removal = directory.lease->removal) all.emplace(removal->number, removal);
  CO_RETURN_IF_ERROR(co_await store(directory));
  co_return co_await await_all(std::move(all));
}

Task<Status> BufferedEntries::sync(MountedInode& directory) {
  CO_RETURN_IF_ERROR(co_await store_in(directory));
  if (!std::exchange(directory.lost_entries, false)) co_return Status();
  co_return Error(Code::io_error, "changes of the directory could not be stored");
}

Task<Status> BufferedEntries::sync_all() {
  CO_RETURN_IF_ERROR(co_await store_all());
  co_return std::exchange(loss_, Status());
}

void BufferedEntries::begin_storing(MountedInode& directory) {
  DirectoryLease& lease = *directory.lease;
  if (directory.buffered || lease.storing || lease.due.empty() || group_.cancelled()) return;
  lease.storing = true;
  group_.spawn(store_entries(directory));
}

op::ChangeEntries BufferedEntries::take_batch(MountedInode& directory, std::vector<EntryPtr>& batch,
                                              EntryChunks& chunks) {
  DirectoryLease& lease = *directory.lease;
  op::ChangeEntries request;
  std::size_t bytes = 0, weight = 0;
  std::set<std::string_view> changed;
  auto fits = [&](const BufferedEntry& next) {
    const bool has_room = bytes + (next.removed != nullptr ? next.removed_bytes : 0) <= kEntryBatchBytes;
    return has_room && weight + weight_of(next) <= op::ChangeEntries::kMax && add_names(changed, next);
  };
  while (!lease.due.empty() && fits(*lease.due.begin()->second)) {
    BufferedEntry& buffered = *batch.emplace_back(lease.due.extract(lease.due.begin()).mapped());
    buffered.sent = env_.now();
    if (buffered.is_barrier()) bytes += buffered.removed_bytes + kRemovalBytes;
    weight += weight_of(buffered);
    if (const MountedInode* removed = buffered.removed) {
      request.directories.push_back({buffered.change->name, removed->id, removed->lease->hold, buffered.files});
    } else if (buffered.change) {
      request.changes.push_back(*buffered.change);
    }
    if (buffered.change) continue;
    MountedInode& inode = *buffered.created;
    buffered.leased = inode.type == FileType::regular && inode.file && inode.file->is_being_written();
    NewEntry entry{.name = buffered.name,
                   .seed = buffered.seed,
                   .type = inode.type,
                   .attributes = inode_of(inode).attributes,
                   .device = buffered.inode.device.value_or(0),
                   .leased = buffered.leased,
                   .replaces = buffered.replaces,
                   .link = buffered.link};
    if (inode.type == FileType::regular && buffered.content.size() > lease.defaults.inline_max) {
      chunks.add(request.entries.size(), buffered.content);
      bytes += kEntryChunkBytes;
    } else {
      entry.content = buffered.content;
    }
    bytes += encode(request.entries.emplace_back(std::move(entry))).size() + (inode.directory() ? kPathMax : 0);
    if (!inode.directory()) continue;
    inode.lease->stored_modified = entry.attributes.modified;
    inode.lease->confirmed = env_.now();
  }
  const FileTime modified = lease.inode.attributes.modified;
  if (std::exchange(lease.stored_modified, modified) != modified) request.modified = modified;
  const WriteLease& held = held_.held(directory.id).lease;
  request.session = held.session;
  request.hold = held.hold;
  return request;
}

// Repeats the request until the cluster has executed or refused it. A lack of space is not final: programs have closed
// these files, and cannot be told.
Task<Result<AddedEntries>> BufferedEntries::send(MountedInode& directory, op::ChangeEntries& request,
                                                 EntryChunks& chunks) {
  Change change = client_.names().change(client_.timeout());
  for (bool first = true;; first = false) {
    const Status sent = co_await chunks.send(request);
    Result<AddedEntries> added = Code::internal;
    if (sent.ok()) added = co_await client_.change_entries(directory, request, change);
    if (!sent.ok()) added = sent.error();
    if (added.ok() && added->entries.size() != request.entries.size()) co_return Code::bad_message;
    if (added.ok() || added.is(Code::stale)) co_return added;
    chunks.note_failure(added.error());
    // The terms that were remembered have changed.
    if (first && added.is(Code::forgotten)) continue;
    const bool full = lacks_space(added.error());
    if (!full && !may_succeed(added.error())) co_return added;
    env_.log().warn("mount", "cannot store changes of a directory yet", Field("directory", directory.id),
                    Field("why", added.error()));
    if (!client_.files().waits_out(added.error())) note_failure(*directory.lease, added.error());
    leases_.changed().notify_all();
    change.is_retry = true;
    const Duration pause = full ? kEntriesAgainIfFull : kEntriesAgain;
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, pause));
  }
}

Task<void> BufferedEntries::store_entries(MountedInode& directory) {
  // The caller may be making further entries due.
  co_await yield(env_.loop());
  DirectoryLease& lease = *directory.lease;
  while (!lease.due.empty()) {
    std::vector<EntryPtr> batch;
    EntryChunks chunks(env_, client_, holders_, directory);
    op::ChangeEntries request = take_batch(directory, batch, chunks);
    const Instant sent = env_.now();
    auto added = co_await send(directory, request, chunks);
    if (group_.cancelled()) co_return;
    const bool go_on = added.ok() && added->go_on;
    if (go_on && !lease.ended) lease.confirmed = sent;
    const Error why = added.ok()
                          ? Error(Code::exists, "another client has taken a name, or changed a file or directory")
                          : added.error();
    const std::uint64_t losses = losses_;
    if (added.ok() && added->lost > 0) note_loss(directory, added->lost, why);
    std::size_t index = 0;
    for (const EntryPtr& entry : batch) {
      AddedEntry* stored = added.ok() && entry->created != nullptr ? &added->entries[index++] : nullptr;
      // The directory may have been removed together with its files, by a request whose response was lost.
      const bool needless = added.is(Code::not_found) && entry->change && entry->change->to.empty();
      if (needless || (added.ok() && entry->change)) {
        remove(entry, Status());
      } else if (stored != nullptr && !stored->id.is_zero()) {
        if (const auto& chunk = request.entries[index - 1].chunk) note_chunk(*entry->created, *chunk);
        note_stored(*entry->created, std::move(*stored), go_on ? sent : Instant());
      } else {
        give_up(entry, why);
      }
    }
    if (losses_ != losses)
      env_.log().error("mount", "changes of a directory are lost", Field("directory", directory.id),
                       Field("files", losses_ - losses), Field("why", why));
    if (!go_on || losses_ != losses) leases_.end(directory);
    leases_.changed().notify_all();
  }
  lease.storing = false;
  leases_.return_if_done(directory);
}

void BufferedEntries::note_stored(MountedInode& inode, AddedEntry added, Instant confirmed) {
  const InodePin stays(table_, inode);
  MountedInode& directory = *inode.buffered->directory;
  Inode& stored = inode_of(inode);
  table_.change_id(inode, added.id);
  if (inode.shown == stored.version) inode.shown = added.version;
  if (inode.file && inode.file->known()) {
    inode.file->inode.id = added.id;
    if (inode.file->inode.version == stored.version) inode.file->inode.version = added.version;
  }
  stored.id = added.id;
  stored.version = added.version;
  const bool leased = inode.buffered->leased;
  std::optional<Inode> covered;
  // After a repeated request its version is not known.
  if (directory.lease->exclusive && !leased && stored.links == 1 && added.version != 0)
    covered = inode.directory() ? Inode{.id = added.id, .type = FileType::directory} : stored;
  std::string name = inode.buffered->name, link = inode.buffered->link;
  remove(inode.buffered, Status());
  if (!link.empty()) leases_.note_stored(directory, std::move(link), std::nullopt);
  leases_.note_stored(directory, std::move(name), std::move(covered));
  inode.named_at = env_.now();
  if (leased || inode.directory()) held_.inherit(inode.id, directory.id);
  if (leased) on_leased(inode, confirmed);
  if (!inode.directory()) return;
  inode.handle = std::move(added.handle);
  inode.handle_until = directory.handle_until;
  if (!held_.is_heard(inode.id) || confirmed == Instant()) leases_.end(inode);
  begin_storing(inode);
  leases_.return_if_done(inode);
}

void BufferedEntries::note_loss(MountedInode& directory, std::uint64_t count, const Error& why) {
  directory.lost_entries = true;
  losses_ += count;
  loss_ = why;
  // What is known of its names is not what the cluster has.
  directory.lease->confirmed = Instant() - kWriteLeaseTrusted;
}

void BufferedEntries::give_up(EntryPtr entry, const Error& why) {
  MountedInode& directory = *entry->directory;
  note_loss(directory, 1, why);
  if (entry->change) return remove(entry, why);
  MountedInode& inode = *entry->created;
  const InodePin stays(table_, inode);
  while (inode.lease && !inode.lease->pending.empty()) give_up(inode.lease->pending.begin()->second, why);
  for (const std::string& name : {entry->name, entry->link})
    if (table_.find(directory, name) == &inode) table_.remove(directory, name);
  if (inode.file) {
    ++inode.file->losses;
    inode.file->loss = why;
  }
  remove(entry, why);
  if (inode.lease) leases_.remove(inode);
}

void BufferedEntries::remove(EntryPtr entry, Status result) {
  DirectoryLease& lease = *entry->directory->lease;
  for (auto* entries : {&entries_, &waiting_, &lease.pending, &lease.waiting, &lease.due})
    entries->erase(entry->number);
  entry->result = std::move(result);
  if (MountedInode* removed = std::exchange(entry->removed, nullptr)) {
    lease.vacating.erase(entry->change->name);
    removed->lease->removal.reset();
    if (entry->result->ok()) leases_.forget(*removed);
    leases_.distrust(*removed);
    leases_.return_if_done(*removed);
  }
  if (entry->change) return;
  MountedInode& inode = *std::exchange(entry->created, nullptr);
  decrease(created_, lease.buffered.erase(entry->name) + lease.buffered.erase(entry->link));
  decrease(bytes_, bytes_of(inode_of(inode).attributes, entry->content));
  entry->content = ByteVector();
  inode.buffered.reset();
  table_.unpin(inode);
}

Task<Status> BufferedEntries::stop() {
  const Instant until = env_.now() + client_.timeout();
  Status stored = co_await store_all();
  while (!stored.ok() && !stored.is(Code::cancelled) && env_.now() < until) stored = co_await store_all();
  if (stored.ok()) stored = loss_;
  co_await group_.stop();
  co_await leases_.stop();
  const Error why = stored.ok() ? Error(Code::cancelled) : stored.error();
  while (!entries_.empty()) give_up(entries_.begin()->second, why);
  leases_.clear();
  co_return stored;
}

}  // namespace vnetfs::node
