#include "dht/ring/spread.h"

namespace vnetfs::dht {

std::size_t Spread::distinct(Level level) const {
  std::size_t domains = 0;
  for (auto copy = copies_.begin(); copy != copies_.end(); ++copy)
    domains += std::ranges::find(copies_.begin(), copy, (*copy).*level, level) == copy;
  return domains;
}

std::size_t Spread::most(Level level) const {
  std::size_t copies = 0;
  for (const Domains& copy : copies_) copies = std::max(copies, beside(copy, level));
  return copies;
}

std::size_t Spread::fewest_with(std::size_t copies, Level level) const {
  if (copies >= size()) return distinct(level);
  Spread rest = *this;
  std::size_t domains = 0;
  for (; size() - rest.size() < copies; ++domains) {
    const Domains largest = std::ranges::max(rest.copies_, {}, [&](const Domains& it) { return beside(it, level); });
    std::erase_if(rest.copies_, [&](const Domains& it) { return it.*level == largest.*level; });
  }
  return domains;
}

}  // namespace vnetfs::dht
