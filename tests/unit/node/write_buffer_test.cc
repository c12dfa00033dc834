#include "node/client/mount/write_buffer.h"

#include "base/limits.h"
#include "tests/sim/dice.h"
#include "tests/unit/test.h"

namespace vnetfs::node {

namespace {

constexpr std::uint64_t kSizeMax = 5000;

// A file of which some changes are stored and others are in two buffers, compared with the expected content.
struct Model {
  ByteVector expected, stored;
  WriteBuffer older, newer;

  std::uint64_t size() const { return newer.size_after(older.size_after(stored.size())); }
  ByteVector read(std::uint64_t offset, std::uint64_t length) const {
    ByteVector out(length);
    for (std::uint64_t at = offset; at < std::min<std::uint64_t>(offset + length, stored.size()); ++at)
      out[at - offset] = stored[at];
    older.apply(offset, out);
    newer.apply(offset, out);
    return out;
  }
};

void change(sim::Dice& dice, Model& model) {
  const std::uint64_t offset = dice.below(kSizeMax), length = 1 + dice.below(600);
  if (dice.one_in(6)) {
    model.expected.resize(offset);
    model.newer.resize(offset);
  } else if (dice.one_in(6)) {
    const std::uint64_t end = std::min<std::uint64_t>(offset + length, model.expected.size());
    for (std::uint64_t at = offset; at < end; ++at) model.expected[at] = 0;
    if (offset < end) model.newer.punch(offset, end - offset);
  } else {
    const ByteVector bytes(length, static_cast<std::uint8_t>(1 + dice.below(255)));
    if (model.expected.size() < offset + length) model.expected.resize(offset + length);
    std::copy(bytes.begin(), bytes.end(), model.expected.begin() + static_cast<std::ptrdiff_t>(offset));
    model.newer.write(offset, bytes);
  }
}

}  // namespace

TEST_CASE("buffered changes give the same content as direct ones") {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    sim::Dice dice(seed, "write buffer");
    Model model;
    for (int step = 0; step < 200; ++step) {
      change(dice, model);
      if (dice.one_in(20)) {
        // What was being stored is stored now.
        ByteVector fresh = model.stored;
        fresh.resize(model.older.size_after(fresh.size()));
        model.older.apply(0, fresh);
        model.stored = std::move(fresh);
        model.older = std::exchange(model.newer, WriteBuffer());
      }
      REQUIRE_EQ(model.size(), model.expected.size());
      const std::uint64_t offset = dice.below(model.size() + 1), length = dice.below(model.size() - offset + 1);
      auto begin = model.expected.begin() + static_cast<std::ptrdiff_t>(offset);
      REQUIRE(model.read(offset, length) == ByteVector(begin, begin + static_cast<std::ptrdiff_t>(length)));
    }
  }
}

TEST_CASE("consecutive small writes become one piece") {
  WriteBuffer buffer;
  const ByteVector bytes(100, 7);
  for (std::uint64_t i = 0; i < 1000; ++i) buffer.write(i * bytes.size(), bytes);
  EXPECT_EQ(buffer.pieces().size(), 1);
  EXPECT_EQ(buffer.bytes(), 100'000);
  EXPECT(!buffer.touches(100'000, 50));
}

}  // namespace vnetfs::node
