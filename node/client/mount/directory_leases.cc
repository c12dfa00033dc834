#include "node/client/mount/directory_leases.h"

#include "base/decrease.h"
#include "base/yield.h"
#include "node/client/mount/open_file.h"

namespace vnetfs::node {

namespace {

constexpr Duration kDirectoryIdle = seconds(1), kDirectoriesChecked = milliseconds(250);
// Beyond so many leases, those that were not used for the longest time end. Those that are ending count for the latter.
constexpr std::size_t kLeasesInUseMax = 256, kLeasedDirectoriesMax = 1024;
// The names in one directory, which is not split below that, and the memory for those in all.
constexpr std::size_t kLeasedNamesMax = 130'000, kStoredBytesMax = 128 * kMiB, kStoredNameBytes = 96;
// How long a directory is not leased: after its lease was in the way, and after a refusal.
constexpr Duration kLeasedAgain = seconds(1), kAskedAgain = seconds(30);
// A lease is worth reading so many names for each request that it would have saved so far.
constexpr unsigned kNamesForRequest = 1000;
// After so many look-ups of its files, it is worth covering them.
constexpr unsigned kLookUpsCovered = 4;
// While a tree is removed: so many subdirectories are leased ahead, among so many of the next names.
constexpr std::size_t kDirectoriesAhead = 8, kNamesAhead = 256;
// Programs wait for each page of a lease, or for a request under it, for this time. Then they go on without it.
constexpr Duration kReadyAwaited = milliseconds(250);

}  // namespace

DirectoryLeases::DirectoryLeases(Env& env, InodeTable& table, MountClient& client, ClientSession& session,
                                 HeldLeases& leases, DirectoryCache& directories, const BufferOptions& options,
                                 Ended ended)
    : env_(env),
      table_(table),
      client_(client),
      session_(session),
      leases_(leases),
      directories_(directories),
      options_(options),
      ended_(std::move(ended)),
      changed_(env.loop()),
      group_(env.loop()) {}

void DirectoryLeases::clear() {
  while (!leased_.empty()) remove(*leased_.front());
  while (!ending_.empty()) remove(*ending_.front());
}

bool DirectoryLeases::is_held(const MountedInode& directory) const {
  const DirectoryLease* lease = directory.lease.get();
  if (lease == nullptr || lease->state != DirectoryLease::State::held || !session_.valid()) return false;
  if (directory.name_requests > 0) return false;
  return (directory.buffered && !directory.buffered->sent) || env_.now() < lease->confirmed + kWriteLeaseTrusted;
}

const CoveredFile* DirectoryLeases::find(const MountedInode& directory, const std::string& name) const {
  if (!is_held(directory)) return nullptr;
  const auto found = directory.lease->stored.find(name);
  return found == directory.lease->stored.end() ? nullptr : found->second.get();
}

const CoveredFile* DirectoryLeases::covered(const MountedInode& directory, const std::string& name) const {
  const CoveredFile* found = find(directory, name);
  return found != nullptr && found->inode.type != FileType::directory ? found : nullptr;
}

const Inode* DirectoryLeases::subdirectory(const MountedInode& directory, const std::string& name) const {
  const CoveredFile* found = find(directory, name);
  return found != nullptr && found->inode.type == FileType::directory ? &found->inode : nullptr;
}

const Inode* DirectoryLeases::covered(const MountedInode& file) const {
  const CoveredFile* found = file.names != nullptr ? covered(*file.names->directory, file.names->name) : nullptr;
  return found != nullptr && found->inode.id == file.id ? &found->inode : nullptr;
}

void DirectoryLeases::uncover(MountedInode& directory, const std::string& name) {
  if (!directory.lease) return;
  const auto found = directory.lease->stored.find(name);
  if (found == directory.lease->stored.end() || !found->second) return;
  if (found->second->inode.type != FileType::directory) found->second.reset();
}

void DirectoryLeases::uncover(const MountedInode& file) {
  for (const MountedName* name = file.names; name != nullptr; name = name->next) uncover(*name->directory, name->name);
}

DirectoryCache::DirectoryPtr DirectoryLeases::listing(const MountedInode& directory) const {
  if (!is_held(directory) || !directory.lease->exclusive || !directory.lease->buffered.empty()) return nullptr;
  // A program may want only the first names.
  if (directory.lease->stored.size() > kNamesForRequest) return nullptr;
  std::vector<ListedInode> entries;
  for (const auto& [name, file] : directory.lease->stored) {
    if (!file) return nullptr;
    entries.push_back({name, file->inode});
  }
  auto listed = std::make_shared<CachedDirectory>();
  listed->append(entries);
  return listed;
}

bool DirectoryLeases::is_full() const { return leased_.size() + ending_.size() >= kLeasedDirectoriesMax; }

Task<Status> DirectoryLeases::prepare(MountedInode& directory, const MountedInode* losing) {
  const Instant now = env_.now();
  // A program that alternates between writing a file and removing it, such as a journal, must not block other files.
  const bool removed_before = std::exchange(removed_last_, losing != nullptr);
  const bool never_opened = losing != nullptr && !losing->directory() && losing->cached == chunker::Etag();
  const Streak& look_ups = directory.file_look_ups;
  const bool reads_others = look_ups.count >= kLookUpsCovered && now < look_ups.last + kDirectoryIdle;
  if (losing != nullptr) directory.file_look_ups = Streak();
  const bool exclusive = never_opened || (removed_last_ && (removed_before || reads_others));
  if (options_.lease_after == 0 || changes_.add(now, kDirectoryIdle) < options_.lease_after) co_return Status();
  const DirectoryLease* lease = directory.lease.get();
  if (lease != nullptr && (lease->exclusive || !exclusive || !is_open(directory))) co_return Status();
  // Replacing a lease costs a request more than acquiring one.
  const std::size_t cost =
      lease != nullptr ? 1 + lease->stored.size() / kNamesForRequest : directory.names_seen / kNamesForRequest;
  const std::size_t saved = directory.changes.add(now, kDirectoryIdle) + (exclusive && reads_others ? 1 : 0);
  if (saved <= cost || now < directory.lease_after) co_return Status();
  CO_RETURN_IF_ERROR(co_await await_end(directory));
  begin_acquiring(directory, exclusive ? Purpose::files : Purpose::names);
  co_return Status();
}

void DirectoryLeases::replace_read_lease(MountedInode& directory) {
  const bool small = directory.names_seen < kNamesForRequest;
  if (options_.lease_after > 0 && small && env_.now() >= directory.lease_after)
    begin_acquiring(directory, Purpose::names);
}

void DirectoryLeases::note_look_up(MountedInode& directory) { directory.file_look_ups.add(env_.now(), kDirectoryIdle); }

// Programs remove the entries of a tree in the order in which they have listed them.
void DirectoryLeases::note_rmdir(MountedInode& directory, const std::string& name) {
  if (!is_open(directory)) return;
  DirectoryLease& lease = *directory.lease;
  const bool first = lease.stored.empty() || name < lease.stored.begin()->first;
  lease.in_tree = first && (lease.removals++ > 0 || lease.in_tree);
  acquire_ahead(directory);
}

void DirectoryLeases::acquire_ahead(MountedInode& directory) {
  if (!is_open(directory) || !directory.lease->in_tree) return;
  if (acquire_below(directory) >= kDirectoriesAhead / 2 || directory.names == nullptr) return;
  MountedInode& parent = *directory.names->directory;
  if (!is_open(parent)) return;
  const auto next = parent.lease->stored.upper_bound(directory.names->name);
  if (next == parent.lease->stored.end()) return;
  if (MountedInode* sibling = table_.find(parent, next->first)) acquire_below(*sibling);
}

std::size_t DirectoryLeases::acquire_below(MountedInode& directory) {
  if (!is_open(directory) || !directory.lease->in_tree) return 0;
  std::vector<std::string> names;
  std::size_t passed = 0;
  for (const auto& [name, file] : directory.lease->stored) {
    if (++passed > kNamesAhead || names.size() == kDirectoriesAhead) break;
    if (file && file->inode.type == FileType::directory) names.push_back(name);
  }
  for (const std::string& name : names) {
    const Inode* listed = subdirectory(directory, name);
    if (listed == nullptr) break;
    MountedInode* below = table_.find(listed->id);
    if (below != nullptr && (below->lease || env_.now() < below->lease_after)) continue;
    if (below != nullptr) table_.add(directory, name, *below);
    if (below == nullptr) below = &table_.add(directory, name, *listed);
    const InodePin stays(table_, *below);
    below->named_at = env_.now();
    begin_acquiring(*below, Purpose::tree);
  }
  return names.size();
}

void DirectoryLeases::begin_acquiring(MountedInode& directory, Purpose purpose) {
  if (directory.lease || directory.name_requests > 0 || directory.names_seen >= kLeasedNamesMax) return;
  if (is_full() || group_.cancelled()) return;
  DirectoryLease& lease = add(directory);
  lease.hold = env_.random().id();
  lease.exclusive = purpose != Purpose::names;
  lease.in_tree = purpose == Purpose::tree;
  group_.spawn(acquire(directory));
  limit();
}

void DirectoryLeases::inherit(MountedInode& directory, const DirectoryLease& above) {
  DirectoryLease& own = add(directory);
  own.state = DirectoryLease::State::held;
  own.defaults = above.defaults;
  own.hold = above.hold;
  own.granted = env_.now();
}

void DirectoryLeases::limit() {
  if (leased_.size() > kLeasesInUseMax) end(*leased_.front());
}

DirectoryLease& DirectoryLeases::add(MountedInode& directory) {
  table_.pin(directory);
  directory.lease = std::make_unique<DirectoryLease>();
  directory.lease->used = directory.lease->confirmed = env_.now();
  directory.lease->place = leased_.insert(leased_.end(), &directory);
  if (!std::exchange(ending_idle_, true)) group_.spawn(end_idle());
  return *directory.lease;
}

void DirectoryLeases::remove(MountedInode& directory) {
  DirectoryLease& lease = *directory.lease;
  CHECK_MSG(lease.pending.empty() && !directory.buffered && !lease.removal,
            "a lease ends after its entries are stored or lost");
  (lease.ended ? ending_ : leased_).erase(lease.place);
  decrease(stored_bytes_, lease.stored_bytes);
  if (lease.granted != Instant()) directory.names_seen = static_cast<unsigned>(lease.stored.size());
  directory.lease.reset();
  table_.unpin(directory);
  changed_.notify_all();
}

void DirectoryLeases::note_stored(MountedInode& directory, std::string name, std::optional<Inode> covered) {
  DirectoryLease& lease = *directory.lease;
  std::size_t bytes = kStoredNameBytes + name.size();
  std::unique_ptr<CoveredFile> file;
  if (covered && lease.exclusive) {
    file = std::make_unique<CoveredFile>(CoveredFile{.bytes = estimated_size(*covered)});
    file->inode = without_content(std::move(*covered));
    bytes += sizeof(CoveredFile) + estimated_size(file->inode);
  }
  lease.stored[std::move(name)] = std::move(file);
  lease.stored_bytes += bytes;
  stored_bytes_ += bytes;
  if (lease.stored.size() >= kLeasedNamesMax || stored_bytes_ >= kStoredBytesMax) end(directory);
}

Task<Result<net::LeaseDirectoryResponse>> DirectoryLeases::request(MountedInode& directory) {
  const DirectoryLease& lease = *directory.lease;
  MountClient::Request<net::LeaseDirectoryResponse> send = [this, &directory, &lease](std::string path) {
    return leases_.acquire_directory(directory.id,
                                     {.directory = std::move(path), .hold = lease.hold, .exclusive = lease.exclusive});
  };
  co_await directories_.stop_reading(directory.id);
  if (!lease.in_tree || directory.names == nullptr) co_return co_await client_.at(directory, std::move(send));
  // That saves the look-up of its handle.
  MountedInode& parent = *directory.names->directory;
  const InodePin stays(table_, parent);
  auto granted = co_await client_.in(parent, directory.names->name, std::move(send));
  if (!granted.ok()) co_return granted;
  if (granted->inode.id == directory.id) {
    directory.handle_until = parent.handle_until;
    co_return granted;
  }
  // The lease on the other one is returned when it is recalled.
  leases_.forget(directory.id);
  co_return Code::in_use;
}

Task<void> DirectoryLeases::acquire(MountedInode& directory) {
  DirectoryLease& lease = *directory.lease;
  auto granted = co_await request(directory);
  if (!granted.ok()) {
    const bool soon = granted.is(Code::in_use) || may_succeed(granted.error());
    if (!lease.in_tree) directory.lease_after = env_.now() + (soon ? kLeasedAgain : kAskedAgain);
    co_return remove(directory);
  }
  std::string handle = granted->handle;
  const Status read = co_await read_names(directory, std::move(*granted));
  if (group_.cancelled()) co_return;
  if (!read.ok()) {
    // The next attempt waits until it is worth more names.
    directory.names_seen =
        std::max(directory.names_seen, static_cast<unsigned>(std::min(4 * lease.stored.size(), kLeasedNamesMax - 1)));
    if (lease.stored.size() >= kLeasedNamesMax) directory.lease_after = env_.now() + kAskedAgain;
    end(directory);
    lease.state = DirectoryLease::State::returning;
    co_return co_await return_lease(directory);
  }
  lease.state = DirectoryLease::State::held;
  lease.granted = env_.now();
  directory.changes = Streak();
  // Only now may requests change what was listed.
  directory.handle = std::move(handle);
  return_if_done(directory);
  changed_.notify_all();
}

Task<Status> DirectoryLeases::read_names(MountedInode& directory, net::LeaseDirectoryResponse page) {
  DirectoryLease& lease = *directory.lease;
  const std::size_t worth = std::size_t(kNamesForRequest) * directory.changes.count;
  lease.inode = std::move(page.inode);
  lease.stored_modified = lease.inode.attributes.modified;
  lease.defaults = page.defaults;
  lease.removable = page.removable;
  directory.mode = lease.inode.attributes.mode;
  directory.uid = lease.inode.attributes.uid;
  directory.gid = lease.inode.attributes.gid;
  net::LeaseDirectoryRequest request{.directory = directory.handle, .hold = lease.hold, .exclusive = lease.exclusive};
  while (true) {
    if (!page.names.empty()) request.after = page.names.back().name;
    for (net::LeasedName& listed : page.names) note_stored(directory, std::move(listed.name), std::move(listed.inode));
    if (!page.more) co_return Status();
    if (lease.ended || page.names.empty() || lease.stored.size() > worth) co_return Code::too_large;
    note_used(directory);
    lease.confirmed = env_.now();
    CO_ASSIGN_OR_RETURN(page, co_await leases_.list_directory(directory.id, request));
  }
}

Task<Status> DirectoryLeases::await_ready(MountedInode& directory) {
  auto is_awaited = [&](const DirectoryLease& lease) {
    const bool busy = lease.state == DirectoryLease::State::acquiring || directory.name_requests > 0;
    return busy && !lease.ended && env_.now() < lease.used + kReadyAwaited;
  };
  while (directory.lease && is_awaited(*directory.lease)) CO_RETURN_IF_ERROR(co_await changed_.notified());
  co_return Status();
}

// A program that makes a tree returns to the directories above.
void DirectoryLeases::note_used(MountedInode& directory) {
  const Instant now = env_.now();
  MountedInode* at = &directory;
  // Names that other clients have changed may form a cycle.
  for (std::size_t left = leased_.size(); left > 0 && at != nullptr && at->lease && !at->lease->ended; --left) {
    at->lease->used = now;
    leased_.splice(leased_.end(), leased_, at->lease->place);
    at = at->names != nullptr ? at->names->directory : nullptr;
  }
}

Task<void> DirectoryLeases::end_idle() {
  while (!leased_.empty() || !ending_.empty()) {
    const Status slept = co_await sleep_for(env_, kDirectoriesChecked);
    if (!slept.ok()) break;
    while (!leased_.empty() && env_.now() >= leased_.front()->lease->used + kDirectoryIdle) end(*leased_.front());
    // Some wait for a limited time.
    changed_.notify_all();
  }
  ending_idle_ = false;
}

void DirectoryLeases::end(MountedInode& directory) {
  DirectoryLease& lease = *directory.lease;
  if (lease.ended) return;
  lease.ended = env_.now();
  ending_.splice(ending_.end(), leased_, lease.place);
  ended_(directory);
  return_if_done(directory);
}

void DirectoryLeases::end_all() {
  while (!leased_.empty()) end(*leased_.front());
}

void DirectoryLeases::return_if_done(MountedInode& directory) {
  DirectoryLease& lease = *directory.lease;
  const bool stored = !directory.buffered && lease.pending.empty() && !lease.storing && !lease.removal;
  if (!lease.ended || !stored || lease.state != DirectoryLease::State::held || group_.cancelled()) return;
  lease.state = DirectoryLease::State::returning;
  group_.spawn(return_lease(directory));
}

Task<void> DirectoryLeases::return_lease(MountedInode& directory) {
  // The caller still uses the lease.
  co_await yield(env_.loop());
  co_await directories_.expire(directory);
  co_await leases_.return_directory(directory.id);
  remove(directory);
}

Task<Status> DirectoryLeases::flush(MountedInode& directory) {
  if (directory.lease && !directory.lease->ended) directory.lease_after = env_.now() + kLeasedAgain;
  return await_end(directory);
}

Task<Status> DirectoryLeases::await_end(MountedInode& directory) {
  if (!directory.lease) co_return Status();
  const InodePin stays(table_, directory);
  const std::uint64_t failures = directory.lease->failures;
  end(directory);
  // One that is still to be granted has no entries.
  while (directory.lease && directory.lease->ended && directory.lease->state != DirectoryLease::State::acquiring) {
    if (directory.lease->failures != failures) co_return directory.lease->failure;
    CO_RETURN_IF_ERROR(co_await changed_.notified());
  }
  co_return Status();
}

void DirectoryLeases::recalled(const Id& id) {
  MountedInode* directory = table_.find(id);
  if (directory == nullptr || !directory->lease) return;
  directory->lease_after = env_.now() + kLeasedAgain;
  end(*directory);
}

void DirectoryLeases::distrust(MountedInode& directory) {
  directory.lease->confirmed = Instant() - kWriteLeaseTrusted;
  recalled(directory.id);
}

std::optional<LeaseUse> DirectoryLeases::final_use(const MountedInode& directory) const {
  if (!directory.lease || directory.lease->state != DirectoryLease::State::held) return std::nullopt;
  return LeaseUse{LeaseStep::end, leases_.held(directory.id).lease};
}

}  // namespace vnetfs::node
