#include "tools/gateway/transfer_limits.h"

#include "base/deadline.h"

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kUploadMemory = 1 * kGiB, kLargeDownloadsMax = 64, kTextMemory = 64 * kMiB;
// Each one needs half a MiB.
constexpr std::size_t kCompressionsMax = 64;
constexpr Duration kPlacePatience = seconds(10);

}  // namespace

TransferLimits::TransferLimits(Loop& loop)
    : uploads(loop, kUploadMemory),
      downloads(loop, kLargeDownloadsMax),
      compressions(loop, kCompressionsMax),
      texts(loop, kTextMemory) {}

Task<Result<Permit>> acquire_place(Env& env, Semaphore& places, std::size_t units) {
  if (auto permit = places.try_acquire(units)) co_return Result<Permit>(std::move(*permit));
  auto permit = co_await with_timeout<Permit>(env, kPlacePatience, places.acquire(units));
  if (permit.is(Code::timed_out)) co_return Error(Code::busy, "too many transfers are in progress; try again");
  if (!permit.ok()) co_return permit.error();
  co_return Result<Permit>(std::move(*permit));
}

}  // namespace vnetfs::gateway
