#include "base/real/os_random.h"

#include <sys/random.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstring>

#include "base/check.h"

namespace vnetfs {

namespace {

constexpr std::size_t kSmall = 64;

void draw(MutableBytes out) {
  while (!out.empty()) {
    ssize_t got = ::getrandom(out.data(), out.size(), 0);
    if (got < 0 && errno == EINTR) continue;
    CHECK(got > 0);
    out = out.subspan(static_cast<std::size_t>(got));
  }
}

}  // namespace

OsRandom::OsRandom() {
  fill(MutableBytes(reinterpret_cast<std::uint8_t*>(state_.data()), sizeof(state_)));
  state_[0] |= 1;  // all zeros would stay zeros
}

void OsRandom::fill(MutableBytes out) {
  if (out.size() > kSmall) return draw(out);
  if (out.size() > left_) {
    draw(drawn_);
    left_ = drawn_.size();
  }
  std::uint8_t* from = drawn_.data() + drawn_.size() - left_;
  std::copy_n(from, out.size(), out.data());
  std::memset(from, 0, out.size());
  left_ -= out.size();
}

std::uint64_t OsRandom::next() {
  std::uint64_t result = std::rotl(state_[0] + state_[3], 23) + state_[0];
  std::uint64_t shifted = state_[1] << 17;
  state_[2] ^= state_[0];
  state_[3] ^= state_[1];
  state_[1] ^= state_[2];
  state_[0] ^= state_[3];
  state_[2] ^= shifted;
  state_[3] = std::rotl(state_[3], 45);
  return result;
}

}  // namespace vnetfs
