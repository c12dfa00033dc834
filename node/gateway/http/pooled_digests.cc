#include "node/gateway/http/pooled_digests.h"

#include <algorithm>
#include <utility>

#include "base/event.h"
#include "base/pool.h"

namespace vnetfs::gateway {

// Outlives its owner while a job runs. Pieces wait only during a job.
struct PooledDigests::Queue : std::enable_shared_from_this<Queue> {
  explicit Queue(Env& env) : pool(env.pool()), job_ended(env.loop()) {}

  void start_job() {
    CHECK(running == 0);
    if (before_hashing) before_hashing();
    hashed.swap(waiting);
    waiting_bytes = 0;
    running = digests.size();
    for (const auto& digest : digests) {
      auto work = [this, &digest] {
        for (const Buffer& piece : hashed) digest->update(piece);
      };
      pool.submit(work, [self = shared_from_this()] { self->end_digest(); });
    }
  }

  void end_digest() {
    if (--running > 0) return;
    hashed.clear();
    if (!waiting.empty()) start_job();
    job_ended.notify_all();
  }

  Pool& pool;
  std::function<void()> before_hashing;
  // The pool uses these two while a job runs.
  std::vector<std::unique_ptr<Digest>> digests;
  std::vector<Buffer> hashed;
  std::size_t running = 0;  // digests
  std::vector<Buffer> waiting;
  std::size_t waiting_bytes = 0;
  Event job_ended;
};

PooledDigests::PooledDigests(Env& env) : queue_(std::make_shared<Queue>(env)) {}

PooledDigests::~PooledDigests() { queue_->waiting.clear(); }

void PooledDigests::before_hashing(std::function<void()> call) { queue_->before_hashing = std::move(call); }

Digest* PooledDigests::add(std::unique_ptr<Digest> digest) {
  CHECK(length_ == 0);
  return digest ? queue_->digests.emplace_back(std::move(digest)).get() : nullptr;
}

bool PooledDigests::hash_on_loop(ByteView bytes) {
  length_ += bytes.size();
  if (queue_->running > 0 || (length_ > kOnLoopMax && bytes.size() > kPieceOnLoopMax)) return false;
  if (queue_->before_hashing) queue_->before_hashing();
  for (const auto& digest : queue_->digests) digest->update(bytes);
  return true;
}

Task<Status> PooledDigests::update(ByteView bytes) {
  if (hash_on_loop(bytes)) co_return Status();
  for (std::size_t size = 0; !bytes.empty(); bytes = bytes.subspan(size)) {
    size = std::min(bytes.size(), kCopiedBytesMax - queue_->waiting_bytes % kCopiedBytesMax);
    CO_RETURN_IF_ERROR(co_await enqueue(Buffer::copy_of(bytes.first(size)), kCopiedBytesMax));
  }
  co_return Status();
}

Task<Status> PooledDigests::update_shared(Buffer bytes, std::size_t waiting_max) {
  if (hash_on_loop(bytes)) co_return Status();
  co_return co_await enqueue(std::move(bytes), waiting_max);
}

Task<Status> PooledDigests::enqueue(Buffer bytes, std::size_t waiting_max) {
  // A tiny piece takes more memory than its bytes.
  queue_->waiting_bytes += std::max(bytes.size(), Buffer::kAlignment);
  queue_->waiting.push_back(std::move(bytes));
  if (queue_->running == 0) queue_->start_job();
  while (queue_->waiting_bytes >= waiting_max) CO_RETURN_IF_ERROR(co_await await_job());
  co_return Status();
}

Task<Status> PooledDigests::flush() {
  while (hashing()) CO_RETURN_IF_ERROR(co_await await_job());
  co_return Status();
}

bool PooledDigests::hashing() const { return queue_->running > 0; }

Task<Status> PooledDigests::await_job() { return queue_->job_ended.notified(); }

}  // namespace vnetfs::gateway
