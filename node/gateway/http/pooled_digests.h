// Computes the digests of a stream on the pool, while the loop receives and stores its next bytes.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "base/env.h"
#include "base/limits.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

// Bytes are copied into blocks, since they arrive in small pieces and their memory is only lent. One block is hashed
// while the next one fills, and each digest may use another thread. The object may be destroyed at any time.
class PooledDigests {
 public:
  // Up to this size, hashing on the loop is cheaper than handing bytes to another thread.
  static constexpr std::size_t kOnLoopMax = 64 * kKiB;
  static constexpr std::size_t kBlockBytes = 256 * kKiB;

  explicit PooledDigests(Env& env);

  // If set, it is called before bytes are hashed, while no other thread uses the digests.
  std::function<void()> before_hashing;

  // Before the first update. Returns the digest, which may be null, and lives as long as this object.
  Digest* add(std::unique_ptr<Digest> digest);
  Task<Status> update(ByteView bytes);
  // After it has succeeded, the digests have seen all bytes, and no other thread uses them.
  Task<Status> flush();

 private:
  // What the pool uses while `running`.
  struct Job {
    explicit Job(Loop& loop) : done(loop) {}

    std::vector<std::unique_ptr<Digest>> digests;
    ByteVector block;
    std::size_t running = 0;  // digests
    WaitPoint done;
  };

  Task<Status> wait_for_job();
  void start_job();

  Pool& pool_;
  const std::shared_ptr<Job> job_;
  ByteVector filling_;
  std::uint64_t length_ = 0;
};

}  // namespace vnetfs::gateway
