#include "node/model/schema/keys.h"

#include "base/hash.h"

namespace vnetfs::node {

Id partition_key_of(const Id& directory, Part part) {
  if (part.depth == 0) return directory;
  ByteVector text = to_vector(as_bytes("vortex directory part"));
  Encoder encoder(text);
  encoder(directory, part);
  return sha256(text);
}

std::uint32_t hash_of(std::string_view name) { return static_cast<std::uint32_t>(xxh3(as_bytes(name)) >> 32); }

dht::Key key_of(const Id& partition_key, RecordKind kind) { return key_of(partition_key, kind, ByteView()); }

dht::Key key_of(const Id& partition_key, RecordKind kind, ByteView name) {
  dht::Key key{.partition_key = partition_key};
  key.name.reserve(1 + name.size());
  key.name.push_back(static_cast<std::uint8_t>(kind));
  key.name.insert(key.name.end(), name.begin(), name.end());
  return key;
}

ByteVector begin_of(RecordKind kind) { return ByteVector(1, static_cast<std::uint8_t>(kind)); }
ByteVector end_of(RecordKind kind) { return ByteVector(1, static_cast<std::uint8_t>(static_cast<int>(kind) + 1)); }

std::optional<ByteView> name_in(ByteView key_name, RecordKind kind) {
  if (key_name.empty() || key_name.front() != static_cast<std::uint8_t>(kind)) return std::nullopt;
  return key_name.subspan(1);
}

}  // namespace vnetfs::node
