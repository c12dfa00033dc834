#include "dht/groups/leadership_digests.h"

#include <array>
#include <utility>

#include "base/endian.h"
#include "base/hash.h"

namespace vnetfs::dht::groups {

namespace {
// A term has one leader, so it need not be named. A digest is the sum of these hashes.
std::uint64_t hash_of(const Group& group, const raft::Replica& follower) {
  std::array<std::uint8_t, 24> bytes{};
  store_le(bytes.data(), group.id());
  store_le(bytes.data() + 4, group.base().group_epoch);
  store_le(bytes.data() + 8, group.raft().term());
  store_le(bytes.data() + 16, follower.generation);
  return xxh3(bytes);
}
}  // namespace

std::uint64_t LeadershipDigests::digest_for(const NodeId& follower) { return shared_with(follower).led; }

void LeadershipDigests::compare(const NodeId& leader, std::uint64_t digest) {
  if (digest != shared_with(leader).followed) return context_.env.stay_awake();
  if (digest != 0) context_.leaders_confirmed[leader] = context_.env.now();
}

LeadershipDigests::Digests LeadershipDigests::shared_with(const NodeId& node) {
  if (std::exchange(changes_seen_, context_.leadership_changes) != context_.leadership_changes) recompute();
  const auto found = digests_.find(node);
  return found == digests_.end() ? Digests() : found->second;
}

void LeadershipDigests::recompute() {
  digests_.clear();
  for (const auto& [id, group] : replicas_.all()) {
    const raft::Raft& raft = group->raft();
    if (raft.is_leader()) {
      for (const raft::Replica& member : raft.configuration().members())
        digests_[member.node].led += hash_of(*group, member);
    } else if (raft.leader()) {
      digests_[raft.leader()->node].followed += hash_of(*group, group->base().self);
    }
  }
  std::erase_if(context_.leaders_confirmed, [this](const auto& leader) { return !digests_.contains(leader.first); });
}

}  // namespace vnetfs::dht::groups
