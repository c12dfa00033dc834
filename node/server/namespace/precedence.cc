#include "node/server/namespace/precedence.h"

#include <algorithm>
#include <ranges>
#include <utility>

namespace vnetfs::node {

namespace {

// Changes of the same speed seldom lose so often against each other.
constexpr unsigned kChangesTolerated = 4;
// A request that fails only prolongs the wait of one side.
constexpr Duration kReserveTimeout = milliseconds(500);

}  // namespace

// If the inode changes in spite of a reservation, that may have been refused, or lost with its leader.
Task<void> Precedence::note_read(dht::Key inode, dht::Version version, Duration timeout) {
  Seen& seen = inodes_.try_emplace(inode, Seen{version}).first->second;
  const bool due = std::exchange(seen.version, version) != version && ++seen.changes > kChangesTolerated;
  if (!due && !claims_at_once_ && !env_.buggify("change: claim precedence early")) co_return;
  seen.reserved = true;
  co_await records_.reserve(std::move(inode), dht::Reserve::begin, std::min(timeout, kReserveTimeout));
}

void Precedence::note_gave_way() {
  gave_way_ = true;
  for (Seen& seen : std::views::values(inodes_)) seen.changes = 0;
}

bool Precedence::is_claimed() const { return std::ranges::any_of(std::views::values(inodes_), &Seen::reserved); }

Task<void> Precedence::release() {
  const Instant deadline = env_.now() + kReserveTimeout;
  for (auto& [inode, seen] : inodes_)
    if (std::exchange(seen.reserved, false) && env_.now() < deadline)
      co_await records_.reserve(inode, dht::Reserve::end, deadline - env_.now());
}

}  // namespace vnetfs::node
