#include "wal/inspect.h"

#include <cinttypes>
#include <cstdarg>
#include <cstdio>

#include "wal/recovery.h"

namespace vnetfs::wal {

namespace {

void add_damage(std::string& text, const RecoveryReport& report) {
  for (const Damage& damage : report.damaged_ranges)
    add_line(text, "DAMAGED segment %" PRIu32 " (%s) offset %" PRIu64 " length %" PRIu64 ": %s", damage.segment,
             damage.file.empty() ? "no file" : damage.file.c_str(), damage.offset, damage.length, damage.what.c_str());
  for (const OwnerLoss& loss : report.losses) {
    std::string count = loss.missing == 0 ? "records" : std::to_string(loss.missing) + " records";
    add_line(text, "owner %" PRIu64 " %s %s between %s and %s", loss.owner, loss.certain ? "has lost" : "may have lost",
             count.c_str(), loss.after.to_string().c_str(), loss.before.to_string().c_str());
  }
  if (!report.losses_complete) text.append("further owners may have lost all of their records\n");
}
}  // namespace

void add_line(std::string& text, const char* format, ...) {
  char line[512];
  va_list values;
  va_start(values, format);
  std::vsnprintf(line, sizeof line, format, values);
  va_end(values);
  text += line;
  text += '\n';
}

Task<Result<RecoveryReport>> inspect(Env& env, std::string directory, const Cipher* cipher) {
  CO_ASSIGN_OR_RETURN(Recovered recovered, co_await recover_read_only(env, directory, cipher));
  co_return std::move(recovered.report);
}

std::string to_text(const RecoveryReport& report) {
  std::string text;
  if (report.segments.empty()) {
    add_line(text, "no log in this directory; %zu empty segments", report.spares.size());
    return text;
  }
  add_line(text, "log %016" PRIx64 ": %zu segments in use, %zu spare, %zu owners, groups up to %" PRIu64 ", end at %s",
           report.log_id, report.segments.size(), report.spares.size(), report.owners, report.last_sequence,
           report.end.to_string().c_str());
  for (const SegmentSummary& segment : report.segments)
    add_line(text,
             "segment %" PRIu32 " %s: groups %" PRIu64 " to %" PRIu64 ", %" PRIu64 " records, %" PRIu64 " of %" PRIu64
             " bytes",
             segment.segment, segment.file.c_str(), segment.first_sequence, segment.last_sequence, segment.records,
             segment.used, segment.bytes);
  if (report.torn_tail)
    add_line(text, "the last write, at segment %" PRIu32 " offset %" PRIu64 ", was interrupted and is ignored",
             report.torn_tail->segment, report.torn_tail->offset);
  add_damage(text, report);
  text.append(report.intact() ? "no damage found\n" : "DAMAGED\n");
  return text;
}

}  // namespace vnetfs::wal
