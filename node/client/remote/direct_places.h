// Remembers how direct uploads were opened, so that the next one in the same directory need not ask. This only saves a
// round trip: the commit checks the terms.
#pragma once

#include <string>
#include <string_view>

#include "base/lru_cache.h"
#include "node/model/protocol/metadata_client.h"

namespace vnetfs::node {

class DirectPlaces {
 public:
  // Null if none is known. Valid until the next call.
  const OpenedUpload* find(std::string_view path, Instant now);
  void put(std::string_view path, const OpenedUpload& opened, Instant now);
  void forget(std::string_view path);

 private:
  using Key = std::pair<std::uint64_t, Part>;  // the hash of the directory's path
  struct Known {
    OpenedUpload opened;
    Instant until;
  };
  static constexpr std::size_t kPartsMax = 1024;
  LruCache<Key, Known> known_{kPartsMax};
};

}  // namespace vnetfs::node
