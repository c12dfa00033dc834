#include "node/server/sessions/session_watch.h"

#include <algorithm>
#include <array>

#include "base/log.h"
#include "dht/partition/key_space.h"

namespace vnetfs::node {

namespace {
constexpr Duration kSessionCheckPeriod = milliseconds(500);
constexpr Duration kEndTimeout = seconds(5), kProbeTimeout = seconds(2);
// Followers count, too, so that the time does not begin again with a new leader. But clients may not have reached the
// old one, and get some time to renew their sessions.
constexpr Duration kFollowerSilentMax = kSessionSilent - kSessionRenewed;
}  // namespace

SessionWatch::SessionWatch(Env& env, const LedRecords& records, std::function<std::uint32_t()> partitions,
                           SessionRegistry& sessions)
    : env_(env), records_(records), partitions_(std::move(partitions)), sessions_(sessions), tasks_(env.loop()) {}

Task<void> SessionWatch::check_sessions() {
  const Instant now = env_.now();
  // After this process was suspended, the clients may have been, too, or may not have reached the leader.
  const Duration passed = std::min<Duration>(now - checked_, 2 * kSessionCheckPeriod);
  checked_ = now;
  std::map<Id, Seen> seen;
  std::array<bool, kSessionGroups> leads{}, visited{};
  const std::uint32_t partitions = partitions_();
  for (std::uint8_t group = 0; group < kSessionGroups && partitions > 0; ++group) {
    const Id partition_key = session_partition_key(group);
    const dht::PartitionNumber partition = dht::partition_of(partition_key, partitions);
    const dht::Partition* led = records_.state(partition);
    const dht::Partition* state = led ? led : records_.followed(partition);
    leads[group] = led != nullptr;
    if (!state) continue;
    auto take = [&](const dht::PackedRecord& record) {
      auto id = session_in(record.key().name);
      if (!id) return true;
      auto before = seen_.find(*id);
      Seen& entry = seen[*id];
      entry.version = record.version();
      if (before != seen_.end() && before->second.version == entry.version)
        entry.unchanged = before->second.unchanged + passed;
      return true;
    };
    const Status walked = co_await walk_records(env_, *state, all_of_kind(partition_key, RecordKind::session), take);
    visited[group] = walked.ok();
  }
  // Time without a leader does not count.
  for (const auto& [id, entry] : seen_)
    if (!visited[group_of(id)]) seen.emplace(id, entry);
  for (auto& [id, entry] : seen)
    if (!leads[group_of(id)]) entry.unchanged = std::min(entry.unchanged, kFollowerSilentMax);
  seen_ = std::move(seen);
}

Task<void> SessionWatch::run() {
  Status slept;
  while (slept.ok()) {
    co_await check_sessions();
    // The last seconds of a session count only while it could be renewed.
    std::map<std::uint8_t, Status> probed;
    for (auto& [id, entry] : seen_) {
      if (entry.unchanged <= kFollowerSilentMax) continue;
      const auto [probe, is_new] = probed.try_emplace(group_of(id));
      if (is_new) probe->second = co_await sessions_.probe(probe->first, kProbeTimeout);
      if (!probe->second.ok()) entry.unchanged = kFollowerSilentMax - kSessionRenewed;
      if (entry.unchanged < kSessionSilent) continue;
      auto ended = co_await sessions_.end_silent(id, entry.version, kEndTimeout);
      if (ended.is(Code::cancelled)) co_return;
      const bool done = ended.ok() && *ended;
      if (done) env_.log().info("sessions", "ended a client session that was not renewed", Field("session", id));
    }
    if (!seen_.empty()) env_.stay_awake();
    slept = co_await routine_pause(env_, kSessionCheckPeriod);
  }
}

}  // namespace vnetfs::node
