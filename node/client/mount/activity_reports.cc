#include "node/client/mount/activity_reports.h"

namespace vnetfs::node {

namespace {

constexpr Duration kActivityPeriod = seconds(1), kIdleReportPeriod = seconds(5);
constexpr Duration kActivityTimeout = seconds(5);

net::MountCounts increase(net::MountCounts now, const net::MountCounts& before) {
  now.operations -= before.operations;
  now.bytes_read -= before.bytes_read;
  now.bytes_written -= before.bytes_written;
  now.errors -= before.errors;
  now.losses -= before.losses;
  now.cache_hits -= before.cache_hits;
  now.cache_misses -= before.cache_misses;
  now.cache_failures -= before.cache_failures;
  return now;
}

}  // namespace

Task<void> report_activity(Env& env, ClientSession& session, ClientDescription client,
                           std::function<net::MountActivity()> read) {
  net::MountActivity last;
  Instant reported = env.now();
  Status alive;
  for (bool first = true; alive.ok(); first = false) {
    auto secret = co_await session.session(kActivityTimeout);
    net::MountActivity now = read();
    const Duration passed = env.now() - reported;
    const bool same = now.total == last.total && now.buffered == last.buffered && now.waiting == last.waiting;
    const bool idle = !first && same && last.recent == net::MountCounts();
    if (secret.ok() && (!idle || passed >= kIdleReportPeriod)) {
      now.host = client.host;
      now.mount_point = client.mount_point;
      now.recent = increase(now.total, last.total);
      now.recent_ms = static_cast<std::uint64_t>(to_ms(passed));
      // Nothing is reported twice, also if the response is lost.
      last = now;
      reported = env.now();
      net::ReportMountRequest request{.session = *secret, .activity = std::move(now)};
      (void)(co_await session.members().ask<net::ReportMount>(std::move(request), kActivityTimeout)).ok();
    }
    alive = co_await sleep_for(env, kActivityPeriod);
  }
}

}  // namespace vnetfs::node
