#include "tools/vortex/mount_activity.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <tuple>

#include "base/bounded_tasks.h"
#include "tools/cli/text_table.h"
#include "tools/remote/file_text.h"

namespace vnetfs {

namespace {

constexpr std::size_t kNodesAskedAtOnce = 16, kBusiestShown = 10;
constexpr Duration kMountReportsTimeout = seconds(1);

Task<Status> ask_for_reports(remote::Remote& from, net::Target node, MountActivities& all) {
  net::ListMountReportsRequest request;
  const net::CallOptions options(kMountReportsTimeout);
  for (bool more = true; more;) {
    auto reply = co_await from.session.peers().call<net::ListMountReports>(node, request, options);
    if (!reply.ok()) break;
    more = reply->response.more && !reply->response.reports.empty();
    for (const net::MountReport& report : reply->response.reports) {
      request.after = report.session;
      // The mount may have reported to another node before.
      net::MountReport& known = all.try_emplace(report.session, report).first->second;
      if (report.age_ms < known.age_ms) known = report;
    }
  }
  co_return Status();
}

std::uint64_t per_second(const net::MountActivity& activity, std::uint64_t count) {
  return activity.recent_ms > 0 ? (count * 1000 + activity.recent_ms / 2) / activity.recent_ms : 0;
}

}  // namespace

Task<MountActivities> read_mount_activities(remote::Remote& from) {
  std::vector<net::Target> nodes;
  for (const net::Member& member : from.session.members().members)
    if (member.health == net::Health::alive) nodes.emplace_back(member.id, member.address);
  MountActivities all;
  BoundedTasks requests(from.env.loop(), kNodesAskedAtOnce);
  for (const net::Target& node : nodes) co_await requests.start(ask_for_reports(from, node, all));
  (void)(co_await requests.join()).ok();
  co_return all;
}

void put_activity(nlohmann::json& mount, const net::MountActivity& activity) {
  mount["operations"] = activity.total.operations;
  mount["bytes_read"] = activity.total.bytes_read;
  mount["bytes_written"] = activity.total.bytes_written;
  mount["errors"] = activity.total.errors;
  mount["losses"] = activity.total.losses;
  mount["bytes_buffered"] = activity.buffered;
  mount["waiting"] = activity.waiting;
  mount["operations_s"] = per_second(activity, activity.recent.operations);
  mount["read_bytes_s"] = per_second(activity, activity.recent.bytes_read);
  mount["written_bytes_s"] = per_second(activity, activity.recent.bytes_written);
  if (!activity.cache_bytes) return;
  mount["cache_bytes"] = *activity.cache_bytes;
  mount["cache_hits"] = activity.total.cache_hits;
  mount["cache_misses"] = activity.total.cache_misses;
  mount["cache_failures"] = activity.total.cache_failures;
}

std::string busiest_mounts(const MountActivities& all) {
  std::vector<const net::MountActivity*> mounts;
  for (const auto& [session, report] : all) mounts.push_back(&report.activity);
  std::ranges::stable_sort(mounts, std::greater(), [](const net::MountActivity* mount) {
    return std::make_tuple(per_second(*mount, mount->recent.operations), mount->buffered);
  });
  mounts.resize(std::min(mounts.size(), kBusiestShown));
  TextTable table{"CLIENT",    "MOUNT POINT", ">OPERATIONS/s", ">READ/s", ">WRITTEN/s",
                  ">BUFFERED", ">WAITING",    ">ERRORS",       ">LOSSES"};
  auto count = [](std::uint64_t value) { return value > 0 ? std::to_string(value) : "-"; };
  auto size = [](std::uint64_t value) { return value > 0 ? human_size(value) : "-"; };
  for (const net::MountActivity* mount : mounts) {
    const net::MountCounts& recent = mount->recent;
    table.row({remote::printable(mount->host), remote::printable(mount->mount_point),
               count(per_second(*mount, recent.operations)), size(per_second(*mount, recent.bytes_read)),
               size(per_second(*mount, recent.bytes_written)), size(mount->buffered), count(mount->waiting),
               count(mount->total.errors), count(mount->total.losses)});
  }
  std::string text = table.to_text();
  if (all.size() > mounts.size()) text += "and " + std::to_string(all.size() - mounts.size()) + " more mounts\n";
  return text;
}

}  // namespace vnetfs
