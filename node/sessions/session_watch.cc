#include "node/sessions/session_watch.h"

#include <algorithm>

#include "base/log.h"
#include "dht/partition/key_space.h"

namespace vnetfs::node {

namespace {
constexpr Duration kSessionCheckPeriod = milliseconds(500);
constexpr Duration kEndTimeout = seconds(5);
}  // namespace

SessionWatch::SessionWatch(Env& env, const LedRecords& records, std::function<std::uint32_t()> partitions,
                           SessionRegistry& sessions)
    : env_(env), records_(records), partitions_(std::move(partitions)), sessions_(sessions), tasks_(env.loop()) {}

void SessionWatch::check_sessions() {
  const Instant now = env_.now();
  // After this process was suspended, the clients may have been, too, or may not have reached the leader.
  const Duration passed = std::min<Duration>(now - checked_, 2 * kSessionCheckPeriod);
  checked_ = now;
  std::map<Id, Seen> seen;
  const std::uint32_t partitions = partitions_();
  for (std::uint8_t group = 0; group < kSessionGroups && partitions > 0; ++group) {
    dht::Key from;
    from.partition_key = session_partition_key(group);
    const dht::Partition* state = records_.state(dht::partition_of(from.partition_key, partitions));
    if (!state) continue;
    auto take = [&](const dht::PackedRecord& record) {
      if (record.key().partition_key != from.partition_key) return false;
      auto id = session_in(record.key().name);
      if (!id) return true;
      auto before = seen_.find(*id);
      Seen& entry = seen[*id];
      entry.version = record.version();
      if (before != seen_.end() && before->second.version == entry.version)
        entry.unchanged = before->second.unchanged + passed;
      return true;
    };
    state->records().visit(from, take);
  }
  seen_ = std::move(seen);
}

Task<void> SessionWatch::run() {
  Status slept;
  while (slept.ok()) {
    check_sessions();
    std::vector<std::pair<Id, dht::Version>> silent;
    for (const auto& [id, entry] : seen_)
      if (entry.unchanged >= kSessionSilent) silent.emplace_back(id, entry.version);
    for (const auto& [id, version] : silent) {
      // While the partition has no majority, clients cannot renew their sessions: then the time begins again.
      auto there = co_await sessions_.exists(id, kEndTimeout);
      if (there.is(Code::cancelled)) co_return;
      if (!there.ok()) seen_[id].unchanged = Duration(0);
      if (!there.ok() || !*there) continue;
      auto ended = co_await sessions_.end_silent(id, version, kEndTimeout);
      if (ended.is(Code::cancelled)) co_return;
      const bool done = ended.ok() && *ended;
      if (done) env_.log().info("sessions", "ended a client session that was not renewed", Field("session", id));
    }
    slept = co_await sleep_for(env_, kSessionCheckPeriod);
  }
}

}  // namespace vnetfs::node
