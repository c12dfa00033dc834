#include "node/client/mount/directory_cache.h"

#include <algorithm>

#include "base/deadline.h"
#include "base/decrease.h"
#include "node/client/mount/buffered_entry.h"
#include "node/client/mount/open_file.h"
#include "node/model/protocol/cached_directories.h"
#include "node/model/schema/snapshot.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kCachedBytesMax = 48 * kMiB, kDirectoryBytesMax = 256 * kMiB;
// A large directory is read when there was a miss for so many of its names, which cost the cluster about as much.
constexpr std::size_t kNamesForMiss = 64, kNamesAlwaysRead = 20'000;
constexpr std::size_t kDirectoriesAtOnce = 8, kReadingMax = 4096;
constexpr Duration kReadTimeout = seconds(5);
// How long programs wait for that, and how long after a listing the next one is expected.
constexpr Duration kReadAwaited = milliseconds(100), kWalkPause = seconds(1);
// A walk goes on after a directory with at most so many names, also if no program lists that.
constexpr std::size_t kWalkedNamesMax = 256;
// A directory is read after so many misses, each of them within this time after the one before.
constexpr unsigned kMissesMin = 8;
constexpr Duration kMissesForgotten = std::chrono::minutes(5);
// How long a directory is not read after an attempt that was refused, which doubles each time, or that has failed.
constexpr Duration kRefusedPause = milliseconds(4), kFailedPause = seconds(60);
constexpr unsigned kRefusalsMax = 9;
// Reading a directory again and again takes at most this share of the time.
constexpr int kReadShare = 8;
// A directory that is in use is read again before it is too old.
constexpr Duration kReadAgain = kDirectoryCacheTtl * 3 / 4;
// After this time, the kernel does not use any more what it was told.
constexpr Duration kKernelCacheMax = seconds(2);
constexpr Duration kWatchTimeout = seconds(2), kWatchAgainMin = milliseconds(100), kWatchAgainMax = seconds(2);
constexpr Duration kIdle = kDirectoryCacheTtl;

bool is_worth_reading(const MountedInode& directory, std::size_t names) {
  return names <= kNamesAlwaysRead + kNamesForMiss * directory.misses;
}

}  // namespace

DirectoryCache::DirectoryCache(Env& env, InodeTable& table, MountClient& client, Session& members, KernelCache& kernel)
    : env_(env),
      table_(table),
      client_(client),
      members_(members),
      kernel_(kernel),
      read_slots_(env.loop(), kDirectoriesAtOnce),
      watched_(env.loop()),
      read_(env.loop()),
      group_(env.loop()) {}

Task<void> DirectoryCache::stop() {
  co_await group_.stop();
  clear();
}

// --- answers ---

DirectoryCache::DirectoryPtr DirectoryCache::find(const Id& directory) {
  const Instant now = env_.now();
  auto found = cached_.find(directory);
  if (now >= until_ || found == cached_.end()) return nullptr;
  DirectoryPtr cached = found->second.directory;
  const Duration age = now - cached->read;
  MountedInode* inode = table_.find(directory);
  if (age >= kDirectoryCacheTtl || (inode != nullptr && has_buffered_changes(*inode))) return nullptr;
  found->second.used = used_ = now;
  if (age >= kReadAgain && inode != nullptr) begin_reading(*inode);
  return cached;
}

std::optional<Inode> DirectoryCache::inode(const MountedInode& inode) {
  if (const DirectoryPtr cached = find(inode.id)) return cached->inode;
  for (const MountedName* name = inode.names; name != nullptr; name = name->next) {
    const DirectoryPtr cached = find(name->directory->id);
    std::optional<CachedDirectory::Entry> entry = cached ? cached->find(name->name) : std::nullopt;
    if (entry && entry->covered && entry->inode.id == inode.id) return std::move(entry->inode);
  }
  return std::nullopt;
}

Result<Inode> DirectoryCache::look_up(const Id& directory, std::string_view name) {
  const DirectoryPtr cached = find(directory);
  if (!cached) return Code::unsupported;
  std::optional<CachedDirectory::Entry> entry = cached->find(name);
  if (!entry) return name == kSnapshotsName ? Code::unsupported : Code::not_found;
  if (entry->covered) return std::move(entry->inode);
  const DirectoryPtr below = find(entry->inode.id);
  if (!below) return Code::unsupported;
  return below->inode;
}

Instant DirectoryCache::tell(MountedInode& inode, Instant until) {
  inode.told_until = std::max(inode.told_until, until);
  return until;
}

Task<void> DirectoryCache::expire(MountedInode& inode) {
  if (inode.told_until <= env_.now()) co_return;
  std::vector<MountedInode*> told(1, &inode);
  co_await kernel_.expire(std::move(told));
}

// --- reading directories ---

