#include "node/model/schema/patches.h"

#include <algorithm>

#include "tests/sim/dice.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::node;

TEST_CASE("patches contain the latest bytes of every place that was written") {
  constexpr std::size_t kSize = 300;
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    CAPTURE(seed);
    sim::Dice dice(seed);
    Patches patches;
    ByteVector model(kSize, 0);
    std::vector<bool> written(kSize, false);
    for (int i = 0; i < 25; ++i) {
      const std::size_t offset = dice.below(kSize), length = dice.below(std::min<std::size_t>(kSize - offset, 60) + 1);
      ByteVector bytes(length);
      dice.fill(bytes);
      patches.write(offset, bytes);
      std::copy(bytes.begin(), bytes.end(), model.begin() + static_cast<std::ptrdiff_t>(offset));
      std::fill_n(written.begin() + static_cast<std::ptrdiff_t>(offset), length, true);
      const ByteVector encoded = patches.encode();
      REQUIRE_EQ(encoded.size(), patches.encoded_size());
      auto decoded = Patches::decode(encoded);
      REQUIRE(decoded.ok());
      REQUIRE(decoded->all() == patches.all());
    }
    const std::size_t from = dice.below(kSize), count = dice.below(kSize - from + 1);
    ByteVector read(count, 0);
    patches.apply(from, read);
    for (std::size_t i = 0; i < count; ++i) REQUIRE_EQ(read[i], model[from + i]);
    for (std::size_t at = 0; at < kSize; ++at) {
      const auto begin = written.begin() + static_cast<std::ptrdiff_t>(at);
      const auto next = std::find(begin, written.end(), true), end = std::find(begin, written.end(), false);
      REQUIRE_EQ(patches.next(at), next == written.end() ? UINT64_MAX : std::uint64_t(next - written.begin()));
      // A patch ends where nothing was written, or where another one begins.
      EXPECT_LE(patches.end_at(at), std::uint64_t(end - written.begin()));
      const bool patched = written[at];
      REQUIRE_EQ(patches.end_at(at) > at, patched);
    }
  }
}

TEST_CASE("patches that overlap or are not in order are refused") {
  Patches first, second;
  first.write(10, as_bytes("0123456789"));
  second.write(5, as_bytes("0123456789"));
  ByteVector both = first.encode(), later = second.encode();
  both[0] = 2;
  both.insert(both.end(), later.begin() + 4, later.end());
  EXPECT(Patches::decode(both).is(Code::damaged));
  EXPECT(!Patches::decode(as_bytes("nonsense")).ok());
}
