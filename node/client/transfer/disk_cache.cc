#include "node/client/transfer/disk_cache.h"

#include <algorithm>

#include "base/deadline.h"
#include "base/decrease.h"
#include "base/hash.h"
#include "base/log.h"
#include "node/client/transfer/cache_log.h"

namespace vnetfs::node {

namespace {

// The process of a mount that was just unmounted or killed may still have the directory.
constexpr Duration kCacheLockWait = seconds(3), kCacheLockRetry = milliseconds(20);
constexpr Duration kCacheStartTimeout = seconds(10);
// A cache of another format has another key, so its ranges are not found.
constexpr std::string_view kCacheKeyLabel = "vortex disk cache 1";

SecretKey cache_key_of(const AccessKeyText& key) {
  return SecretKey(hmac_sha256(key.secret.view(), as_bytes(kCacheKeyLabel)).bytes).derive("cluster", key.cluster.bytes);
}

std::size_t queued_size(const Buffer& bytes) { return std::max(bytes.size(), Buffer::kAlignment); }

Task<Result<std::unique_ptr<FileLock>>> lock_cache(Env& env, std::string directory) {
  const Instant deadline = env.now() + kCacheLockWait;
  while (true) {
    auto lock = co_await env.disk().lock(directory + "/lock");
    if (!lock.is(Code::in_use) || env.now() >= deadline) co_return lock;
    CO_RETURN_IF_ERROR(co_await sleep_for(env, kCacheLockRetry));
  }
}

Task<Result<Buffer>> read_cached_pieces(const ContentKey& key, const std::vector<CacheLog::Piece>& pieces) {
  const std::uint64_t begin = pieces.front().offset;
  Buffer bytes = Buffer::allocate(pieces.back().offset + pieces.back().length - begin);
  for (const CacheLog::Piece& piece : pieces) {
    const MutableBytes into = bytes.writable().subspan(piece.offset - begin, piece.length);
    CO_RETURN_IF_ERROR(co_await piece.segment->read(key, piece.range, piece.offset, into));
  }
  co_return bytes;
}

}  // namespace

// An operation of the disk cannot be cancelled, so it runs in a task that can outlive the caller.
struct DiskCache::Read {
  Read(Loop& loop, const ContentKey& of, std::vector<CacheLog::Piece> found)
      : key(of), pieces(std::move(found)), bytes(loop) {}
  const ContentKey key;
  const std::vector<CacheLog::Piece> pieces;
  PendingResult<Buffer> bytes;
  bool overdue = false;
};

DiskCache::DiskCache(Env& env, std::string directory, std::uint64_t bytes_max, const AccessKeyText& key)
    : env_(env),
      directory_(std::move(directory)),
      bytes_max_(bytes_max),
      key_(cache_key_of(key)),
      started_(env.loop()),
      queue_grown_(env.loop()),
      tasks_(env.loop()) {}

DiskCache::~DiskCache() = default;

Task<Status> DiskCache::start() {
  tasks_.spawn(keep_writing());
  const Status started = co_await with_timeout(env_, kCacheStartTimeout, started_.wait());
  if (started.ok() || started.is(Code::in_use) || started.is(Code::cancelled)) co_return started;
  note_failure(started.error());
  co_return Status();
}

std::uint64_t DiskCache::bytes() const { return log_ ? log_->bytes() : 0; }

bool DiskCache::is_usable() const {
  return log_ && !tasks_.cancelled() && overdue_reads_ == 0 && env_.now() >= paused_until_;
}

void DiskCache::note_failure(const Error& error) {
  ++counts_.failures;
  env_.log().warn("cache", "the disk cache has failed; the cluster serves the reads", Field("directory", directory_),
                  Field("why", error));
}

Task<std::optional<Buffer>> DiskCache::read(Id content, std::uint64_t offset, std::uint64_t length) {
  if (!is_usable()) co_return std::nullopt;
  const ContentKey key(key_, content);
  std::vector<CacheLog::Piece> pieces = log_->find(key.name, offset, length);
  if (pieces.empty()) co_return std::nullopt;
  const auto reading = std::make_shared<Read>(env_.loop(), key, std::move(pieces));
  tasks_.spawn(run_read(reading));
  const Result<Buffer> found = co_await with_timeout(env_, kReadTimeout, reading->bytes.wait());
  if (found.is(Code::timed_out)) {
    paused_until_ = env_.now() + kPause;
    reading->overdue = !reading->bytes.is_set();
    if (reading->overdue) ++overdue_reads_;
  }
  if (!found.ok() && !found.is(Code::cancelled)) note_failure(found.error());
  if (!found.ok()) co_return std::nullopt;
  ++counts_.hits;
  // What is still in use must outlast its segment.
  if (std::ranges::any_of(reading->pieces, &CacheLog::Piece::aging)) enqueue(content, offset, *found);
  co_return *found;
}

Task<void> DiskCache::run_read(std::shared_ptr<Read> read) {
  auto found = co_await read_cached_pieces(read->key, read->pieces);
  read->bytes.set(std::move(found));
  if (read->overdue) decrease(overdue_reads_);
}

void DiskCache::add(const Id& content, std::uint64_t offset, Buffer bytes) {
  ++counts_.misses;
  enqueue(content, offset, std::move(bytes));
}

void DiskCache::enqueue(const Id& content, std::uint64_t offset, Buffer bytes) {
  if (!is_usable() || bytes.empty() || bytes.size() > kChunkSizeMax) return;
  if (queued_bytes_ + queued_size(bytes) > kQueuedBytesMax) return;
  queued_bytes_ += queued_size(bytes);
  // It may be a part of a much larger buffer.
  if (bytes.size() < kChunkCheckBlock) bytes = Buffer::copy_of(bytes);
  queue_.push_back({content, offset, std::move(bytes)});
  queue_grown_.notify_one();
}

// The lock is taken only once: it also keeps the disk from using another directory that appears at the same path.
Task<void> DiskCache::keep_writing() {
  const auto lock = co_await lock_cache(env_, directory_);
  if (!lock.ok()) co_return started_.set(lock.error());
  for (Status alive; alive.ok();) {
    auto log = std::make_unique<CacheLog>(env_, directory_, bytes_max_);
    Status done = co_await log->open();
    if (done.ok()) log_ = std::move(log);
    started_.set(Status());
    if (done.ok()) done = co_await write_queue();
    log_.reset();
    queue_.clear();
    queued_bytes_ = 0;
    if (done.is(Code::cancelled)) co_return;
    note_failure(done.error());
    alive = co_await sleep_for(env_, kPause);
  }
}

// Returns an error, or `cancelled` once the queue is empty.
Task<Status> DiskCache::write_queue() {
  while (true) {
    while (queue_.empty()) CO_RETURN_IF_ERROR(co_await queue_grown_.notified());
    CO_RETURN_IF_ERROR(co_await write(queue_.front()));
    decrease(queued_bytes_, queued_size(queue_.front().bytes));
    queue_.pop_front();
  }
}

Task<Status> DiskCache::write(Queued range) {
  const ContentKey key(key_, range.content);
  if (const auto present = log_->find(key.name, range.offset, range.bytes.size());
      !present.empty() && std::ranges::none_of(present, &CacheLog::Piece::aging))
    co_return Status();
  while (true) {
    const Status appended = co_await log_->append(key, range.offset, range.bytes);
    if (!appended.is(Code::no_space) || log_->empty()) co_return appended;
    // The disk is full before the cache is.
    CO_RETURN_IF_ERROR(co_await log_->remove_oldest());
    if (log_->empty()) co_return appended;
    note_failure(appended.error());
  }
}

}  // namespace vnetfs::node
