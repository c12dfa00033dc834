#include "node/client/mount/write_back.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/log.h"
#include "node/client/mount/file_edits.h"
#include "node/client/mount/open_files.h"
#include "node/client/mount/write_buffer.h"
#include "node/client/transfer/storer.h"
#include "node/model/protocol/edit_request.h"
#include "node/model/schema/content_attributes.h"
#include "node/model/schema/quota.h"

namespace vnetfs::node {

namespace {

// How often changes are applied again to a file that other clients change at the same time.
constexpr unsigned kTriesMax = 10;
constexpr Duration kMovedPause = milliseconds(200), kOutagePause = milliseconds(500);
constexpr unsigned kStoreChecksPerPeriod = 4;
// Separate pieces of a file that a member changes per second at least; extends the timeout of changes with many.
constexpr std::size_t kPiecesInSecond = 100;
// Consecutive bytes are sent without a copy from this size on, which costs a request more.
constexpr std::size_t kStreamFrom = 4 * kMiB;
constexpr Duration kBufferedLinkTime = kWriteLeaseRevoked * 3 / 4;
constexpr std::size_t kBufferedForLinkMin = 1 * kMiB;
// The first batch measures the link, which usually widens the buffer. So a small next batch gets some time to grow.
constexpr std::size_t kGrownBatchBytes = 8 * kMiB;
constexpr Duration kBatchGrowsFor = seconds(2), kBufferCheckedEvery = milliseconds(50);
// When replacing a small file has stored so many unchanged bytes, it moves into a chunk, which costs about as much.
// Later changes are then stored by themselves. A few bytes do not count, since a node writes its log in whole pages.
constexpr std::size_t kResentMax = 256 * kKiB, kResentFree = 2 * kKiB;

std::size_t buffered_max(const net::LinkMeter& link) {
  return link.window(net::Direction::send, kBufferedLinkTime, kBufferedForLinkMin, SIZE_MAX);
}

// Changes of these files can never be stored: the file is gone, or the lock under which it was changed was lost.
bool is_permanent(const Error& error) {
  return error.is(Code::stale) || error.is(Code::not_found) || error.is(Code::expired);
}

Error changed_after_lease() {
  return Error(Code::expired, "the write lease on the file was lost, and another client has changed the file since");
}

Duration time_to_write(const FileEdit& edit) {
  return seconds(static_cast<std::int64_t>((edit.ranges.size() + edit.holes.size()) / kPiecesInSecond));
}

// True if the changes are consecutive bytes that begin at this offset.
bool begin_at(const WriteBuffer& changes, std::uint64_t offset) {
  return changes.pieces().begin()->first == offset && changes.end() - offset == changes.bytes();
}

// Of a small file, if it is replaced as a whole.
std::size_t resent_with_batch(const OpenFile& file) {
  const std::uint64_t unchanged = file.sending.size_after(file.inode.size) - file.sending.bytes();
  return unchanged > kResentFree ? unchanged : 0;
}

bool moves_into_chunks(const OpenFile& file) {
  return !file.inode.manifest && file.resent >= kResentMax && file.sending.bytes() > 0;
}

StoreOptions options_for_batch(MountClient& client, const OpenFile& file) {
  StoreOptions options;
  options.change = client.names().change(client.timeout());
  options.change.operation = file.write_back.batch()->operation;
  options.change.is_retry = file.write_back.batch()->is_retry;
  options.change.in_place = true;
  options.attributes.modified = file.written;
  options.send.relays = true;
  return options;
}

Task<Result<std::string>> path_for_upload(InodeTable& table, MountClient& client, MountedInode& inode) {
  if (!inode.file->handle.empty()) co_return inode.file->handle;
  const InodePin stays(table, inode);
  co_return co_await client.path_of(inode);
}

}  // namespace

void WriteBack::mark_dirty(MountedInode& inode) {
  OpenFile& file = *inode.file;
  const bool buffered = files_.leases().may_buffer(inode);
  if (!file.unsaved()) {
    file.dirty_since = env_.now();
    changed_.push_back(&inode);
  }
  file.write_back.add_change();
  if (buffered) file.acknowledged = file.write_back.changes();
  if (buffered && files_.leases().has_lease(file)) file.lease.covered = file.write_back.changes();
}

void WriteBack::note_change(MountedInode& inode, std::uint64_t from) {
  OpenFile& file = *inode.file;
  file.written = env_.clock().wall_now().time_since_epoch().count();
  file.lease.used = env_.now();
  if (const auto early = early_.find(&inode); early != early_.end() && early->second) {
    const WrittenRange& sent = early->second->bytes();
    if (sent.finished() || from < sent.end() || !is_one_range(file.fresh)) early->second.reset();
  }
  if (file.attributes) file.attributes->modified.reset();
  mark_dirty(inode);
}

bool WriteBack::change_entry(MountedInode& inode) {
  OpenFile& file = *inode.file;
  const std::uint64_t size = file.size();
  if (file.write_back.batch()->is_retry || !file.fresh.empty() || !entries_.may_change(inode, size) ||
      !files_.is_buffered(inode))
    return false;
  file.acknowledged = file.write_back.changes();
  const FileStatus shown = file.status();
  AttributeChange change = file.attributes.value_or(AttributeChange());
  change.modified = shown.modified;
  if (!file.sending.empty()) {
    ByteVector& bytes = *file.content;
    bytes.resize(size);
    file.sending.apply(0, bytes);
    entries_.replace(inode, bytes);
  }
  file.attributes.reset();
  note_own(inode, entries_.set(inode, change, shown.changed));
  file.known_at = env_.now();
  return true;
}

void WriteBack::begin_storing(MountedInode& inode) {
  OpenFile& file = *inode.file;
  if (!file.write_back.idle() || !file.unsaved()) return;
  file.write_back.begin();
  group_.spawn(store_changes(inode));
}

void WriteBack::store_if_many(MountedInode& inode) {
  const std::size_t bytes = inode.file->fresh.bytes();
  const bool single_stream = bytes >= kBufferedForLinkMin && holders_.single_stream(net::Direction::send);
  if (bytes >= options_.upload_step && !single_stream) {
    const std::uint64_t end = inode.file->fresh.end();
    if (EarlyUpload* early = upload_early(inode)) early->bytes().extend(end - end % options_.upload_step);
  }
  // Two batches must fit the buffer, so that they can overlap.
  const bool fills_half = single_stream && bytes >= buffered_max(client_.files().link()) / 2;
  if (bytes < options_.store_from && !fills_half) return;
  if (bytes >= kGrownBatchBytes) complete_next_batch(inode);
  begin_storing(inode);
}

EarlyUpload* WriteBack::upload_early(MountedInode& inode) {
  if (const auto begun = early_.find(&inode); begun != early_.end()) return begun->second.get();
  const OpenFile& file = *inode.file;
  const bool in_trouble = file.write_back.batch() && file.write_back.batch()->is_retry;
  if (in_trouble || group_.cancelled() || !is_one_range(file.fresh)) return nullptr;
  auto early = std::make_unique<EarlyUpload>(env_, group_, client_.files(), holders_,
                                             path_for_upload(table_, client_, inode), file.fresh);
  return early_.emplace(&inode, std::move(early)).first->second.get();
}

void WriteBack::complete_next_batch(MountedInode& inode) {
  const OpenFile& file = *inode.file;
  if (file.write_back.idle() || !file.write_back.batch() || file.fresh.bytes() < kCodedBytesMin) return;
  // A hold needs a pause between two batches.
  if (holds_waiting_ > 0 || !holders_.single_stream(net::Direction::send)) return;
  if (EarlyUpload* early = upload_early(inode)) early->bytes().finish(file.fresh);
}

bool WriteBack::has_next_batch(const MountedInode& inode) const {
  const auto early = early_.find(&inode);
  return early != early_.end() && early->second && early->second->bytes().finished();
}

Task<void> WriteBack::store_changes(MountedInode& inode) {
  FileUse use(files_, inode);
  OpenFile& file = *use;
  std::unique_ptr<EarlyUpload> early;
  if (!file.write_back.batch()) {
    file.sending = std::exchange(file.fresh, WriteBuffer());
    file.sending_reservation = std::exchange(file.fresh_reservation, std::vector<Permit>());
    file.sending_appends = std::exchange(file.fresh_appends, false);
    file.write_back.make_batch(env_.random());
    if (auto begun = early_.extract(&inode); begun) early = std::move(begun.mapped());
    if (early) early->bytes().finish(file.sending);
  }
  Status stored;
  if (!change_entry(inode)) {
    // It gets its lease with the entry.
    stored = co_await entries_.store(inode);
    if (stored.ok()) stored = co_await send(inode, std::move(early));
    while (!stored.ok() && client_.files().waits_out(stored.error())) {
      env_.log().warn("mount", "cannot store changes yet", Field("inode", inode.id), Field("why", stored.error()));
      file.write_back.doubt();
      stored = co_await sleep_for(env_, kOutagePause);
      if (stored.ok()) stored = co_await send(inode, nullptr);
    }
  }
  if (stored.ok()) {
    file.write_back.succeed();
    file.created = false;
    end_sending(file);
    files_.note_shown(inode);
  } else {
    // A file without a known name may just be moved, or its directory: then the next attempt succeeds.
    const bool permanent =
        is_permanent(stored.error()) && (file.write_back.batch()->is_retry || !stored.is(Code::stale));
    file.write_back.fail(stored.error());
    const bool closed = file.uses == 1;
    // What a quota or a lock refuses would keep the file from being truncated, and take the buffers that other files
    // need.
    const bool refused = is_quota_exceeded(stored.error()) || stored.is(Code::permission_denied);
    const bool given_up = permanent || refused || (closed && !may_succeed(stored.error()));
    env_.log().warn("mount", given_up ? "changes of a file are lost" : "cannot store changes yet",
                    Field("inode", inode.id), Field("why", stored.error()));
    if (given_up) give_up(inode, stored.error());
  }
  file.dirty_since = env_.now();
  if (!file.unsaved()) {
    std::erase(changed_, &inode);
    file.lease.lost = false;
  }
  file.write_back.end();
  file.changed.notify_all();
  if (!stored.ok()) early_.erase(&inode);
  if (stored.ok() && (file.fresh.bytes() >= options_.store_from || has_next_batch(inode))) begin_storing(inode);
}

void WriteBack::end_sending(OpenFile& file) {
  file.sending = WriteBuffer();
  file.sending_reservation.clear();
}

Task<Status> WriteBack::send(MountedInode& inode, std::unique_ptr<EarlyUpload> early) {
  OpenFile& file = *inode.file;
  const Instant begun = env_.now();
  for (unsigned tries = 0; tries < kTriesMax; ++tries) {
    const std::string locked = file.locked_handle();
    if (files_.locks().lost_locks(file)) co_return files_.locks().locks_lost();
    // Changes under a lease that was lost must not undo later ones of other clients. Appends cannot.
    const bool untouched = file.lease.lost && file.inode.etag == file.lease.etag;
    if (file.lease.lost && !untouched && !file.sending_appends) co_return changed_after_lease();
    const bool leased = file.lease.in_inode.has_value();
    entries_.leases().uncover(inode);
    Status stored;
    if (!file.sending.empty()) stored = co_await send_content(inode, tries > 0 && !untouched, std::move(early));
    if (stored.ok() && file.attributes) stored = co_await send_attributes(inode);
    file.lease.ending = false;
    // A request got no answer, and its repetition met a change of another client. The operation id decides it.
    if (stored.is(Code::outcome_unknown) && env_.now() < begun + client_.timeout()) {
      file.write_back.doubt();
      continue;
    }
    // A file without a handle is written by its name, which may belong to a symbolic link or a directory by now.
    if (file.handle.empty() && (stored.is(Code::invalid_path) || stored.is(Code::is_directory)))
      CO_RETURN_IF_ERROR(co_await files_.refresh(inode, DropPages::later));
    if (stored.ok() || !is_outdated(stored.error())) co_return stored;
    if (stored.is(Code::expired) && !locked.empty())
      CO_RETURN_IF_ERROR(co_await files_.locks().check_locks(file, locked));
    CO_RETURN_IF_ERROR(co_await files_.refresh(inode, DropPages::later));
    // Under a lease, the file would be unchanged and in its place.
    const std::optional<WriteLease>& found = file.inode.lease;
    const bool kept = found && file.lease.in_inode && found->hold == file.lease.in_inode->hold;
    if (leased && !kept) files_.leases().lose_lease(inode);
    // After a directory was moved, look-ups by handle go on with its former path for a moment, unlike changes.
    const bool moved = !stored.is(Code::precondition_failed);
    if (moved && tries > 0) CO_RETURN_IF_ERROR(co_await sleep_for(env_, kMovedPause));
  }
  co_return Error(Code::busy, "other clients keep changing the file");
}

// A small file is replaced as a whole, together with its attributes. Returns nothing if it must be stored in
// chunks.
Task<std::optional<Result<Inode>>> WriteBack::send_small(MountedInode& inode, std::string path, StoreOptions options) {
  OpenFile& file = *inode.file;
  const std::uint64_t size = file.sending.size_after(file.inode.size);
  const bool known = !file.inode.manifest && (file.content || file.inode.size == 0);
  if (!known || size > kInlineMax || moves_into_chunks(file)) co_return std::nullopt;
  // It became an object with SSE-C while it was open. The node refuses to edit that, but would replace it.
  if (size > 0 && needs_customer_key(file.inode)) co_return std::nullopt;
  ByteVector bytes = file.content.value_or(ByteVector());
  bytes.resize(size);
  file.sending.apply(0, bytes);
  const std::uint64_t attributes = file.attribute_changes;
  AttributeChange change = file.attributes.value_or(AttributeChange());
  if (!change.modified) change.modified = options.attributes.modified;
  options.change.lease = FileLeases::for_request(file, true);
  auto stored = co_await client_.replace_small(std::move(path), bytes, std::move(change), options.change);
  // If an earlier attempt has succeeded, it may have had other attributes.
  const bool complete = stored.ok() && !options.change.is_retry && file.attribute_changes == attributes;
  if (complete && file.attributes) end_attributes(file);
  if (stored.is(Code::too_large)) co_return std::nullopt;
  if (!stored.ok()) co_return stored;
  file.content = std::move(bytes);
  file.resent += env_.buggify("mount: move a small file into chunks") ? kResentMax : resent_with_batch(file);
  co_return stored;
}

Task<Result<Inode>> WriteBack::send_edits(OpenFile& file, std::string path, StoreOptions options,
                                          std::optional<chunker::Etag> base) {
  std::vector<FileEdit> edits =
      !base && file.sending_appends ? std::vector{append_of(file.sending)} : edits_of(file.sending);
  StoredTail tail(edits.back());
  if (base) file.tail.trim(*base, edits.front());
  edits.front().in_chunks = moves_into_chunks(file) && !edits.front().ranges.empty();
  Storer storer(env_, client_.files(), holders_);
  Inode stored;
  for (FileEdit& edit : edits) {
    options.change.timeout = client_.timeout() + time_to_write(edit);
    options.change.lease = FileLeases::for_request(file, !file.attributes && &edit == &edits.back());
    auto edited = co_await storer.apply(path, edit, options);
    // The metadata may still take the change.
    if (std::exchange(edit.in_chunks, false) && (edited.is(Code::no_space) || edited.is(Code::too_few_nodes)))
      edited = co_await storer.apply(path, edit, options);
    CO_ASSIGN_OR_RETURN(stored, std::move(edited));
    if (base) options.change.only_if.etag = stored.etag;
    options.change.only_if.version.reset();
    options.change.operation.reset();
  }
  // The response to a repeated request may be that of an attempt which has appended the bytes elsewhere.
  if (!options.change.is_retry) tail.committed(stored.etag);
  file.tail = std::move(tail);
  file.resent = 0;
  co_return stored;
}

Task<Status> WriteBack::send_content(MountedInode& inode, bool conflict, std::unique_ptr<EarlyUpload> early) {
  OpenFile& file = *inode.file;
  // Other clients have extended the file since these bytes were appended: they belong behind the new end.
  if (file.sending_appends && !begin_at(file.sending, file.inode.size)) conflict = true;
  if (inode.names != nullptr) DirectoryCache::changes(*inode.names->directory);
  StoreOptions options = options_for_batch(client_, file);
  std::string path = file.locked_handle();
  if (path.empty()) path = file.handle;
  if (path.empty()) {
    CO_ASSIGN_OR_RETURN(path, co_await client_.path_of(inode));
    // Without a handle, only the version distinguishes the file from another one with its name.
    options.change.only_if.version = file.inode.version;
  } else if (!conflict) {
    options.change.only_if.etag = file.inode.etag;
  }
  const Instant asked = env_.now();
  const std::uint64_t state = file.states;
  const std::optional<chunker::Etag> base = conflict ? std::nullopt : std::optional(file.inode.etag);
  std::optional<Result<Inode>> stored;
  if (!conflict) stored = co_await send_small(inode, path, options);
  const bool small = stored.has_value();
  // The time of the last write belongs to the content that has all writes, and none of other clients.
  if (!conflict && file.fresh.empty()) options.written = file.written;
  if (early && !small && !conflict) {
    options.change.lease = FileLeases::for_request(file, !file.attributes);
    stored = co_await early->commit(path, options);
  }
  early.reset();
  // A first attempt only: this checks the conditions before it finds out that the change was executed.
  if (!stored && !conflict && !file.write_back.batch()->is_retry && file.sending.bytes() >= kStreamFrom &&
      is_one_range(file.sending)) {
    WrittenRange bytes(env_.loop(), file.sending);
    bytes.finish(file.sending);
    options.change.lease = FileLeases::for_request(file, !file.attributes);
    Storer storer(env_, client_.files(), holders_);
    stored = co_await storer.write(path, bytes.offset(), bytes, options);
  }
  if (!stored) stored = co_await send_edits(file, path, options, base);
  if (!stored->ok()) co_return stored->error();
  Inode& now = **stored;
  // The response to a repeated request may be that of an attempt with a conflict.
  if (conflict || options.change.is_retry || file.states != state) file.reader.reset();
  if (!has_attributes(now)) now.attributes = file.inode.attributes;
  if (!small) file.content.reset();
  if (file.lease.in_inode || (!conflict && file.inode.etag == file.lease.etag)) file.lease.etag = now.etag;
  note_lease(inode, now, asked);
  const std::uint64_t shown = inode.shown;
  note_own(inode, std::move(now));
  file.known_at = asked;
  if (!conflict) co_return Status();
  // The content also has changes of other clients, which the kernel does not know.
  inode.cached = file.inode.etag;
  inode.shown = shown;
  file.watch.grown = true;
  group_.spawn(files_.drop_pages(inode));
  co_return Status();
}

void WriteBack::note_lease(MountedInode& inode, const Inode& now, Instant asked) {
  FileLease& lease = inode.file->lease;
  if (lease.ending) lease.in_inode.reset();
  files_.leases().confirm(inode, now, asked);
}

void WriteBack::note_own(MountedInode& inode, Inode now) {
  OpenFile& file = *inode.file;
  // The kernel has the new content, and knows that it must ask for the attributes of a file that was written.
  if (inode.cached == file.inode.etag) inode.cached = now.etag;
  if (inode.shown == file.inode.version) inode.shown = now.version;
  files_.reads().note_stored(file, now);
  file.inode = std::move(now);
  file.sending = WriteBuffer();
  ++file.states;
}

// Bytes that wait to be stored were written before the time of modification was set
// (see note_change()), so it must be set again after them.
void WriteBack::end_attributes(OpenFile& file) {
  AttributeChange rest;
  if (!file.fresh.empty()) rest.modified = file.attributes->modified;
  *file.attributes = std::move(rest);
  if (!sets_status(*file.attributes)) file.attributes.reset();
}

Task<Status> WriteBack::send_attributes(MountedInode& inode) {
  OpenFile& file = *inode.file;
  AttributeChange change = *file.attributes;
  if (!file.fresh.empty()) change.modified.reset();
  if (!sets_status(change)) co_return Status();
  const std::uint64_t number = file.attribute_changes;
  Change how = client_.names().change(client_.timeout());
  std::string path = file.handle;
  if (path.empty()) {
    CO_ASSIGN_OR_RETURN(path, co_await client_.path_of(inode));
    how.only_if.version = file.inode.version;
  }
  how.lease = FileLeases::for_request(file, true);
  op::SetAttributes request{std::move(change), false};
  const Instant asked = env_.now();
  CO_ASSIGN_OR_RETURN(Inode set,
                      co_await client_.files().apply_for_inode(std::move(path), std::move(request), std::move(how)));
  note_lease(inode, set, asked);
  file.learn_attributes(std::move(set));
  if (file.attributes && file.attribute_changes == number) end_attributes(file);
  co_return Status();
}

Task<Status> WriteBack::store(MountedInode& inode) {
  if (!inode.file) co_return Status();
  co_return co_await store_up_to(inode, inode.file->write_back.changes());
}

Task<Status> WriteBack::store_up_to(MountedInode& inode, std::uint64_t wanted) {
  FileUse use(files_, inode);
  complete_next_batch(inode);
  const std::uint64_t failures = use->write_back.failures();
  while (use->write_back.stored() < wanted) {
    if (use->write_back.failures() != failures) co_return use->write_back.failure();
    begin_storing(inode);
    // It may have ended already.
    if (use->write_back.stored() >= wanted || use->write_back.failures() != failures) continue;
    CO_RETURN_IF_ERROR(co_await use->changed.notified());
  }
  // Changes that were given up count as stored.
  if (use->write_back.failing() && use->write_back.failures() != failures) co_return use->write_back.failure();
  co_return Status();
}

bool WriteBack::exceeds_link(const MountedInode& written) const {
  if (has_next_batch(written)) return true;
  const std::size_t window = buffered_max(client_.files().link());
  if (files_.buffered() < window) return false;
  std::size_t bytes = 0;
  for (const MountedInode* inode : changed_) bytes += inode->file->fresh.bytes() + inode->file->sending.bytes();
  return bytes >= window;
}

Task<Status> WriteBack::await_link(MountedInode& inode) {
  const Instant grows_until = env_.now() + kBatchGrowsFor;
  for (Status stored; stored.ok() && exceeds_link(inode);) {
    store_changed(env_.now());
    const auto sound = std::ranges::find_if(changed_, [](const MountedInode* one) {
      return !one->file->write_back.failing() && one->file->write_back.stored() < one->file->write_back.changes();
    });
    if (sound == changed_.end()) break;
    if (env_.now() < grows_until && !has_next_batch(inode) && inode.file->fresh.bytes() < kGrownBatchBytes &&
        holders_.distant()) {
      CO_RETURN_IF_ERROR(co_await sleep_for(env_, kBufferCheckedEvery));
      continue;
    }
    MountedInode& awaited = has_next_batch(inode) ? inode : **sound;
    stored = co_await store_up_to(awaited, awaited.file->write_back.stored() + 1);
    if (stored.is(Code::cancelled)) co_return stored;
  }
  co_return Status();
}

Task<Status> WriteBack::sync_all() {
  std::vector<std::unique_ptr<FileUse>> files;
  for (MountedInode* inode : changed_) files.push_back(std::make_unique<FileUse>(files_, *inode));
  store_changed(env_.now());
  Status last;
  for (const std::unique_ptr<FileUse>& file : files) {
    Status stored = co_await files_.sync(*file);
    if (!stored.ok()) last = std::move(stored);
    // The others would wait as long.
    if (!last.ok() && (last.is(Code::cancelled) || may_succeed(last.error()))) break;
  }
  co_return last;
}

Task<void> WriteBack::store_old_changes() {
  while (true) {
    Status slept = co_await sleep_for(env_, options_.store_after / kStoreChecksPerPeriod);
    if (!slept.ok()) co_return;
    store_changed(env_.now() - options_.store_after);
    files_.leases().end_idle_leases();
    files_.forget_closed();
  }
}

void WriteBack::store_changed(Instant before) {
  const std::vector<MountedInode*> all(changed_.begin(), changed_.end());
  for (MountedInode* inode : all)
    if (inode->file->dirty_since <= before) begin_storing(*inode);
}

void WriteBack::discard(MountedInode& inode) {
  OpenFile& file = *inode.file;
  end_sending(file);
  early_.erase(&inode);
  file.fresh = WriteBuffer();
  file.fresh_reservation.clear();
  file.attributes.reset();
  file.write_back.discard();
  file.lease.lost = false;
  std::erase(changed_, &inode);
}

void WriteBack::give_up(MountedInode& inode, const Error& why) {
  discard(inode);
  ++losses_;
  ++inode.file->losses;
  inode.file->loss = why;
  // The kernel still has what was written.
  inode.cached = chunker::Etag();
  group_.spawn(files_.drop_pages(inode));
}

Task<Status> WriteBack::hold(MountedInode& inode) {
  Status waited;
  ++holds_waiting_;
  while (waited.ok() && !inode.file->write_back.idle()) waited = co_await inode.file->changed.notified();
  --holds_waiting_;
  CO_RETURN_IF_ERROR(waited);
  inode.file->write_back.pause();
  co_return Status();
}

void WriteBack::release(MountedInode& inode) {
  inode.file->write_back.resume();
  inode.file->changed.notify_all();
}

Task<Status> WriteBack::store_all() {
  Status last;
  store_changed(env_.now());
  while (!changed_.empty() && last.ok()) last = co_await store(*changed_.front());
  co_return last;
}

void WriteBack::discard_all() {
  while (!changed_.empty()) discard(*changed_.front());
}

}  // namespace vnetfs::node
