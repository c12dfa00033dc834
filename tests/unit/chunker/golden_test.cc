// SHA-256 of wrapped keys and of manifests. If one of these changes, the format has changed and existing data
// cannot be read any more.
#include "base/hash.h"
#include "base/keys.h"
#include "chunker/cutter.h"
#include "chunker/manifest_builder.h"
#include "tests/unit/chunker/support.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::chunker;

namespace {

SecretKey counted_key() {
  std::array<std::uint8_t, SecretKey::kSize> bytes{};
  for (std::size_t i = 0; i < bytes.size(); ++i) bytes[i] = static_cast<std::uint8_t>(i);
  return SecretKey(bytes);
}

std::string digest(ByteView bytes) { return sha256(bytes).hex(); }

Extent counted_extent(std::uint64_t number) {
  Extent extent;
  store_le(extent.chunk.bytes.data(), number + 1);
  extent.length = 4 * kMiB;
  extent.stored_size = static_cast<std::uint32_t>(4 * kMiB + kHeaderSize);
  return extent;
}

}  // namespace

TEST_CASE("a wrapped key has the specified bytes") {
  SeededRandom random(2);
  auto user = UserKey::from_key_file(counted_key().bytes());
  REQUIRE(user.ok());
  EXPECT_EQ(digest(encode(wrap(counted_key(), *user, random))),
            "c2ea64dd2149af77f5c6169a6ca724c7274e2b5be318e9620ab092de438bd5b5");
}

TEST_CASE("a manifest and its nodes have the specified bytes") {
  ManifestBuilder builder;
  for (std::uint64_t i = 0; i < 1000; ++i) builder.add(counted_extent(i));
  Manifest manifest = builder.finish();
  std::vector<ManifestNode> nodes = builder.take_nodes();
  ByteVector all;
  for (const ManifestNode& node : nodes) all.insert(all.end(), node.bytes.begin(), node.bytes.end());
  EXPECT_EQ(nodes.size(), std::size_t(25));
  EXPECT_EQ(digest(all), "6895b6546661d723152fb21aaf32abe98ec8eb275adf229178463fe71b4237bf");
  EXPECT_EQ(digest(encode(manifest)), "f8a3ec10f4004ec766d9906b0f655375d98b77537f8b8cd20a17042da67b3625");
}
