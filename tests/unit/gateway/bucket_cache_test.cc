#include "node/gateway/s3/bucket_cache.h"

#include "base/task_group.h"
#include "tests/sim/world.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::gateway;

namespace {

// The version of the bucket is the number of the read.
struct SlowBucket {
  Duration delay;
  bool fails = false;
  std::optional<Duration> changed_after;  // if set, the node confirms its settings, which change then
  node::FileType type = node::FileType::directory;
  std::uint64_t reads = 0;
  std::vector<std::uint64_t> seen;  // by the requests; 0 for a failure
};

Task<Result<node::Inode>> read_slowly(Env& env, SlowBucket& bucket, std::string) {
  node::Inode directory;
  directory.type = bucket.type;
  directory.version = ++bucket.reads;
  CO_RETURN_IF_ERROR(co_await sleep_for(env, bucket.delay));
  if (bucket.fails) co_return Code::timed_out;
  co_return directory;
}

Task<Result<node::SharedPolicies>> no_policies() { co_return std::make_shared<const node::BucketPolicies>(); }

Task<Result<BucketCache::Confirmation>> confirm_now(Env& env, Instant changed) {
  CO_ASSIGN_OR_RETURN(const node::SharedPolicies policies, co_await no_policies());
  co_return BucketCache::Confirmation({env.now() < changed ? 1u : 2u, policies, env.now()});
}

Task<void> request_after(Env& env, Duration wait, BucketCache& cache, SlowBucket& bucket) {
  EXPECT((co_await sleep_for(env, wait)).ok());
  const Result<BucketCache::Settings> settings = co_await cache.find("bucket");
  bucket.seen.push_back(settings.ok() ? (*settings)->directory.version : 0);
}

Task<Status> request_at(Env& env, SlowBucket& bucket, std::vector<int> times_ms) {
  BucketCache cache(env, std::bind_front(read_slowly, std::ref(env), std::ref(bucket)), no_policies);
  if (bucket.changed_after)
    cache.confirm_with(std::bind_front(confirm_now, std::ref(env), env.now() + *bucket.changed_after));
  TaskGroup requests(env.loop());
  for (const int time : times_ms) requests.spawn(request_after(env, milliseconds(time), cache, bucket));
  co_await requests.join();
  co_return Status();
}

SlowBucket after_requests(SlowBucket bucket, std::vector<int> times_ms) {
  sim::World world(1);
  sim::Machine& machine = world.add_machine();
  EXPECT(world.run(machine, [&](Env& env) { return request_at(env, bucket, times_ms); }).ok());
  return bucket;
}

}  // namespace

TEST_CASE("requests share a read of a bucket's settings, unless it began too long before them") {
  const SlowBucket bucket = after_requests({.delay = seconds(1)}, {0, 10, 350, 450, 900});
  EXPECT_EQ(bucket.reads, 2);
  EXPECT(bucket.seen == std::vector<std::uint64_t>({1, 1, 1, 2, 2}));
}

TEST_CASE("a failed read of a bucket's settings fails the requests that have waited for it, and no later one") {
  const SlowBucket bucket = after_requests({.delay = milliseconds(100), .fails = true}, {0, 10, 90, 110});
  EXPECT_EQ(bucket.reads, 2);
  EXPECT(bucket.seen == std::vector<std::uint64_t>(4, 0));
}

TEST_CASE("confirmed settings are read again only after a change, and after a quarter of an hour") {
  const SlowBucket bucket =
      after_requests({.changed_after = seconds(100)}, {0, 1000, 99'000, 101'000, 900'000, 1'100'000});
  EXPECT(bucket.seen == std::vector<std::uint64_t>({1, 1, 1, 2, 2, 3}));
}

TEST_CASE("no confirmation covers a bucket that is a symbolic link") {
  const SlowBucket bucket = after_requests({.changed_after = seconds(100), .type = node::FileType::symlink}, {0, 1000});
  EXPECT(bucket.seen.at(0) < bucket.seen.at(1));
}
