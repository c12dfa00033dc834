#include "node/server/service/response_memory.h"

#include <algorithm>

namespace vnetfs::node {

namespace {
// An estimate: the records that are read at once, and each entry after it was decoded.
constexpr std::size_t kListingBytes = 1 * kMiB, kListingEntryBytes = 1 * kKiB, kListingEntriesMax = 10'000;
}  // namespace

Task<Result<std::unique_ptr<ResponseMemory::Reservation>>> ResponseMemory::reserve_in(std::shared_ptr<Semaphore> pool,
                                                                                      std::string share,
                                                                                      std::size_t bytes) {
  if (!by_key_.contains(share)) std::erase_if(by_key_, [](const auto& known) { return known.second.expired(); });
  std::weak_ptr<Semaphore>& known = by_key_[share];
  auto reserved = std::make_unique<Reservation>();
  reserved->all = std::move(pool);
  reserved->of_key = known.lock();
  if (!reserved->of_key) reserved->of_key = std::make_shared<Semaphore>(loop_, kKeyBytesMax);
  known = reserved->of_key;
  CO_ASSIGN_OR_RETURN(reserved->from_key, co_await reserved->of_key->acquire(bytes));
  CO_ASSIGN_OR_RETURN(reserved->from_all, co_await reserved->all->acquire(bytes));
  co_return reserved;
}

std::size_t ResponseMemory::listing_bytes(std::size_t entries) {
  return kListingBytes + std::min(entries, kListingEntriesMax) * kListingEntryBytes;
}

}  // namespace vnetfs::node
