#include "net/transfer_progress.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"

namespace vnetfs::net {

namespace {
constexpr std::size_t kObservedFrameMin = 4 * kKiB;
constexpr Duration kReportAfter = milliseconds(100);
constexpr std::uint64_t kReportAfterBytes = 4 * kMiB;
// A report has the highest bit, microseconds in the rest of the upper half, and bytes in the lower half.
constexpr std::uint64_t kReportBit = std::uint64_t(1) << 63;
constexpr unsigned kReportTimeShift = 32;
}  // namespace

bool follows_progress(const MethodInfo& method) {
  if (method.caller == Caller::member) return method.priority == Priority::bulk;
  return method.caller == Caller::client || method.caller == Caller::admin;
}

std::optional<std::uint64_t> TransferProgress::received(std::size_t bytes, std::size_t frame_size, Instant asked,
                                                        Instant now) {
  if (frame_size < kObservedFrameMin) return std::nullopt;
  last_ = now;
  unreported_.bytes += bytes;
  unreported_.time += now - asked;
  if (unreported_.time < kReportAfter && unreported_.bytes < kReportAfterBytes) return std::nullopt;
  const TransferSample sample = std::exchange(unreported_, TransferSample());
  if (link_) link_->add(Direction::receive, sample);
  const auto time_us = static_cast<std::uint64_t>(std::min<std::int64_t>(sample.time / microseconds(1), INT32_MAX));
  return kReportBit | time_us << kReportTimeShift | sample.bytes;
}

bool TransferProgress::take_report(std::uint64_t id, Instant now) {
  if ((id & kReportBit) == 0) return false;
  last_ = now;
  if (link_) link_->add(Direction::send, {id & UINT32_MAX, microseconds((id & ~kReportBit) >> kReportTimeShift)});
  return true;
}

}  // namespace vnetfs::net
