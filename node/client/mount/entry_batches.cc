// Storing buffered entries: one request at a time for each directory, after the directory itself is stored.

#include "base/decrease.h"
#include "base/log.h"
#include "base/yield.h"
#include "node/client/mount/buffered_entries.h"
#include "node/client/mount/open_file.h"
#include "node/model/protocol/client_lease_messages.h"
#include "node/model/schema/keys.h"

namespace vnetfs::node {

namespace {

// With one more entry, a request and its response fit a frame.
constexpr std::size_t kEntryBatchBytes = 640 * kKiB;
constexpr Duration kEntriesAgain = milliseconds(200), kEntriesAgainIfFull = seconds(1);
// In all directories; beyond that, leases end. Fewer than a directory may have before it is split.
constexpr std::size_t kLeasedHashesMax = 100'000;

}  // namespace

void BufferedEntries::make_due(MountedInode& inode) {
  for (MountedInode* at = &inode; at->buffered && !at->buffered->due; at = at->buffered->directory) {
    BufferedEntry& entry = *at->buffered;
    entry.due = true;
    waiting_.erase(entry.number);
    entry.directory->lease->due.emplace(entry.number, at);
    begin_storing(*entry.directory);
  }
}

void BufferedEntries::make_due(Instant until, Instant open_until) {
  std::vector<MountedInode*> chosen;
  for (const auto& [number, inode] : waiting_) {
    if (inode->buffered->made > until) break;
    // Stored now, it would need another request when it is closed.
    const bool open = inode->file && inode->file->descriptors > 0;
    if (!open || inode->buffered->made <= open_until) chosen.push_back(inode);
  }
  for (MountedInode* inode : chosen) make_due(*inode);
}

Task<void> BufferedEntries::store_in_time() {
  while (!waiting_.empty()) {
    const std::uint64_t seen = changes_;
    const Status slept = co_await sleep_for(env_, options_.idle);
    if (!slept.ok() || waiting_.empty()) break;
    const Instant now = env_.now(), old = now - options_.store_after;
    if (seen == changes_) {
      make_due(now, old);
    } else if (waiting_.begin()->second->buffered->made <= old) {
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
    CO_RETURN_IF_ERROR(co_await changed_.notified());
  }
  co_return *entry->result;
}

// Entries that are lost are reported elsewhere.
Task<Status> BufferedEntries::await_all(std::vector<EntryPtr> entries) {
  for (const EntryPtr& entry : entries) {
    Status stored = co_await await(entry);
    if (!entry->result) co_return stored;
  }
  co_return Status();
}

Task<Status> BufferedEntries::store(MountedInode& inode) {
  if (!inode.buffered) co_return Status();
  make_due(inode);
  co_return co_await await(inode.buffered);
}

Task<Status> BufferedEntries::store_all() {
  make_due(env_.now(), env_.now());
  std::vector<EntryPtr> all;
  for (const auto& [number, inode] : entries_) all.push_back(inode->buffered);
  co_return co_await await_all(std::move(all));
}

Task<Status> BufferedEntries::sync(MountedInode& directory) {
  std::vector<EntryPtr> all;
  if (directory.lease) {
    for (const auto& [name, inode] : directory.lease->buffered) all.push_back(inode->buffered);
    for (const auto& [name, inode] : directory.lease->buffered) make_due(*inode);
  }
  CO_RETURN_IF_ERROR(co_await store(directory));
  CO_RETURN_IF_ERROR(co_await await_all(std::move(all)));
  if (!std::exchange(directory.lost_entries, false)) co_return Status();
  co_return Error(Code::io_error, "new files of the directory could not be stored");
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

op::AddEntries BufferedEntries::take_batch(MountedInode& directory, std::vector<MountedInode*>& batch) {
  DirectoryLease& lease = *directory.lease;
  op::AddEntries request;
  std::size_t bytes = 0;
  while (!lease.due.empty() && batch.size() < op::AddEntries::kMax && bytes < kEntryBatchBytes) {
    MountedInode& inode = *batch.emplace_back(lease.due.extract(lease.due.begin()).mapped());
    BufferedEntry& buffered = *inode.buffered;
    buffered.sent = env_.now();
    buffered.leased = inode.type == FileType::regular && inode.file && inode.file->unsaved();
    NewEntry entry{.name = buffered.name,
                   .seed = buffered.seed,
                   .type = inode.type,
                   .attributes = inode_of(inode).attributes,
                   .device = buffered.inode.device.value_or(0),
                   .leased = buffered.leased};
    entry.content.swap(buffered.content);
    bytes += encode(request.entries.emplace_back(entry)).size() + (inode.directory() ? kPathMax : 0);
    entry.content.swap(buffered.content);
    if (!inode.directory()) continue;
    inode.lease->stored_modified = entry.attributes.modified;
    inode.lease->confirmed = env_.now();
  }
  const FileTime modified = lease.inode.attributes.modified;
  if (std::exchange(lease.stored_modified, modified) != modified) request.modified = modified;
  const WriteLease& held = leases_.held(directory.id).lease;
  request.session = held.session;
  request.hold = held.hold;
  return request;
}

// Repeats the request until the cluster has executed or refused it. A lack of space is not final: programs have closed
// these files, and cannot be told.
Task<Result<AddedEntries>> BufferedEntries::send(MountedInode& directory, op::AddEntries request) {
  Change change = client_.names().change(client_.timeout());
  while (true) {
    auto added = co_await client_.add_entries(directory, request, change);
    if (added.ok() && added->entries.size() != request.entries.size()) co_return Code::bad_message;
    if (added.ok() || added.is(Code::stale)) co_return added;
    const bool full = lacks_space(added.error());
    if (!full && !may_succeed(added.error())) co_return added;
    env_.log().warn("mount", "cannot store new files yet", Field("directory", directory.id),
                    Field("why", added.error()));
    note_failure(*directory.lease, added.error());
    changed_.notify_all();
    change.is_retry = true;
    const Duration pause = full ? kEntriesAgainIfFull : kEntriesAgain;
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, pause));
  }
}

void BufferedEntries::note_failure(DirectoryLease& lease, const Error& error) {
  ++lease.failures;
  lease.failure = error;
  for (const auto& [name, inode] : lease.buffered)
    if (inode->lease) note_failure(*inode->lease, error);
}

Task<void> BufferedEntries::store_entries(MountedInode& directory) {
  // The caller may be making further entries due.
  co_await yield(env_.loop());
  DirectoryLease& lease = *directory.lease;
  while (!lease.due.empty()) {
    std::vector<MountedInode*> batch;
    op::AddEntries request = take_batch(directory, batch);
    const Instant sent = env_.now();
    auto added = co_await send(directory, std::move(request));
    if (group_.cancelled()) co_return;
    const bool go_on = added.ok() && added->go_on;
    if (go_on) lease.confirmed = sent;
    const Error why =
        added.ok() ? Error(Code::exists, "the write lease was lost, and the name is in use") : added.error();
    const std::uint64_t losses = losses_;
    for (std::size_t i = 0; i < batch.size(); ++i) {
      if (added.ok() && !added->entries[i].id.is_zero()) {
        note_stored(*batch[i], std::move(added->entries[i]), go_on ? sent : Instant());
      } else {
        give_up(*batch[i], why);
      }
    }
    if (losses_ != losses)
      env_.log().error("mount", "new files are lost", Field("directory", directory.id),
                       Field("files", losses_ - losses), Field("why", why));
    if (!go_on || names_ >= kLeasedHashesMax) end_lease(directory);
    changed_.notify_all();
  }
  lease.storing = false;
  return_if_done(directory);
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
  names_ += directory.lease->stored.insert(hash_of(inode.buffered->name)).second;
  const bool leased = inode.buffered->leased;
  remove(inode, Status());
  inode.named_at = env_.now();
  if (leased || inode.directory()) leases_.inherit(inode.id, directory.id);
  if (leased) on_leased(inode, confirmed);
  if (!inode.directory()) return;
  inode.handle = std::move(added.handle);
  inode.handle_until = directory.handle_until;
  if (!leases_.is_heard(inode.id) || confirmed == Instant()) end_lease(inode);
  begin_storing(inode);
  return_if_done(inode);
}

void BufferedEntries::give_up(MountedInode& inode, const Error& why) {
  const InodePin stays(table_, inode);
  while (inode.lease && !inode.lease->buffered.empty()) give_up(*inode.lease->buffered.begin()->second, why);
  MountedInode& directory = *inode.buffered->directory;
  if (table_.find(directory, inode.buffered->name) == &inode) table_.remove(directory, inode.buffered->name);
  directory.lost_entries = true;
  ++losses_;
  loss_ = why;
  if (inode.file) {
    ++inode.file->losses;
    inode.file->loss = why;
  }
  remove(inode, why);
  if (inode.lease) remove_lease(inode);
}

void BufferedEntries::remove(MountedInode& inode, Status result) {
  const EntryPtr entry = inode.buffered;
  DirectoryLease& lease = *entry->directory->lease;
  lease.buffered.erase(entry->name);
  lease.due.erase(entry->number);
  entries_.erase(entry->number);
  waiting_.erase(entry->number);
  decrease(bytes_, bytes_of(inode_of(inode).attributes, entry->content));
  entry->content = ByteVector();
  entry->result = std::move(result);
  inode.buffered.reset();
  table_.unpin(inode);
}

Task<Status> BufferedEntries::stop() {
  const Instant until = env_.now() + client_.timeout();
  Status stored = co_await store_all();
  while (!stored.ok() && !stored.is(Code::cancelled) && env_.now() < until) stored = co_await store_all();
  if (stored.ok()) stored = loss_;
  co_await group_.stop();
  const Error why = stored.ok() ? Error(Code::cancelled) : stored.error();
  while (!entries_.empty()) give_up(*entries_.begin()->second, why);
  while (!leased_.empty()) remove_lease(*leased_.front());
  while (!ending_.empty()) remove_lease(*ending_.front());
  co_return stored;
}

}  // namespace vnetfs::node
