#include "node/client/remote/direct_places.h"

#include "base/hash.h"
#include "node/model/schema/keys.h"

namespace vnetfs::node {

namespace {

// After a directory was split, its uploads are transactions over two partitions for so long.
constexpr Duration kPlaceKept = seconds(5);

std::string_view last_name(std::string_view path) { return path.substr(path.rfind('/') + 1); }

std::uint64_t directory_hash(std::string_view path) { return xxh3(as_bytes(path.substr(0, path.rfind('/') + 1))); }

}  // namespace

const OpenedUpload* DirectPlaces::find(std::string_view path, Instant now) {
  const std::uint32_t name = hash_of(last_name(path));
  for (Key key(directory_hash(path), Part()); key.second.depth <= kPartDepthMax; key.second = key.second.child(name))
    if (const Known* known = known_.find(key); known && now < known->until) return &known->opened;
  return nullptr;
}

void DirectPlaces::put(std::string_view path, const OpenedUpload& opened, Instant now) {
  if (opened.direct->part) known_.put({directory_hash(path), *opened.direct->part}, {opened, now + kPlaceKept});
}

void DirectPlaces::forget(std::string_view path) {
  const std::uint32_t name = hash_of(last_name(path));
  for (Key key(directory_hash(path), Part()); key.second.depth <= kPartDepthMax; key.second = key.second.child(name))
    known_.erase(key);
}

}  // namespace vnetfs::node
