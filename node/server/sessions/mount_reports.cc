#include "node/server/sessions/mount_reports.h"

#include <algorithm>

#include "net/channel.h"
#include "node/model/schema/session.h"
#include "node/server/service/file_service.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kReportsListedMax = 200;
static_assert(kReportsListedMax * (2 * SessionRecord::kTextMax + 256) < kFrameBodyMax);
constexpr Duration kExpiryPeriod = seconds(1);

Task<Status> take_report(MountReports& reports, FileService& files, net::RequestContext context,
                         net::ReportMountRequest request) {
  const Caller caller = files.caller_of(context);
  co_return reports.add(caller.key, session_id(caller.key, request.session), std::move(request.activity));
}

Task<Result<net::ListMountReportsResponse>> list_reports(MountReports& reports, FileService& files,
                                                         net::RequestContext context,
                                                         net::ListMountReportsRequest request) {
  const Caller caller = files.caller_of(context);
  std::optional<std::string> only;
  if (!caller.rights->administer()) only = caller.key;
  co_return reports.list(only, request.after);
}

}  // namespace

MountReports::MountReports(Env& env, std::size_t limit_scale)
    : env_(env),
      mounts_max_(limit_scale * kMountsMax),
      operations_(env.metrics().counter("vortex_mount_operations_total", "Requests of kernels to mounts")),
      bytes_read_(env.metrics().counter("vortex_mount_read_bytes_total", "Bytes that kernels have read from mounts")),
      bytes_written_(env.metrics().counter("vortex_mount_written_bytes_total", "Bytes written to mounts")),
      errors_(env.metrics().counter("vortex_mount_errors_total",
                                    "Requests to mounts that failed with EIO, ETIMEDOUT, ENOSPC or EDQUOT")),
      losses_(env.metrics().counter("vortex_mount_losses_total", "Times that mounts dropped the changes of a file")),
      cache_hits_(env.metrics().counter("vortex_mount_cache_hits_total", "Ranges that mounts read from disk caches")),
      cache_misses_(env.metrics().counter("vortex_mount_cache_misses_total",
                                          "Ranges that mounts with a disk cache fetched from the cluster")),
      cache_failures_(env.metrics().counter("vortex_mount_cache_failures_total",
                                            "Damaged ranges, errors and timeouts in the disk caches of mounts")),
      mounts_(env.metrics().gauge("vortex_mounts_reporting", "Mounts that report to this node")),
      buffered_(env.metrics().gauge("vortex_mount_buffered_bytes", "Bytes written to mounts and not stored yet")),
      cache_bytes_(env.metrics().gauge("vortex_mount_cache_bytes", "Bytes in the disk caches of mounts")),
      tasks_(env.loop()) {}

void MountReports::serve(net::Dispatcher& dispatcher, FileService& files) {
  dispatcher.on<net::ReportMount>(take_report, std::ref(*this), std::ref(files));
  dispatcher.on<net::ListMountReports>(list_reports, std::ref(*this), std::ref(files));
}

Status MountReports::add(const std::string& access_key, const Id& session, net::MountActivity activity) {
  if (std::max(activity.host.size(), activity.mount_point.size()) > SessionRecord::kTextMax) return Code::too_large;
  if (reports_.size() >= mounts_max_ / 2 && !reports_.contains(session)) {
    auto same_key = [&access_key](const auto& report) { return report.second.access_key == access_key; };
    const auto own = static_cast<std::size_t>(std::ranges::count_if(reports_, same_key));
    if (reports_.size() + own >= mounts_max_) return Error(Code::busy, "too many mounts report to this node");
  }
  operations_.add(activity.recent.operations);
  bytes_read_.add(activity.recent.bytes_read);
  bytes_written_.add(activity.recent.bytes_written);
  errors_.add(activity.recent.errors);
  losses_.add(activity.recent.losses);
  cache_hits_.add(activity.recent.cache_hits);
  cache_misses_.add(activity.recent.cache_misses);
  cache_failures_.add(activity.recent.cache_failures);
  reports_[session] = {access_key, std::move(activity), env_.now()};
  if (!tasks_.cancelled() && !std::exchange(expiring_, true)) tasks_.spawn(expire());
  return Status();
}

net::ListMountReportsResponse MountReports::list(const std::optional<std::string>& access_key,
                                                 std::optional<Id> after) const {
  net::ListMountReportsResponse response;
  for (auto at = after ? reports_.upper_bound(*after) : reports_.begin(); at != reports_.end(); ++at) {
    if (access_key && at->second.access_key != *access_key) continue;
    response.more = response.reports.size() == kReportsListedMax;
    if (response.more) break;
    response.reports.push_back({.session = at->first,
                                .age_ms = static_cast<std::uint64_t>(to_ms(env_.now() - at->second.at)),
                                .activity = at->second.activity});
  }
  return response;
}

Task<void> MountReports::expire() {
  while (!reports_.empty()) {
    const Status slept = co_await sleep_for(env_, kExpiryPeriod);
    if (!slept.ok()) break;
    const Instant now = env_.now();
    std::erase_if(reports_, [now](const auto& report) { return now - report.second.at >= kKeptFor; });
    std::uint64_t buffered = 0, cached = 0;
    for (const auto& [session, report] : reports_) {
      buffered += report.activity.buffered;
      cached += report.activity.cache_bytes.value_or(0);
    }
    mounts_.set(reports_.size());
    buffered_.set(buffered);
    cache_bytes_.set(cached);
  }
  expiring_ = false;
}

}  // namespace vnetfs::node
