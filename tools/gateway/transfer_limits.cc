#include "tools/gateway/transfer_limits.h"

#include "base/deadline.h"
#include "node/client/client_parts.h"

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kUploadMemory = 1 * kGiB, kLargeDownloadsMax = 64, kTextMemory = 64 * kMiB;
// Each one needs half a MiB.
constexpr std::size_t kCompressionsMax = 64;
constexpr Duration kPlaceTimeout = seconds(10);

}  // namespace

TransferLimits::TransferLimits(Loop& loop)
    : uploads(loop, kUploadMemory),
      downloads(loop, kLargeDownloadsMax),
      compressions(loop, kCompressionsMax),
      texts(loop, kTextMemory) {}

Task<Result<std::unique_ptr<KeyPermit>>> TransferLimits::acquire(node::ClientParts& client, Semaphore& places,
                                                                 std::size_t units) {
  std::erase_if(shares_, [](const auto& share) { return share.second.expired(); });
  std::weak_ptr<Semaphore>& known = shares_[std::pair(&client, &places)];
  auto permit = std::make_unique<KeyPermit>();
  permit->share = known.lock();
  if (!permit->share) permit->share = std::make_shared<Semaphore>(client.env.loop(), places.limit() / 2);
  known = permit->share;
  CO_ASSIGN_OR_RETURN(permit->of_share, co_await acquire_place(client.env, *permit->share, units));
  CO_ASSIGN_OR_RETURN(permit->of_all, co_await acquire_place(client.env, places, units));
  co_return permit;
}

Task<Result<Permit>> acquire_place(Env& env, Semaphore& places, std::size_t units) {
  if (auto permit = places.try_acquire(units)) co_return Result<Permit>(std::move(*permit));
  auto permit = co_await with_timeout<Permit>(env, kPlaceTimeout, places.acquire(units));
  if (permit.is(Code::timed_out)) co_return Error(Code::busy, "too many transfers are in progress; try again");
  if (!permit.ok()) co_return permit.error();
  co_return Result<Permit>(std::move(*permit));
}

}  // namespace vnetfs::gateway
