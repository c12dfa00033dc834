#include "node/server/checks/verdicts.h"

#include <algorithm>

#include "base/log.h"

namespace vnetfs::node {

namespace {
constexpr Duration kVerdictValid = seconds(10), kVerdictAfterReturn = seconds(3);
constexpr int kVerdictDoublingsMax = 4;
constexpr Duration kVerdictRemembered = std::chrono::minutes(2);
}  // namespace

net::ImpairmentVerdict Verdicts::make(const net::ImpairedMember& member) const {
  const auto known = entries_.find(member.id);
  const int doublings = known == entries_.end() ? 0 : std::min(known->second.returns, kVerdictDoublingsMax);
  return {member, directory_.health_version(member.id).boot_epoch,
          static_cast<std::uint32_t>(to_ms(kVerdictValid) << doublings)};
}

void Verdicts::accept(const net::ImpairmentVerdict& verdict) {
  const auto& [id, cause] = verdict.member;
  if (!directory_.knows(id) || verdict.boot_epoch != directory_.health_version(id).boot_epoch) return;
  Entry& entry = entries_[id];
  entry.boot_epoch = verdict.boot_epoch;
  entry.until = std::max(entry.until, env_.now() + milliseconds(verdict.valid_ms));
  const auto before = directory_.impairment(id);
  if (!before)
    env_.log().warn("members", "a member is impaired and will be avoided", Field("member", directory_.name(id)),
                    Field("why", describe(cause).cause));
  // A member without descriptors soon loses its connections, too.
  if (before != net::Impairment::descriptors) directory_.set_impairment(id, cause);
}

std::optional<net::ImpairmentVerdict> Verdicts::find(const NodeId& id) const {
  const auto cause = directory_.impairment(id);
  if (!cause || entries_.at(id).until <= env_.now()) return std::nullopt;
  const Entry& entry = entries_.at(id);
  const auto left = static_cast<std::uint32_t>(to_ms(entry.until - env_.now()));
  return net::ImpairmentVerdict{{id, *cause}, entry.boot_epoch, left};
}

void Verdicts::expire() {
  std::size_t count = 0;
  for (auto at = entries_.begin(); at != entries_.end();) {
    auto& [id, entry] = *at;
    const bool restarted = directory_.health_version(id).boot_epoch != entry.boot_epoch;
    // A member that has died of its fault cannot be checked, but the cause is still of interest.
    const bool dead = directory_.health(id) == dht::Health::dead && dht::is_member(directory_.membership_state(id));
    if (dead && directory_.impairment(id)) entry.until = std::max(entry.until, env_.now() + kVerdictAfterReturn);
    if (directory_.impairment(id) && (restarted || env_.now() >= entry.until)) {
      env_.log().info("members", "a member no longer counts as impaired", Field("member", directory_.name(id)));
      directory_.set_impairment(id, std::nullopt);
      ++entry.returns;
    }
    count += directory_.impairment(id).has_value();
    at = restarted || env_.now() >= entry.until + kVerdictRemembered ? entries_.erase(at) : std::next(at);
  }
  impaired_.set(count);
  if (count > 0) env_.stay_awake();
}

}  // namespace vnetfs::node
