// Computes the digests of a stream on the pool, while the loop receives and stores its next bytes.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "base/env.h"
#include "base/limits.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

// Each job hashes all that has arrived during the previous one, so a fast stream needs few of them. Each digest may use
// another thread. The object may be destroyed at any time.
class PooledDigests {
 public:
  // For a stream up to this size, and for a piece up to the second one, a job would cost more than the hashing.
  static constexpr std::size_t kOnLoopMax = 64 * kKiB, kPieceOnLoopMax = 8 * kKiB;
  // So much may wait for the next job: of copies, which need memory of their own, and of shared bytes.
  static constexpr std::size_t kCopiedBytesMax = 256 * kKiB, kSharedBytesMax = 2 * kMiB;

  explicit PooledDigests(Env& env);
  ~PooledDigests();

  // `call` precedes the hashing of bytes, while no other thread uses the digests.
  void before_hashing(std::function<void()> call);
  // Before the first update. Returns the digest, which may be null, and lives as long as this object.
  Digest* add(std::unique_ptr<Digest> digest);
  // Copies the bytes if they cannot be hashed at once.
  Task<Status> update(ByteView bytes);
  // Keeps the buffer until it is hashed. Its bytes must not be changed.
  Task<Status> update_shared(Buffer bytes, std::size_t waiting_max = kSharedBytesMax);
  // After it has succeeded, the digests have seen all bytes, and no other thread uses them.
  Task<Status> flush();
  // Whether another thread uses the digests.
  bool hashing() const;
  // Returns when the present job has ended. The next one may have begun.
  Task<Status> await_job();

 private:
  struct Queue;

  // Returns false if that is left to the pool.
  bool hash_on_loop(ByteView bytes);
  Task<Status> enqueue(Buffer bytes, std::size_t waiting_max);

  const std::shared_ptr<Queue> queue_;
  std::uint64_t length_ = 0;
};

}  // namespace vnetfs::gateway