void DirectoryCache::missed(MountedInode& inode) {
  const bool pinned = inode.file && inode.file->pinned;
  const bool apart = inode.type == FileType::regular && inode.names != nullptr && find(inode.names->directory->id);
  MountedInode& kept = pinned || apart ? inode : inode.nearest_directory(inode);
  if (kept.directory() || kept.type == FileType::regular) missed(kept, Miss::look_up);
}

void DirectoryCache::missed(MountedInode& directory, Miss what) {
  const Instant now = env_.now();
  if (now >= directory.missed_at + kMissesForgotten) directory.misses = 0;
  directory.missed_at = now;
  directory.misses += static_cast<unsigned>(what);
  if (directory.misses >= kMissesMin && is_worth_reading(directory, directory.names_seen)) begin_reading(directory);
}

Task<void> DirectoryCache::prepare_listing(MountedInode& directory) {
  if (!find(directory.id)) {
    missed(directory, Miss::listing);
    (void)(co_await with_timeout<void>(env_, kReadAwaited, await_reading(directory.id))).ok();
  }
  walk_until_ = env_.now() + kWalkPause;
}

Task<void> DirectoryCache::read_expected(MountedInode& directory) {
  walk_until_ = Instant();
  if (find(directory.id) || !is_worth_reading(directory, directory.names_seen)) co_return;
  begin_reading(directory);
  (void)(co_await with_timeout<void>(env_, kReadAwaited, await_reading(directory.id))).ok();
}

Task<Status> DirectoryCache::await_reading(Id directory) {
  while (reading_.contains(directory)) CO_RETURN_IF_ERROR(co_await read_.notified());
  co_return Status();
}

Task<void> DirectoryCache::stop_reading(Id directory) {
  bool woken = true;
  for (auto reading = reading_.find(directory); woken && reading != reading_.end();
       reading = reading_.find(directory)) {
    reading->second = true;
    woken = co_await read_.wait();
  }
}

void DirectoryCache::begin_reading(MountedInode& directory) {
  const Instant now = env_.now();
  // No read lease covers the former, and it would recall the write lease of the latter.
  if (directory.snapshot || (directory.file && directory.file->lease.in_inode)) return;
  // These are about to be changed.
  if (has_buffered_changes(directory)) return;
  if (directory.lease && (directory.lease->state != DirectoryLease::State::held || directory.lease->ended)) return;
  if (now < directory.cache_after || reading_.size() >= kReadingMax || group_.cancelled()) return;
  if (!reading_.try_emplace(directory.id, false).second) return;
  used_ = now;
  if (!std::exchange(watching_, true)) group_.spawn(watch());
  group_.spawn(read(directory));
}

Task<void> DirectoryCache::read(MountedInode& directory) {
  const InodePin pin(table_, directory);
  auto cached = std::make_shared<CachedDirectory>();
  cached->id = directory.id;
  auto permit = co_await read_slots_.acquire(1);
  bool woken = permit.ok();
  while (woken && number_ == 0 && watching_) woken = co_await watched_.wait();
  const std::uint64_t client = number_;
  Status read = Code::cancelled;
  if (woken && client != 0) read = co_await read_entries(directory, *cached);
  const bool recalled = reading_.extract(cached->id).mapped();
  const Instant now = env_.now();
  read_.notify_all();
  if (read.ok() && !recalled && client == number_) {
    const bool first = directory.directory() && directory.cache_after == Instant();
    if (first && cached->size() <= kWalkedNamesMax) walk_until_ = now + kWalkPause;
    directory.refusals = 0;
    directory.misses = 0;
    directory.cache_after = cached->read + (now - cached->read) * kReadShare;
    insert(std::move(cached));
  } else if (read.ok() || may_succeed(read.error())) {
    directory.refusals = std::min(directory.refusals + 1, kRefusalsMax);
    directory.cache_after = now + kRefusedPause * (1 << directory.refusals);
  } else {
    directory.cache_after = now + kFailedPause;
  }
}

Task<Status> DirectoryCache::read_entries(MountedInode& directory, CachedDirectory& into) {
  into.read = env_.now();
  const bool again = cached_.contains(into.id);
  if (directory.names_seen > kNamesAlwaysRead) make_space();
  std::string after;
  MountClient::Request<net::CacheDirectoryResponse> request = [&](std::string path) {
    return ask(std::move(path), after);
  };
  while (true) {
    if (reading_.at(into.id)) co_return Error(Code::busy, "the directory has changed");
    // The response has the handle, which saves a look-up.
    const MountedName* name = directory.directory() && directory.handle.empty() ? directory.names : nullptr;
    const InodePin stays(table_, name != nullptr ? *name->directory : directory);
    auto asking = name != nullptr ? client_.in(*name->directory, name->name, request) : client_.at(directory, request);
    CO_ASSIGN_OR_RETURN(net::CacheDirectoryResponse response, co_await std::move(asking));
    if (!response.granted) co_return Error(Code::busy, "the directory is changed too often");
    if (after.empty()) {
      into.inode = std::move(response.directory);
      // Recalls would name the other directory.
      if (into.inode.id != into.id) co_return Error(Code::stale, "another directory has taken its place");
      if (name != nullptr) MountClient::note_handle(directory, std::move(response.handle), into.read);
    }
    const DetailedListing& page = response.page;
    into.append(page.entries);
    const auto seen = static_cast<unsigned>(into.size());
    if (!page.more || page.entries.empty()) {
      directory.names_seen = seen;
      co_return Status();
    }
    if (into.bytes() + (again || seen < kNamesAlwaysRead ? 0 : bytes_) >= kDirectoryBytesMax)
      co_return Error(Code::too_large, "the directory is too large to be cached");
    if (!again && !is_worth_reading(directory, seen / 2)) {
      directory.names_seen = std::max(directory.names_seen, 2 * seen);
      co_return Error(Code::busy, "the directory is not used enough");
    }
    after = page.entries.back().name;
  }
}

