#include "wal/reported_damage.h"

#include <algorithm>

#include "base/checked_file.h"
#include "base/limits.h"
#include "base/log.h"

namespace vnetfs::wal {

namespace {
constexpr FileFrame kReportedFrame = {"reported", 0x44525756, 1, FileFrame::Layout::to_end, 0};  // "VWRD"
constexpr std::string_view kReportedName = "reported";
constexpr std::size_t kRangesMax = 16 * 1024;
constexpr std::size_t kReportedBytesMax = 1 * kMiB;

// Missing groups and segments have no length.
bool overlap(const ReportedDamage::Range& known, const Damage& damage) {
  return known.segment == damage.segment && known.offset < damage.offset + std::max<std::uint64_t>(damage.length, 1) &&
         damage.offset < known.offset + std::max<std::uint64_t>(known.length, 1);
}
}  // namespace

ByteVector encode_reported(const ReportedDamage& reported) {
  return add_frame(kReportedFrame, vnetfs::encode(reported));
}

Result<ReportedDamage> decode_reported(ByteView file) {
  ASSIGN_OR_RETURN(ByteView body, remove_frame(kReportedFrame, file));
  return vnetfs::decode<ReportedDamage>(body);
}

Task<std::vector<Damage>> take_new_damage(Env& env, std::string directory, std::uint64_t log_id,
                                          std::vector<Damage> found) {
  if (found.empty()) co_return found;
  const std::string path = directory + "/" + std::string(kReportedName);
  ReportedDamage before, now;
  auto file = co_await read_file(env.disk(), path, kReportedBytesMax);
  if (file.ok()) {
    auto read = decode_reported(*file);
    if (read.ok() && read->log_id == log_id) before = std::move(*read);
  }
  now.log_id = log_id;
  for (const Damage& damage : found) {
    if (now.ranges.size() == kRangesMax) break;
    now.ranges.push_back({.segment = damage.segment, .offset = damage.offset, .length = damage.length});
  }
  if (now != before) {
    ByteVector bytes = encode_reported(now);
    Status saved = co_await replace_file(env.disk(), path, std::move(bytes));
    if (!saved.ok() && !saved.is(Code::cancelled))
      env.log().warn("wal", "cannot save which damage was reported", Field("path", path),
                     Field("error", saved.error()));
  }
  std::erase_if(found, [&before](const Damage& damage) {
    return std::ranges::any_of(before.ranges, [&damage](const auto& known) { return overlap(known, damage); });
  });
  co_return found;
}

}  // namespace vnetfs::wal
