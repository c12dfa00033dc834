#include "node/server/disks/disk_probe.h"

#include <algorithm>

namespace vnetfs::node {

namespace {
constexpr Duration kDiskProbePeriod = seconds(1), kDiskProbePeriodInStream = seconds(10);
// After an error or a sudden change, so that it is soon known whether that lasts.
constexpr Duration kDiskProbeAgain = milliseconds(200);
}  // namespace

Task<void> DiskProbe::run() {
  while (true) {
    slowest_call_ = Duration(0);
    call_begun_ = env_.now();
    status_ = co_await probe();
    call_ended();
    call_begun_.reset();
    if (status_.is(Code::no_space) || status_.is(Code::cancelled)) status_ = Status();
    latest_ = {slowest_call_, latest_[0]};
    const bool again = !status_.ok() || latest_[0] > std::max(kSlowDiskMin, 2 * latest_[1]);
    const Duration pause = again ? kDiskProbeAgain : kDiskProbePeriod;
    if (!status_.ok()) env_.stay_awake();
    const Instant probed = env_.now();
    do {
      const Status slept = co_await routine_pause(env_, pause);
      if (!slept.ok()) co_return;
    } while (env_.resting() || stream_replaces_probe(probed));
  }
}

bool DiskProbe::stream_replaces_probe(Instant probed) {
  if (!hard_disk_ || !status_.ok() || env_.now() >= probed + kDiskProbePeriodInStream) return false;
  if (!hard_disk_->only_streams(probed)) return false;
  // A stall is over, or the probes have only waited behind the stream.
  for (Duration& latency : latest_) latency = std::min(latency, kSlowDiskMin);
  return true;
}

// Opens the file each time, which needs a free descriptor. Bypasses the page cache if possible.
Task<Status> DiskProbe::probe() {
  OpenOptions options;
  options.create = true;
  options.direct = true;
  CO_ASSIGN_OR_RETURN(auto file, co_await env_.disk().open(path_, options));
  call_ended();
  Buffer block = Buffer::allocate(Buffer::kAlignment);
  std::ranges::fill(block.writable(), 0);
  const std::array<ByteView, 1> pieces = {block};
  CO_RETURN_IF_ERROR(co_await file->write_durable(0, pieces));
  call_ended();
  CO_RETURN_IF_ERROR(co_await file->read_at(0, block.writable()));
  co_return Status();
}

void DiskProbe::call_ended() {
  slowest_call_ = std::max(slowest_call_, env_.now() - *call_begun_);
  call_begun_ = env_.now();
}

Duration DiskProbe::latency() const {
  const Duration waiting = call_begun_ ? env_.now() - *call_begun_ : Duration(0);
  return std::max(std::ranges::min(latest_), waiting > kSlowDiskMin ? waiting : Duration(0));
}

}  // namespace vnetfs::node
