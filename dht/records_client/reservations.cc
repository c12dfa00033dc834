#include "dht/records_client/reservations.h"

#include <algorithm>

namespace vnetfs::dht {

void Reservations::reserve(Key key, Instant now) {
  std::erase_if(periods_, [now](const auto& entry) {
    const Period& period = entry.second;
    return now >= period.end + (period.end - period.begin);
  });
  if (periods_.size() < kRecordsMax) periods_.try_emplace(std::move(key), Period{now, now + kLastsMax});
}

void Reservations::release(const Key& key, Instant now) {
  if (const auto found = periods_.find(key); found != periods_.end())
    found->second.end = std::min(found->second.end, now);
}

bool Reservations::concern(const Batch& batch, Instant now) const {
  return std::ranges::any_of(batch.writes, [this, now](const Write& write) {
    const auto found = periods_.find(write.key);
    return found != periods_.end() && now < found->second.end;
  });
}

}  // namespace vnetfs::dht
