// The names and the encrypted content of the objects in a tier. docs/formats/tiers.md specifies them.
#pragma once

#include <optional>
#include <string>

#include "base/id.h"
#include "base/keys.h"
#include "node/model/schema/tier_object.h"

namespace vnetfs::node {

// May be used on any thread.
class ObjectFormat {
 public:
  struct Range {
    std::size_t offset = 0, length = 0;
  };
  explicit ObjectFormat(const SecretKey& key) : key_(key) {}

  // The name of the object that tells the store of this tier from any other.
  std::string marker() const;
  // What the names of all objects of a chunk begin with.
  std::string prefix(const ChunkId& chunk) const;
  std::string name(const ChunkId& chunk, const TierObject& object) const;
  // Nothing unless it is a name of this tier. The object has no tier, and is unverified.
  std::optional<std::pair<ChunkId, TierObject>> parse(std::string_view text) const;

  Buffer seal(const std::string& object_name, ByteView stored) const;
  // The bytes of the object that contain a range of its chunk, which must exist and not be empty.
  static Range sealed_range(const TierObject& object, Range stored);
  // The range, from these bytes. `damaged` unless they are complete and authentic.
  Result<Buffer> open(const ChunkId& chunk, const TierObject& object, Range stored, ByteView sealed) const;

 private:
  Id masked(const Id& id, std::string_view name_prefix) const;

  const SecretKey key_;
};

}  // namespace vnetfs::node
