#include "node/server/disks/scrub_loop.h"

#include <algorithm>

#include "base/log.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kPositionFileMax = 256;
constexpr std::string_view kPositionContext = "scrub";
constexpr Duration kScrubPeriod = std::chrono::hours(24 * 14), kSavePositionEvery = seconds(60);
// Without clients, a regular pass ends after this time. Then the disk can sleep for the rest of the period.
constexpr Duration kScrubLastsWhenIdle = kScrubPeriod / 7;
// The lowest rate, so that a pass over little data does not take weeks.
constexpr double kScrubRateMin = 256.0 * kKiB;
// The rate of a pass that an administrator has requested.
constexpr double kScrubRateRequested = 64.0 * kMiB;
// Repair counts as ended after a pause. One that never ends must not stop a pass.
constexpr Duration kRepairEndsAfter = seconds(30), kYieldedToRepairMax = kScrubPeriod / 7;

}  // namespace

void ScrubLoop::start(JobScheduler& jobs) {
  job_ = jobs.start({.name = "scrub", .run_once = [this] { return run_once(); }});
  saving_ = jobs.start(
      {.name = "scrub-position", .run_once = [this] { return save_progress(); }, .delay = kSavePositionEvery});
}

void ScrubLoop::ask() {
  if (asked_pass_) return;
  asked_ = true;
  job_.wake();
  changed_.notify_all();
}

Task<wal::values::ScrubPosition> ScrubLoop::load_position() {
  auto bytes = co_await read_file(env_.disk(), file_, kPositionFileMax);
  if (bytes.ok() && cipher_) bytes = cipher_->open(as_bytes(kPositionContext), *bytes);
  if (!bytes.ok()) co_return wal::values::ScrubPosition();
  auto position = decode<wal::values::ScrubPosition>(*bytes);
  // Without a valid position, begin at the start.
  co_return position.ok() ? *position : wal::values::ScrubPosition();
}

void ScrubLoop::note_unsaved() {
  moved_ = true;
  saving_.wake(kSavePositionEvery);
}

Task<Status> ScrubLoop::save_position() {
  moved_ = false;
  ByteVector bytes = encode(position_);
  if (cipher_) bytes = cipher_->seal(as_bytes(kPositionContext), bytes);
  const Status saved = co_await replace_file(env_.disk(), file_, std::move(bytes));
  if (!saved.ok()) note_unsaved();
  co_return saved;
}

Task<JobRun> ScrubLoop::save_progress() {
  if (moved_) CO_RETURN_IF_ERROR(co_await save_position());
  co_return kWhenWoken;
}

Task<Result<std::size_t>> ScrubLoop::check_after_repair(Id value, ValueForm form) {
  while (is_shard(form) && env_.now() < last_repair() + kRepairEndsAfter && yielded_ < kYieldedToRepairMax) {
    const Duration pause = last_repair() + kRepairEndsAfter - env_.now();
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, pause));
    yielded_ += pause;
    job_.note_progress();
  }
  co_return co_await check_stripe(value, form);
}

Task<Status> ScrubLoop::pass(wal::values::ScrubPosition from, bool asked) {
  wal::values::ScrubOptions options;
  options.from = from;
  double live = static_cast<double>(store_.stats().stored_bytes);
  options.bytes_per_second = std::max(kScrubRateMin, live / to_seconds(kScrubPeriod));
  if (asked) options.bytes_per_second = kScrubRateRequested;
  options.speedup_when_idle = std::max(1.0, live / to_seconds(kScrubLastsWhenIdle) / options.bytes_per_second);
  options.on_position = [this](wal::values::ScrubPosition position) {
    job_.note_progress();
    env_.stay_awake();
    position_ = position;
    note_unsaved();
  };
  options.matches_id = is_chunk;
  options.cross_check = check_stripe;
  if (check_stripe && !asked) options.cross_check = std::bind_front(&ScrubLoop::check_after_repair, this);
  yielded_ = Duration(0);
  state_.active = true;
  auto report = co_await store_.scrub(std::move(options));
  state_.active = false;
  if (!report.ok() && !report.is(Code::cancelled))
    env_.log().warn("scrub", "some chunks could not be verified", Field("error", report.error()));
  if (!report.ok()) co_return report.error();
  if (report->failed_cross_checks > 0)
    env_.log().warn("scrub", "some shards could not be compared with their stripes; that is tried again",
                    Field("shards", report->failed_cross_checks));
  state_.bytes = report->bytes;
  state_.values = report->values;
  state_.damaged = report->damaged;
  ++state_.passes;
  state_.finished_ns = env_.clock().wall_now().time_since_epoch().count();
  position_ = wal::values::ScrubPosition();
  if (on_pass) on_pass(state_);
  co_return co_await save_position();
}

Task<JobRun> ScrubLoop::run_once() {
  if (!asked_ && next_pass_ && env_.now() < *next_pass_) co_return JobRun::skipped(*next_pass_);
  wal::values::ScrubPosition from;
  if (!next_pass_) from = co_await load_position();
  asked_pass_ = std::exchange(asked_, false);
  if (asked_pass_) from = wal::values::ScrubPosition();
  next_pass_ = env_.now() + kScrubPeriod;
  std::optional<Status> done;
  auto one = [](ScrubLoop* self, wal::values::ScrubPosition at, std::optional<Status>* result) -> Task<void> {
    *result = co_await self->pass(at, self->asked_pass_);
    self->changed_.notify_all();
  };
  TaskGroup passing(env_.loop());
  passing.spawn(one(this, from, &done));
  // A requested pass replaces the slow pass in progress.
  for (bool going = true; going && !done && !asked_;) going = co_await changed_.wait();
  co_await passing.stop();
  asked_pass_ = false;
  CHECK(done.has_value());
  if (done->is(Code::cancelled)) co_return JobRun::skipped(*next_pass_);
  co_return JobRun(*next_pass_, *done);
}

}  // namespace vnetfs::node