Task<Result<net::CacheDirectoryResponse>> DirectoryCache::ask(std::string path, std::string after) {
  net::CacheDirectoryRequest request{.client = number_, .path = std::move(path), .after = std::move(after)};
  const net::CallOptions options(kReadTimeout);
  CO_ASSIGN_OR_RETURN(auto reply, co_await members_.peers().call<net::CacheDirectory>(node_, request, options));
  co_return std::move(reply.response);
}

void DirectoryCache::insert(DirectoryPtr directory) {
  Cached& cached = cached_[directory->id];
  if (cached.directory) decrease(bytes_, cached.directory->bytes());
  bytes_ += directory->bytes();
  cached.used = env_.now();
  cached.directory = std::move(directory);
  make_space();
}

// What was used a moment ago stays: if it is recalled, the kernel must be told.
void DirectoryCache::make_space() {
  const Instant now = env_.now();
  std::vector<std::pair<Instant, Id>> unused;
  for (const auto& [id, cached] : cached_)
    if (now >= cached.used + kKernelCacheMax) unused.emplace_back(cached.used, id);
  std::ranges::sort(unused);
  for (const auto& [used, id] : unused) {
    auto cached = cached_.find(id);
    if (bytes_ <= kCachedBytesMax && now < cached->second.directory->read + kDirectoryCacheTtl) continue;
    decrease(bytes_, cached->second.directory->bytes());
    cached_.erase(cached);
  }
}

void DirectoryCache::clear() {
  cached_.clear();
  bytes_ = 0;
  until_ = Instant();
}

// --- recalls ---

Task<void> DirectoryCache::watch() {
  std::uint64_t confirmed = 0;
  Duration pause = kWatchAgainMin;
  net::Target node = members_.any_member();
  while (env_.now() < used_ + kIdle) {
    net::WatchLeasesRequest request{.client = number_, .confirmed = confirmed};
    // The node answers later than this.
    const Instant sent = env_.now();
    const net::CallOptions options(kWatchTimeout);
    auto reply = co_await members_.peers().call<net::WatchLeases>(node, request, options);
    if (group_.cancelled()) break;
    if (!reply.ok()) {
      // The session itself finds out whether a slow node responds at all: the whole mount uses that node.
      if (!reply.is(Code::timed_out)) members_.failed(node, reply.error());
      node = members_.any_member();
      Status slept = co_await sleep_for(env_, pause);
      if (!slept.ok()) break;
      pause = std::min(2 * pause, kWatchAgainMax);
      continue;
    }
    pause = kWatchAgainMin;
    net::WatchLeasesResponse& response = reply->response;
    // Another node, or one that was restarted. The leases of the one before last as long as the kernel uses what it was
    // told under them.
    if (response.client != number_) clear();
    number_ = response.client;
    node_ = node;
    co_await forget(std::move(response.recalled));
    confirmed = response.last;
    until_ = sent + relied_on(milliseconds(response.valid_ms));
    watched_.notify_all();
  }
  watching_ = false;
  number_ = 0;
  clear();
  watched_.notify_all();
}

Task<void> DirectoryCache::forget(std::vector<Id> directories) {
  if (directories.empty()) co_return;
  const Instant now = env_.now();
  std::vector<MountedInode*> told;
  auto add = [&told, now](MountedInode* inode) {
    if (inode != nullptr && inode->told_until > now) told.push_back(inode);
  };
  for (const Id& id : directories) {
    if (auto reading = reading_.find(id); reading != reading_.end()) reading->second = true;
    auto found = cached_.find(id);
    if (found == cached_.end()) continue;
    const DirectoryPtr gone = std::move(found->second.directory);
    cached_.erase(found);
    decrease(bytes_, gone->bytes());
    MountedInode* directory = table_.find(id);
    add(directory);
    for (std::size_t i = 0; directory != nullptr && i < gone->size(); ++i) add(table_.find(*directory, gone->name(i)));
  }
  if (!told.empty()) co_await kernel_.expire(std::move(told));
}

}  // namespace vnetfs::node
