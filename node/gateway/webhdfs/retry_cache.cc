#include "node/gateway/webhdfs/retry_cache.h"

#include "base/backoff.h"
#include "node/model/schema/keys.h"

namespace vnetfs::gateway::webhdfs {

namespace {

constexpr Duration kAbandonedAfter = seconds(5), kRenewedAfter = seconds(1), kEqualRequestsTimeout = seconds(30);

}  // namespace

Task<Result<dht::Commit>> RetryCacheEntry::replace(dht::Version version, std::optional<ByteVector> value) {
  dht::Batch batch;
  batch.conditions.push_back({.key = key_, .version = version});
  batch.writes.push_back({key_, std::move(value)});
  written_ = env_.now();
  CO_ASSIGN_OR_RETURN(dht::Commit commit, co_await commit_(std::move(batch)));
  version_ = commit.done ? commit.versions.front() : 0;
  co_return commit;
}

Task<Result<bool>> RetryCacheEntry::begin(Id request, Intent& intent) {
  if (!commit_) co_return false;
  key_ = node::key_of(request, node::RecordKind::operation, request.bytes);
  Backoff backoff(env_, env_.now() + kEqualRequestsTimeout, milliseconds(4), milliseconds(500));
  Intent earlier;
  dht::Version found = 0;
  // Only pauses count: while commits are held up, the other request cannot end either.
  for (Duration waited(0); !backoff.expired();) {
    const dht::Version abandoned = waited >= kAbandonedAfter ? found : 0;
    const bool repeats = abandoned != 0 && earlier.file != Id() && (intent.file == Id() || intent.file == earlier.file);
    value_ = encode(repeats ? earlier : intent);
    CO_ASSIGN_OR_RETURN(const dht::Commit commit, co_await replace(abandoned, value_));
    if (commit.done && repeats) intent = earlier;
    if (commit.done) co_return repeats;
    const dht::Version present = commit.found ? commit.found->version : 0;
    if (std::exchange(found, present) != present) waited = Duration(0);
    if (commit.found) {
      CO_ASSIGN_OR_RETURN(earlier, decode<Intent>(commit.found->value));
    }
    const Instant paused = env_.now();
    CO_RETURN_IF_ERROR(co_await backoff.pause());
    waited += env_.now() - paused;
  }
  co_return Error(Code::busy, "other clients send the same request all the time; try again");
}

Task<Result<bool>> RetryCacheEntry::is_held() {
  if (version_ == 0 || env_.now() - written_ < kRenewedAfter) co_return true;
  CO_ASSIGN_OR_RETURN(const dht::Commit commit, co_await replace(version_, value_));
  co_return commit.done;
}

// A record that stays expires with those of other operations.
Task<void> RetryCacheEntry::end() {
  if (version_ != 0) (void)(co_await replace(version_, std::nullopt)).ok();
}

}  // namespace vnetfs::gateway::webhdfs
