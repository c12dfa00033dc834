// Lists the clients that have a session in the cluster, such as mounts.
#include <nlohmann/json.hpp>

#include "node/model/protocol/session_messages.h"
#include "node/model/schema/file_description.h"
#include "tools/cli/output.h"
#include "tools/cli/text_table.h"
#include "tools/remote/file_text.h"
#include "tools/remote/remote.h"
#include "tools/vortex/commands.h"
#include "tools/vortex/mount_activity.h"

namespace vnetfs {

namespace {

using remote::Remote;

std::string or_dash(const std::string& text) { return text.empty() ? "-" : remote::printable(text); }

Task<Status> mounts(Remote& at, const cli::Invocation&, cli::Output& out) {
  nlohmann::json all = nlohmann::json::array();
  TextTable table{"CLIENT", "MOUNT POINT", "PROGRAM",  "PROCESS",   "KEY",
                  "SINCE",  ">READ",       ">WRITTEN", ">BUFFERED", ">ERRORS"};
  TextTable caches{"CLIENT", "MOUNT POINT", ">DISK CACHE", ">HITS", ">MISSES", ">FAILURES"};
  bool has_caches = false;
  const MountActivities activities = co_await read_mount_activities(at);
  net::ListSessionsRequest request;
  do {
    CO_ASSIGN_OR_RETURN(net::ListSessionsResponse page,
                        co_await at.session.ask<net::ListSessions>(request, at.timeout));
    for (const net::ListedSession& session : page.sessions) {
      const std::string since = node::time_text(session.opened_ns);
      all.push_back({{"id", session.id.hex()},
                     {"host", session.host},
                     {"mount_point", session.mount_point},
                     {"program", session.program},
                     {"process", session.process},
                     {"key", session.key},
                     {"since", since}});
      std::vector<std::string> row = {or_dash(session.host),    or_dash(session.mount_point),
                                      or_dash(session.program), std::to_string(session.process),
                                      or_dash(session.key),     since};
      if (auto report = activities.find(session.id); report != activities.end()) {
        const net::MountActivity& activity = report->second.activity;
        put_activity(all.back(), activity);
        for (std::uint64_t bytes : {activity.total.bytes_read, activity.total.bytes_written, activity.buffered})
          row.push_back(human_size(bytes));
        row.push_back(std::to_string(activity.total.errors));
        if (activity.cache_bytes) {
          has_caches = true;
          caches.row({row[0], row[1], human_size(*activity.cache_bytes), std::to_string(activity.total.cache_hits),
                      std::to_string(activity.total.cache_misses), std::to_string(activity.total.cache_failures)});
        }
      } else {
        row.insert(row.end(), 4, "-");
      }
      table.row(std::move(row));
    }
    request.after = page.next;
  } while (request.after);
  out.text(table.to_text() + (has_caches ? "\n" + caches.to_text() : ""));
  out.put("mounts", all);
  co_return Status();
}

}  // namespace

cli::Command mounts_command() {
  return cli::declare(
      "Monitoring", "mounts", "", "list the mounts of the cluster", remote::with_cluster(mounts), {},
      "An administration key shows the mounts of all access keys, any other key its own. A mount that does not\n"
      "respond any more disappears after 15 seconds, and its locks are released. Times are in UTC.\n"
      "BUFFERED is written and not stored yet. ERRORS counts calls that failed with EIO, ETIMEDOUT, ENOSPC or EDQUOT.\n"
      "A second table shows the disk caches of mounts with --cache-dir. Their FAILURES do not affect programs.");
}

}  // namespace vnetfs
