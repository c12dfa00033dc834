#include "dht/cluster/absences.h"

#include <algorithm>

namespace vnetfs::dht {
namespace {

// Longer absences are treated as if they had lasted this long.
constexpr Duration kAbsentMax = std::chrono::hours(24 * 365);
// Dead members in one response.
constexpr std::size_t kAbsentPerResponse = 1024;
// A member's absence ends when it has been back for this fraction of the time after which it is lost.
constexpr int kStableReturnShare = 4;

}  // namespace

void Absences::note(const Member& member) {
  if (!is_member(member.state) || (member.maintenance && member.health != Health::dead)) {
    absent_.erase(member.id);
  } else if (member.health == Health::dead) {
    auto [known, fresh] = absent_.try_emplace(member.id, Absence{clock_.now(), clock_.now(), std::nullopt});
    if (!fresh && known->second.back_since) known->second.dead_since = clock_.now();
    known->second.back_since.reset();
  } else if (auto known = absent_.find(member.id); known != absent_.end() && !known->second.back_since) {
    known->second.back_since = clock_.now();
  }
}

void Absences::mark_lost(MemberDirectory& directory) {
  const Instant now = clock_.now();
  std::erase_if(absent_, [&](const auto& it) {
    return it.second.back_since && now - *it.second.back_since >= lost_after_ / kStableReturnShare;
  });
  for (const auto& [member, absence] : absent_)
    if (!absence.back_since && now - absence.since >= lost_after_ && !directory.in_maintenance(member))
      directory.set_lost(member, true);
}

std::optional<Instant> Absences::dead_since(const NodeId& member) const {
  auto known = absent_.find(member);
  if (known == absent_.end()) return std::nullopt;
  return known->second.dead_since;
}

net::ListAbsentMembersResponse Absences::list() const {
  auto ms_since = [this](Instant time) { return static_cast<std::uint64_t>((clock_.now() - time) / milliseconds(1)); };
  net::ListAbsentMembersResponse response;
  for (const auto& [id, absence] : absent_)
    if (!absence.back_since && response.members.size() < kAbsentPerResponse)
      response.members.push_back({id, ms_since(absence.since), ms_since(absence.dead_since)});
  return response;
}

void Absences::merge(const net::ListAbsentMembersResponse& reported) {
  auto ago = [now = clock_.now()](std::uint64_t ms) {
    return now - milliseconds(std::min<std::uint64_t>(ms, kAbsentMax / milliseconds(1)));
  };
  for (const net::AbsentMember& member : reported.members) {
    auto known = absent_.find(member.id);
    if (known == absent_.end() || known->second.back_since) continue;
    known->second.since = std::min(known->second.since, ago(member.for_ms));
    known->second.dead_since = std::min(known->second.dead_since, ago(member.dead_for_ms));
  }
}

}  // namespace vnetfs::dht
