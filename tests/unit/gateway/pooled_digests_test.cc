#include "node/gateway/http/pooled_digests.h"

#include "base/task_group.h"
#include "tests/sim/world.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::gateway;

namespace {

// Lends some pieces in the same memory, as a connection does, and shares the others.
Task<void> compare_digests(Env& env, std::size_t size, std::size_t piece_max) {
  PooledDigests pooled(env);
  Digest* md5 = pooled.add(make_md5());
  Digest* crc = pooled.add(make_checksum("x-amz-checksum-crc32"));
  EXPECT(pooled.add(nullptr) == nullptr);
  const auto plain_md5 = make_md5(), plain_crc = make_checksum("x-amz-checksum-crc32");
  ByteVector lent(piece_max);
  for (std::size_t done = 0; done < size;) {
    const MutableBytes piece = MutableBytes(lent).first(std::min(size - done, 1 + env.random().next() % piece_max));
    env.random().fill(piece);
    plain_md5->update(piece);
    plain_crc->update(piece);
    auto updating = env.random().chance(0.5) ? pooled.update(piece) : pooled.update_shared(Buffer::copy_of(piece));
    const Status updated = co_await std::move(updating);
    EXPECT(updated.ok());
    done += piece.size();
  }
  const Status flushed = co_await pooled.flush();
  EXPECT(flushed.ok());
  EXPECT(md5->finish() == plain_md5->finish());
  EXPECT(crc->finish() == plain_crc->finish());
}

Task<void> hash_until_cancelled(Env& env, Status& status) {
  PooledDigests pooled(env);
  pooled.add(make_md5());
  const ByteVector bytes(3 * PooledDigests::kCopiedBytesMax);
  status = co_await pooled.update(bytes);
}

Task<void> cancel_hashing(Env& env) {
  Status status;
  TaskGroup group(env.loop());
  group.spawn(hash_until_cancelled(env, status));
  co_await group.stop();
  EXPECT(status.is(Code::cancelled));
  // The pool reports the end of its work to an object that is gone.
  (void)(co_await sleep_for(env, seconds(1))).ok();
}

}  // namespace

TEST_CASE("digests on the pool equal plain ones, however a stream is cut") {
  sim::World world(1);
  sim::Machine& machine = world.add_machine();
  for (const std::size_t edge : {std::size_t(1), PooledDigests::kOnLoopMax, 3 * PooledDigests::kCopiedBytesMax,
                                 3 * PooledDigests::kSharedBytesMax})
    for (const std::size_t size : {edge - 1, edge, edge + 1})
      for (const std::size_t piece_max : {4 * kKiB, 1 * kMiB}) world.run(machine, compare_digests, size, piece_max);
}

TEST_CASE("a stream can be abandoned while the pool hashes it") {
  sim::World world(1);
  world.run(world.add_machine(), cancel_hashing);
}
