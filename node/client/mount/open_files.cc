// Opening and writing files. Reading is in file_reads.cc, and storing the changes in write_back.cc.
#include "node/client/mount/open_files.h"

#include <algorithm>

#include "base/decrease.h"
#include "base/progress_timer.h"
#include "node/client/mount/snapshot_inodes.h"
#include "node/client/transfer/file_reader.h"
#include "node/model/schema/content_attributes.h"

namespace vnetfs::node {

namespace {
// A file with more separate changes is stored before it is changed further.
constexpr std::size_t kPiecesMax = 2048;
// A file is pinned early after so many requests for its state: with a record of its own, it can have a read lease.
constexpr unsigned kChecksBeforePin = 64;
}  // namespace

OpenFiles::OpenFiles(Env& env, InodeTable& table, MountClient& client, DirectoryCache& directories,
                     BufferedEntries& entries, ClientSession& session, HeldLeases& leases, ChunkHolders& holders,
                     KernelCache& kernel, OpenFilesOptions options)
    : env_(env),
      table_(table),
      client_(client),
      directories_(directories),
      entries_(entries),
      session_(session),
      holders_(holders),
      kernel_(kernel),
      options_(options),
      write_memory_(env.loop(), options.write_bytes),
      group_(env.loop()),
      shared_{*this, env, table, client, session, leases, entries, holders, options_, group_} {
  session_.on_lost([this] { pins_.session_lost(); });
  group_.spawn(write_back_.store_old_changes());
  group_.spawn(pins_.pin_open_files());
}

FileUse::FileUse(OpenFiles& files, MountedInode& inode, By by) : files_(files), inode_(inode), by_(by) {
  if (!inode.file) {
    inode.file = std::make_unique<OpenFile>(files.env_.loop());
    files.table_.pin(inode);
  }
  OpenFile& file = *inode.file;
  losses_ = file.losses;
  ++file.uses;
  if (by_ != By::descriptor || file.descriptors++ > 0) return;
  file.place = files.open_.insert(files.open_.end(), &inode);
  file.looked = files.env_.now();
}

FileUse::~FileUse() {
  OpenFile& file = *inode_.file;
  if (by_ == By::descriptor && decrease(file.descriptors) == 0) {
    files_.open_.erase(file.place);
    if (file.syncs > 0 && inode_.names != nullptr) inode_.names->directory->new_files_synced = file.syncs;
    files_.leases().end_lease(inode_);
  }
  decrease(file.uses);
  files_.drop_if_unused(inode_);
}

Task<Status> OpenFiles::stop() {
  const Status stored = co_await write_back_.store_all();
  session_.on_lost({});
  co_await group_.stop();
  leases_.clear();
  write_back_.discard_all();
  co_return stored;
}

void OpenFiles::drop_if_unused(MountedInode& inode) {
  const OpenFile& file = *inode.file;
  if (file.uses > 0 || !file.write_back.idle() || file.unsaved()) return;
  if (file.may_be_pinned) pins_.release_later(inode.id);
  note_closed(inode);
  inode.file.reset();
  table_.unpin(inode);
}

void OpenFiles::note_closed(MountedInode& inode) {
  OpenFile& file = *inode.file;
  if (!file.known() || !file.readable() || file.may_be_pinned || inode.names == nullptr) return;
  if (inode.buffered) return;
  LookedUp known{.inode = std::move(file.inode), .content = std::move(file.content), .handle = std::move(file.handle)};
  closed_.add(inode.names->directory->id, inode.names->name, std::move(known));
}

std::optional<Inode> OpenFiles::leased_inode(const MountedInode& inode) {
  if (const Inode* covered = entries_.leases().covered(inode)) return *covered;
  return directories_.inode(inode);
}

bool OpenFiles::is_current(MountedInode& inode) {
  const std::optional<Inode> now = inode.file->known() ? leased_inode(inode) : std::nullopt;
  return now && is_same_version(*now, inode.file->inode);
}

bool OpenFiles::is_buffered(MountedInode& inode) {
  const Inode* buffered = entries_.inode(inode);
  if (buffered == nullptr) return false;
  if (inode.file->known()) return inode.file->inode.version == buffered->version;
  LookedUp found{.inode = *buffered, .content = inode.buffered->content};
  learn(inode, std::move(found), env_.now());
  return true;
}

bool OpenFiles::is_covered(MountedInode& inode) {
  const OpenFile& file = *inode.file;
  if (is_buffered(inode)) return true;
  // A name was just looked up, and the inode was newer.
  if (!file.known() || file.inode.version < inode.shown) return false;
  return inode.snapshot || leases_.has_lease(file) || is_current(inode);
}

bool OpenFiles::is_current_to_read(MountedInode& inode) {
  const OpenFile& file = *inode.file;
  if (is_buffered(inode)) return true;
  if (file.known()) return file.dropping == 0 && file.readable() && is_covered(inode);
  const std::optional<Inode> now = closed_.contains(inode.id) ? leased_inode(inode) : std::nullopt;
  if (!now) return false;
  std::optional<LookedUp> closed = closed_.take(inode, *now);
  if (closed) learn(inode, std::move(*closed), env_.now());
  return closed.has_value();
}

// Returns true when the kernel may have pages of an older content.
bool OpenFiles::learn(MountedInode& inode, LookedUp found, Instant asked) {
  OpenFile& file = *inode.file;
  const bool first = !file.known();
  file.known_at = std::max(file.known_at, asked);
  leases_.confirm(inode, found.inode, asked);
  // That of a pinned file stays: the name in another one may be gone by now.
  if (!file.pinned || file.handle.empty()) file.handle = std::move(found.handle);
  // Older than what this mount has stored since it asked.
  if (!first && found.inode.version < file.inode.version) return false;
  // A compaction changes only the manifest, and the content record with it.
  const bool other = first || found.inode.etag != file.inode.etag || found.inode.manifest != file.inode.manifest;
  if (other || found.content) file.content = std::move(found.content);
  if (other && found.edits) reads_.note_edits(file, *found.edits);
  if (other && !found.edits) file.reader.reset();
  if (!first && found.inode.size > file.inode.size) file.watch.grown = true;
  file.inode = std::move(found.inode);
  inode.mode = file.inode.attributes.mode;
  inode.gid = file.inode.attributes.gid;
  if (other) ++file.states;
  return other && !first;
}

Task<void> OpenFiles::drop_ranges(MountedInode& inode, std::optional<std::vector<FileRange>> ranges) {
  FileUse use(*this, inode);
  ++use->dropping;
  // The kernel ignores the reply with the smaller size after this, so it would keep the other pages.
  if (std::exchange(use->watch.shrunk, false) || !ranges) {
    co_await kernel_.drop_pages(inode);
  } else {
    co_await kernel_.drop_ranges(inode, std::move(*ranges));
    use->watch.ranges_dropped = env_.now();
  }
  decrease(use->dropping);
}

// The write that waits for this may have locked a page. The next read waits instead.
void OpenFiles::note_shown(MountedInode& inode) {
  if (std::exchange(inode.file->watch.incomplete, false)) group_.spawn(drop_pages(inode));
}

Task<Status> OpenFiles::refresh(MountedInode& inode, DropPages drop) {
  FileUse use(*this, inode);
  const Instant asked = env_.now();
  auto found = co_await reads_.look_up(inode);
  if (found.is(Code::stale) && !inode.snapshot) {
    const Status pinned = co_await pins_.pin(use);
    if (!pinned.ok() && !is_outdated(pinned.error())) co_return pinned;
    if (pinned.ok()) found = co_await reads_.look_up(inode);
  }
  if (!found.ok()) co_return found.error();
  const std::uint64_t size = use->shown_size();
  std::optional<std::vector<FileRange>> changed;
  const bool differs = found->inode.etag != use->inode.etag || found->inode.manifest != use->inode.manifest;
  if (differs && inode.cached == use->inode.etag) changed = changed_ranges(*use, *found);
  if (!learn(inode, std::move(*found), asked)) co_return Status();
  inode.cached = use->inode.etag;
  if (use->shown_size() < size) {
    use->watch.shrunk = true;
    ++use->watch.truncations;
    if (drop == DropPages::by_reply && use->watch.ranges_dropped < asked) co_return Status();
  }
  if (drop != DropPages::later) {
    inode.shown = use->inode.version;
    co_await drop_ranges(inode, std::move(changed));
  } else {
    group_.spawn(drop_ranges(inode, std::move(changed)));
  }
  co_return Status();
}

Task<Status> OpenFiles::validate(MountedInode& inode, DropPages drop) {
  FileUse use(*this, inode);
  if (!is_covered(inode)) {
    if (use->known()) directories_.missed(inode);
    if (++use->checks == kChecksBeforePin) use->looked = Instant();
    CO_RETURN_IF_ERROR(co_await refresh(inode, drop));
  }
  // When this returns, the older ones are gone, too.
  if (use->dropping > 0 && drop != DropPages::later) co_await drop_ranges(inode, std::vector<FileRange>());
  co_return Status();
}

Status OpenFiles::check_unlocked(const OpenFile& file) const {
  const std::optional<ObjectLock>& lock = file.inode.lock;
  const FileTime now = env_.clock().wall_now().time_since_epoch().count();
  const ClusterTime time{now, now};
  return lock && lock->in_force(time) && !lock->is_draft(time) ? file_is_locked("the file", *lock) : Status();
}

Task<Result<OpenFiles::Opened>> OpenFiles::open(MountedInode& inode, bool truncate) {
  if (truncate) CO_RETURN_IF_ERROR(check_writable(inode));
  auto use = std::make_unique<FileUse>(*this, inode, FileUse::By::descriptor);
  OpenFile& file = **use;
  if (!is_current_to_read(inode) && !file.known() && !truncate)
    CO_RETURN_IF_ERROR(co_await small_files_.read_ahead(inode));
  if (!is_current_to_read(inode)) CO_RETURN_IF_ERROR(co_await validate(inode));
  CO_RETURN_IF_ERROR(truncate ? check_unlocked(file) : check_plaintext(file.inode));
  Opened opened{.keep_pages = inode.cached == file.inode.etag};
  inode.cached = file.inode.etag;
  // With old attributes, the program would not read beyond the old end of the file.
  if (std::exchange(inode.shown, file.inode.version) != file.inode.version) co_await kernel_.drop_attributes(inode);
  if (truncate && file.size() > 0) {
    file.fresh.resize(0);
    file.fresh_appends = false;
    write_back_.note_change(inode);
    CO_RETURN_IF_ERROR(co_await leases_.publish(inode));
  }
  // Reads are refused until the truncation is stored.
  if (needs_customer_key(file.inode)) CO_RETURN_IF_ERROR(co_await write_back_.store(inode));
  opened.descriptor = std::move(use);
  co_return opened;
}

OpenFiles::Descriptor OpenFiles::open_created(MountedInode& inode, Inode created) {
  auto use = std::make_unique<FileUse>(*this, inode, FileUse::By::descriptor);
  OpenFile& file = **use;
  file.inode = std::move(created);
  file.content.emplace();
  file.known_at = env_.now();
  file.created = true;
  if (inode.names != nullptr) file.syncs_expected = inode.names->directory->new_files_synced;
  ++file.states;
  inode.cached = file.inode.etag;
  return use;
}

// The buffers do not tell which of their changes are acknowledged.
Task<Status> OpenFiles::separate_changes(FileUse& use) {
  while (use->shows_changes() && use->has_unacknowledged()) CO_RETURN_IF_ERROR(co_await write_back_.store(use.inode()));
  co_return Status();
}

Task<Result<Inode>> OpenFiles::send_for(MountedInode& inode, MountClient::Request<Inode> request) {
  if (!inode.file) co_return co_await client_.at(inode, request);
  FileUse use(*this, inode);
  if (use->handle.empty()) CO_RETURN_IF_ERROR(co_await refresh(inode));
  entries_.leases().uncover(inode);
  auto result = co_await request(use->handle);
  if (!(result.is(Code::not_found) || result.is(Code::expired)) || use->pinned) co_return result;
  CO_RETURN_IF_ERROR(co_await pins_.pin(use));
  co_return co_await request(use->handle);
}

void OpenFiles::buffer(FileUse& use, WritePosition place, ByteView bytes, Permit reservation) {
  OpenFile& file = *use;
  const std::uint64_t end = file.size();
  file.watch.has_pages = true;
  file.fresh_appends = place.append && (file.fresh.empty() || file.fresh_appends);
  // Another client has extended the file since the kernel asked for its size.
  if (place.append && place.offset != end) group_.spawn(drop_pages(use.inode()));
  const std::size_t had = file.fresh.bytes();
  const FileRange written{place.append ? end : place.offset, bytes.size()};
  file.fresh.write(written.offset, bytes);
  if (file.fresh.bytes() > had) file.fresh_reservation.push_back(std::move(reservation));
  write_back_.note_change(use.inode(), written.offset);
  reads_.note_written(use.inode(), written, place.thread);
  write_back_.store_if_many(use.inode());
}

bool OpenFiles::try_write(FileUse& use, WritePosition place, ByteView bytes) {
  if (use->write_back.failing() || use->fresh.pieces().size() >= kPiecesMax || !leases_.may_buffer(use.inode()))
    return false;
  if (write_back_.exceeds_link(use.inode())) return false;
  std::optional<Permit> reservation = write_memory_.try_acquire(bytes.size());
  if (reservation) buffer(use, place, bytes, std::move(*reservation));
  return reservation.has_value();
}

Task<Result<Permit>> OpenFiles::reserve(FileUse& use, std::size_t bytes) {
  // An error such as a full cluster is reported early, and not when all buffers are full.
  if (use->write_back.failing() || use->fresh.pieces().size() >= kPiecesMax)
    CO_RETURN_IF_ERROR(co_await write_back_.store(use.inode()));
  CO_RETURN_IF_ERROR(co_await write_back_.await_link(use.inode()));
  std::optional<Permit> reservation = write_memory_.try_acquire(bytes);
  if (reservation) co_return std::move(*reservation);
  write_back_.store_changed(env_.now());
  const std::function<Instant()> sent = [this] { return client_.files().link().last_progress(net::Direction::send); };
  auto freed = co_await with_stall_timeout<Permit>(env_, client_.timeout(), sent, write_memory_.acquire(bytes));
  if (freed.is(Code::timed_out) && use->write_back.failing()) co_return use->write_back.failure();
  co_return freed;
}

Task<Status> OpenFiles::write(FileUse& use, WritePosition place, ByteVector bytes) {
  CO_ASSIGN_OR_RETURN(Permit reservation, co_await reserve(use, bytes.size()));
  buffer(use, place, bytes, std::move(reservation));
  co_return co_await leases_.publish(use.inode());
}

void OpenFiles::write_acknowledged(FileUse& use, std::uint64_t offset, ByteView bytes, Permit& spare) {
  std::optional<Permit> reservation = write_memory_.try_acquire(bytes.size());
  if (!reservation) use->fresh_reservation.push_back(std::move(spare));
  buffer(use, {.offset = offset}, bytes, std::move(reservation).value_or(Permit()));
  use->acknowledged = use->lease.covered = use->write_back.changes();
}

Task<Status> OpenFiles::sync(FileUse& use) {
  // If the file is closed next, returning the lease costs no commit of its own.
  const bool last = use->syncs_expected > 0 && ++use->syncs == use->syncs_expected;
  if (last && use->lease.state == FileLease::State::held) leases_.end_lease(use.inode());
  Status stored = co_await write_back_.store(use.inode());
  if (stored.ok()) stored = co_await entries_.store(use.inode());
  if (stored.is(Code::cancelled) || std::exchange(use.losses_, use->losses) == use->losses) co_return stored;
  co_return use->loss;
}

// Each copy of a descriptor is closed, also by child processes that ignore the result. So a loss stays to be reported.
Task<Status> OpenFiles::flush(FileUse& use) {
  // That saves a commit. A shell closes a copy of the descriptor before anything is written.
  const bool finished = use->descriptors == 1 && (use->fresh.bytes() > 0 || use->attributes);
  if (finished && use->lease.state == FileLease::State::held) leases_.end_lease(use.inode());
  Status stored = co_await write_back_.store(use.inode());
  if (stored.is(Code::cancelled) || use.losses_ == use->losses) co_return stored;
  co_return use->loss;
}

Task<Status> OpenFiles::resize(MountedInode& inode, std::uint64_t size) {
  FileUse use(*this, inode);
  if (!use->known()) CO_RETURN_IF_ERROR(co_await refresh(inode));
  if (size > 0) CO_RETURN_IF_ERROR(check_plaintext(use->inode));
  use->fresh.resize(size);
  use->fresh_appends = false;
  write_back_.note_change(inode);
  if (use->descriptors > 0) co_return co_await leases_.publish(inode);
  co_return co_await write_back_.store(inode);
}

void OpenFiles::punch(FileUse& use, std::uint64_t offset, std::uint64_t length) {
  if (offset >= use->size()) return;
  use->fresh.punch(offset, std::min(length, use->size() - offset));
  use->fresh_appends = false;
  write_back_.note_change(use.inode());
}

void OpenFiles::extend(FileUse& use, std::uint64_t size) {
  if (size <= use->size()) return;
  use->fresh.extend(size);
  use->fresh_appends = false;
  write_back_.note_change(use.inode());
}

Task<Result<FileStatus>> OpenFiles::status(MountedInode& inode, DropPages drop) {
  FileUse use(*this, inode);
  CO_RETURN_IF_ERROR(co_await separate_changes(use));
  CO_RETURN_IF_ERROR(co_await validate(inode, drop));
  inode.shown = use->inode.version;
  FileStatus status = use->status();
  const bool read_leased = entries_.leases().covered(inode) == nullptr && is_current(inode);
  if (read_leased && !use->unsaved()) status.leased_until = directories_.tell(inode);
  co_return status;
}

Task<Result<std::vector<Xattr>>> OpenFiles::xattrs(MountedInode& inode) {
  FileUse use(*this, inode);
  // The kernel asks before every write whether the file has capabilities: a program that writes need not wait.
  const bool writing = use->known() && use->shows_changes();
  if (!writing) CO_RETURN_IF_ERROR(co_await validate(inode));
  co_return use->inode.attributes.xattrs;
}

bool OpenFiles::set_later(MountedInode& inode, const AttributeChange& change) {
  if (!inode.file) return false;
  OpenFile& file = *inode.file;
  if (!file.created && !file.unsaved() && !leases_.has_lease(file)) return false;
  if (!file.attributes) file.attributes.emplace();
  merge(*file.attributes, change);
  ++file.attribute_changes;
  file.touched = env_.clock().wall_now().time_since_epoch().count();
  write_back_.mark_dirty(inode);
  return true;
}

Task<Result<std::uint64_t>> OpenFiles::find(FileUse& use, std::uint64_t offset, bool hole) {
  Status ready = co_await write_back_.store(use.inode());
  while (true) {
    // With a reader, the look-up would bring only the latest edits.
    if (!use->readable()) use->reader.reset();
    if (ready.ok() && !use->readable()) ready = co_await refresh(use.inode());
    // That code would say that only a hole follows.
    if (ready.is(Code::not_found)) co_return Code::stale;
    CO_RETURN_IF_ERROR(ready);
    const std::uint64_t state = use->states;
    OpenedFile opened{.inode = use->inode, .content = use->content, .path = use->handle};
    FileReader reader(env_, client_.files(), holders_, std::move(opened));
    auto seeking = hole ? reader.find_hole(offset) : reader.find_data(offset);
    const auto found = co_await std::move(seeking);
    if (!found.is(Code::stale)) co_return found;
    const bool pinned = use->pinned;
    const Status refreshed = co_await refresh(use.inode(), DropPages::later);
    if (!refreshed.ok() && !refreshed.is(Code::not_found)) co_return refreshed.error();
    if (!refreshed.ok() || (use->states == state && use->pinned == pinned)) co_return found;
  }
}

Task<Status> OpenFiles::prepare_copy(FileUse& use) {
  CO_RETURN_IF_ERROR(co_await write_back_.store(use.inode()));
  // The requests would recall it.
  CO_RETURN_IF_ERROR(co_await leases_.await_no_lease(&use.inode()));
  if (locks_.lost_locks(*use)) co_return locks_.locks_lost();
  if (use->handle.empty() || !is_covered(use.inode())) co_return co_await refresh(use.inode(), DropPages::later);
  co_return Status();
}

// The target refers to the chunks of the source, so that hardly any data is transferred.
Task<Result<std::uint64_t>> OpenFiles::copy(FileUse& from, std::uint64_t from_offset, FileUse& to,
                                            std::uint64_t to_offset, std::uint64_t length) {
  if (from_offset >= from->size() || (!from->inode.manifest && from->size() <= kInlineMax)) co_return Code::unsupported;
  auto is_whole = [&] { return from_offset == 0 && to_offset == 0 && length >= from->size() && to->size() == 0; };
  // The requests would cost more than the bytes.
  if (!is_whole() && std::min(length, from->size() - from_offset) <= kInlineMax) co_return Code::unsupported;
  CO_RETURN_IF_ERROR(co_await prepare_copy(from));
  CO_RETURN_IF_ERROR(co_await prepare_copy(to));
  if (!from->inode.manifest || from_offset >= from->inode.size) co_return Code::unsupported;
  SourceRange source{.path = from->handle,
                     .version = from->inode.version,
                     .offset = from_offset,
                     .length = std::min(length, from->inode.size - from_offset)};
  std::string target = to->locked_handle();
  const bool whole = is_whole() && target.empty();
  if (target.empty()) target = to->handle;
  entries_.leases().uncover(to.inode());
  const Instant asked = env_.now();
  Result<Inode> copied = Code::internal;
  if (whole) {
    Change change = client_.names().change(client_.timeout());
    change.in_place = true;
    op::Copy how{.to = std::move(target)};
    copied = co_await client_.names().copy(source.path, std::move(how), std::move(change));
  } else {
    StoreOptions options;
    options.record_timeout = options.change.timeout = client_.timeout();
    Storer storer(env_, client_.files(), holders_);
    copied = co_await storer.write_range(std::move(target), to_offset, source, std::move(options));
  }
  // The kernel copies the bytes if the source is being changed, if a file was renamed while it was open, and if the
  // access key may not refer to parts of chunks.
  if (copied.is(Code::not_found) || copied.is(Code::stale) || copied.is(Code::permission_denied))
    co_return Code::unsupported;
  if (!copied.ok()) co_return copied.error();
  LookedUp found{.inode = std::move(*copied), .handle = to->handle};
  if (learn(to.inode(), std::move(found), asked)) {
    to.inode().cached = to->inode.etag;
    group_.spawn(drop_pages(to.inode()));
  }
  co_return source.length;
}

Task<Status> OpenFiles::store_size(Use& use, std::uint64_t size) {
  // They would be given up together with a size that is refused.
  CO_RETURN_IF_ERROR(co_await write_back_.store(use.inode()));
  const std::uint64_t changes = use->write_back.changes(), losses = use->losses;
  extend(use, size);
  Status stored = co_await write_back_.store(use.inode());
  // The program is told now, and need not be told again when it closes the file.
  if (!stored.ok() && use.losses_ == losses && use->write_back.changes() <= changes + 1) use.losses_ = use->losses;
  co_return stored;
}

}  // namespace vnetfs::node
