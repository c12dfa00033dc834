#include "node/gateway/http/pooled_digests.h"

#include <algorithm>
#include <utility>

#include "base/pool.h"

namespace vnetfs::gateway {

PooledDigests::PooledDigests(Env& env) : pool_(env.pool()), job_(std::make_shared<Job>(env.loop())) {}

Digest* PooledDigests::add(std::unique_ptr<Digest> digest) {
  CHECK(length_ == 0);
  return digest ? job_->digests.emplace_back(std::move(digest)).get() : nullptr;
}

Task<Status> PooledDigests::update(ByteView bytes) {
  length_ += bytes.size();
  if (length_ <= kOnLoopMax) {
    if (before_hashing) before_hashing();
    for (const auto& digest : job_->digests) digest->update(bytes);
    co_return Status();
  }
  while (!bytes.empty()) {
    const ByteView part = bytes.first(std::min(bytes.size(), kBlockBytes - filling_.size()));
    filling_.reserve(kBlockBytes);
    filling_.insert(filling_.end(), part.begin(), part.end());
    bytes = bytes.subspan(part.size());
    if (filling_.size() < kBlockBytes) break;
    CO_RETURN_IF_ERROR(co_await wait_for_job());
    start_job();
  }
  co_return Status();
}

Task<Status> PooledDigests::flush() {
  if (length_ <= kOnLoopMax) co_return Status();
  CO_RETURN_IF_ERROR(co_await wait_for_job());
  if (!filling_.empty()) start_job();
  co_return co_await wait_for_job();
}

Task<Status> PooledDigests::wait_for_job() {
  while (job_->running > 0) {
    const bool woken = co_await job_->done.wait();
    if (!woken) co_return Code::cancelled;
  }
  co_return Status();
}

void PooledDigests::start_job() {
  CHECK(job_->running == 0);
  if (before_hashing) before_hashing();
  job_->running = job_->digests.size();
  job_->block = std::exchange(filling_, {});
  auto done = [job = job_] {
    if (--job->running > 0) return;
    job->block = ByteVector();  // a slow client would keep it for long
    job->done.wake();
  };
  for (const auto& digest : job_->digests) pool_.submit([job = job_, &digest] { digest->update(job->block); }, done);
}

}  // namespace vnetfs::gateway
