#include "chunker/cutter.h"

#include <algorithm>
#include <array>
#include <bit>

#include "base/check.h"
#include "base/endian.h"

namespace vnetfs::chunker {
namespace {

// The numbers that the gear hash adds for each byte value.
using Gear = std::array<std::uint64_t, 256>;

// Number of bytes that the fingerprint depends on: each byte shifts it by one bit.
constexpr std::size_t kWindow = 64;
// Before the relaxation point a boundary is 2^kNormalisation times less likely than 1/average, after it
// 2^kNormalisation times more likely.
constexpr int kNormalisation = 2;
static_assert(kChunkSizeMin >= kWindow);

// 256 numbers that are part of the format: SplitMix64 (Steele, Lea, Flood) with seed 0.
constexpr Gear make_gear() {
  Gear gear{};
  std::uint64_t state = 0;
  for (std::uint64_t& number : gear) {
    std::uint64_t z = (state += 0x9E3779B97F4A7C15);
    z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9;
    z = (z ^ (z >> 27)) * 0x94D049BB133111EB;
    number = z ^ (z >> 31);
  }
  return gear;
}
constexpr Gear kGear = make_gear();
static_assert(kGear[0] == 0xE220A8397B1DCDAF, "the published first output of SplitMix64 with seed 0");

std::uint64_t roll(std::uint64_t fingerprint, std::uint8_t byte) { return (fingerprint << 1) + kGear[byte]; }

// The highest bits depend on the whole window.
constexpr std::uint64_t top_bits(int count) { return ~std::uint64_t(0) << (64 - count); }

}  // namespace

Cutter::Cutter(const CutPolicy& policy) : by_content_(policy.kind == Cutting::content), end_(policy.average) {
  CHECK(validate(policy).ok());
  if (!by_content_) return;
  end_ = policy.maximum;
  test_from_ = policy.minimum;
  hash_from_ = test_from_ - kWindow;
  // Relaxing the condition an eighth early compensates for the minimum, which raises the mean.
  relax_from_ = policy.average - policy.average / 8;
  int bits = std::bit_width(policy.average) - 1;
  strict_mask_ = top_bits(bits + kNormalisation);
  relaxed_mask_ = top_bits(bits - kNormalisation);
}

bool Cutter::advance(ByteView next, std::size_t& used, std::size_t until) {
  if (pending_ >= until) return true;
  std::size_t step = std::min(until - pending_, next.size() - used);
  used += step;
  pending_ += step;
  return pending_ == until;
}

// Returns true if a boundary was found; it lies after the last byte used.
bool Cutter::search(ByteView next, std::size_t& used, std::size_t until, std::uint64_t mask) {
  if (pending_ >= until) return false;
  const std::uint8_t* const begin = next.data() + used;
  const std::uint8_t* const end = begin + std::min(until - pending_, next.size() - used);
  const std::uint8_t* at = begin;
  std::uint64_t fingerprint = fingerprint_;
  bool found = false;
  // Unrolling makes the loop 1.5 times faster, at one byte per cycle.
  constexpr std::ptrdiff_t kUnrolled = 8;
  while (!found && end - at >= kUnrolled) {
#pragma GCC unroll 8
    for (int i = 0; i < kUnrolled; ++i) {
      fingerprint = roll(fingerprint, *at++);
      if (__builtin_expect((fingerprint & mask) == 0, 0)) {
        found = true;
        break;
      }
    }
  }
  while (!found && at < end) {
    fingerprint = roll(fingerprint, *at++);
    found = (fingerprint & mask) == 0;
  }
  fingerprint_ = fingerprint;
  auto count = static_cast<std::size_t>(at - begin);
  used += count;
  pending_ += count;
  return found;
}

std::optional<std::size_t> Cutter::scan(ByteView next) {
  std::size_t used = 0;
  bool cut = false;
  if (by_content_) {
    advance(next, used, hash_from_);
    while (pending_ >= hash_from_ && pending_ < test_from_ && used < next.size()) {
      fingerprint_ = roll(fingerprint_, next[used++]);
      ++pending_;
    }
    if (pending_ >= test_from_)
      cut = search(next, used, relax_from_, strict_mask_) || search(next, used, end_, relaxed_mask_);
  }
  if (!cut && !advance(next, used, end_)) return std::nullopt;
  pending_ = 0;
  fingerprint_ = 0;
  return used;
}

}  // namespace vnetfs::chunker
