// The tiers of a cluster, with their keys and credentials. One record has the list, and each node a copy in a file:
// without the keys all cold data would be lost, so they must outlive any partition.
#pragma once

#include <string>
#include <vector>

#include "base/checked_file.h"
#include "base/keys.h"
#include "dht/records.h"

namespace vnetfs::node {

struct Tier {
  std::string name;
  std::array<std::uint8_t, SecretKey::kSize> key{};  // never changes for a name
  std::uint64_t revision = 0;
  std::string url;
  ByteVector access;
  bool removing = false;
  bool removed = false;  // it stays in the list, without its access
  bool operator==(const Tier&) const = default;
  VORTEX_FIELDS(name, key, revision, url, access, removing, removed, kExtensions)
};

struct TierList {
  static constexpr std::uint8_t kFormat = 1;
  static constexpr std::size_t kTiersMax = 64;
  std::vector<Tier> tiers;

  static dht::Key record_key();
  // Null if there is none.
  const Tier* find(const std::string& name) const;
  // Takes what has a higher revision. False if there is nothing.
  bool merge(const TierList& other);
  VORTEX_FIELDS(tiers)
};

// `directory` is the data directory of a node. The list is empty if there is no file.
Task<Result<TierList>> load_tier_list(Disk& disk, std::string directory, const Cipher* cipher);
Task<Status> save_tier_list(Disk& disk, const std::string& directory, const Cipher* cipher, const TierList& list);

}  // namespace vnetfs::node
