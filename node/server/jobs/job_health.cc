#include "node/server/jobs/job_health.h"

#include "base/log.h"

namespace vnetfs::node {

namespace {

Labels job_labels(const std::string& name) { return {{"background_job", name}}; }

bool is_transient_job_error(const Error& error) {
  return code_info(error.code()).retry_may_help || error.is(Code::outcome_unknown) || error.is(Code::cancelled);
}

}  // namespace

JobHealth::JobHealth(Env& env, Metrics& metrics, const std::string& name)
    : env_(env),
      report_{.name = name},
      last_success_(metrics.gauge("vortex_job_last_success_timestamp_seconds",
                                  "When a background job last succeeded on this node; 0: never", job_labels(name))),
      last_error_(metrics.gauge("vortex_job_last_error_timestamp_seconds",
                                "When a background job last failed on this node; 0: never", job_labels(name))),
      failing_(metrics.gauge("vortex_job_failing", "1 if a background job keeps failing", job_labels(name))),
      stalled_(metrics.gauge("vortex_job_stalled", "1 if a background job makes no progress", job_labels(name))) {}

void JobHealth::record(const Status& status) {
  const Duration wall = env_.clock().wall_now().time_since_epoch();
  if (status.ok()) {
    report_.success_ns = wall.count();
    last_success_.set(wall / seconds(1));
    if (report_.failing) env_.log().info("jobs", "a background job works again", Field("job", report_.name));
    return forget_failures();
  }
  report_.error_ns = wall.count();
  report_.error = status.error().message().substr(0, net::kJobErrorMax);
  last_error_.set(wall / seconds(1));
  if (++report_.failures == 1) {
    first_error_ = env_.now();
    env_.log().debug("jobs", "a background job has failed", Field("job", report_.name), Field("why", status.error()));
  }
  const bool lasting = !is_transient_job_error(status.error());
  if (lasting && !first_lasting_error_) first_lasting_error_ = env_.now();
  const bool too_long =
      failed_for() >= kTransientFailingAfter || (lasting && env_.now() - *first_lasting_error_ >= kFailingAfter);
  if (report_.failing || report_.failures < kFailuresMin || !too_long) return;
  report_.failing = true;
  failing_.set(1);
  env_.log().warn("jobs", "a background job keeps failing", Field("job", report_.name), Field("why", status.error()));
}

void JobHealth::set_stalled(bool stalled) {
  report_.stalled = stalled;
  stalled_.set(stalled);
  if (stalled) env_.log().warn("jobs", "a background job makes no progress", Field("job", report_.name));
}

void JobHealth::forget_failures() {
  report_.failures = 0;
  report_.failing = false;
  first_error_ = first_lasting_error_ = std::nullopt;
  failing_.set(0);
}

Duration JobHealth::failed_for() const {
  CHECK(first_error_.has_value());
  return env_.now() - *first_error_;
}

}  // namespace vnetfs::node
