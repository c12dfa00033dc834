#include "wal/value_store/space.h"

namespace vnetfs::wal::values {

Task<Status> Space::refresh() {
  const std::uint64_t before = written_;
  CO_ASSIGN_OR_RETURN(last_, co_await env_.disk().space(directory_));
  seen_ = std::max(seen_, before);
  known_ = true;
  co_return Status();
}

Space::Claim Space::try_claim(std::uint64_t bytes) {
  refused_ = refused_ && scarce();
  // The less space there is, the more it matters what others have written since.
  const bool outdated = !known_ || unseen() >= std::min(kRefreshBytes, left() / 4);
  if (outdated || !fits(bytes) || over_capacity(bytes)) return Claim();
  return Claim(this, bytes);
}

Task<Result<Space::Claim>> Space::claim(std::uint64_t bytes) {
  if (over_capacity(bytes)) co_return refuse("the value store has reached its capacity");
  Claim claim = try_claim(bytes);
  if (claim) co_return std::move(claim);
  CO_RETURN_IF_ERROR(co_await refresh());
  if (!fits(bytes)) co_return refuse("the disk is full: the remaining space is reserved for deleting and reclaiming");
  if (over_capacity(bytes)) co_return refuse("the value store has reached its capacity");
  co_return Claim(this, bytes);
}

}  // namespace vnetfs::wal::values
