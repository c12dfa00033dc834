#include "dht/partition/loss.h"

#include "base/endian.h"
#include "base/hash.h"

namespace vnetfs::dht {

ByteVector Loss::first_name(Version rebuilt_at, Kind kind) {
  ByteVector name(1 + sizeof rebuilt_at, kLossKind);
  store_be64(name.data() + 1, rebuilt_at);
  name.push_back(static_cast<std::uint8_t>(kind));
  return name;
}

ByteVector Loss::name(Version rebuilt_at) const {
  ByteVector bytes = first_name(rebuilt_at, kind);
  Encoder(bytes).put(xxh3(encode(*this)));
  return bytes;
}

}  // namespace vnetfs::dht
