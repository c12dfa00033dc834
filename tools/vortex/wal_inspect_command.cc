#include <nlohmann/json.hpp>
#include <string>

#include "base/real/key_sources.h"
#include "tools/cli/event_loop.h"
#include "tools/cli/output.h"
#include "tools/commands/json_list.h"
#include "tools/vortex/commands.h"
#include "wal/inspect.h"

namespace vnetfs {

namespace {

nlohmann::json log_segment_json(const wal::SegmentSummary& segment) {
  return {{"segment", segment.segment},
          {"file", segment.file},
          {"bytes", segment.bytes},
          {"used", segment.used},
          {"groups", segment.groups},
          {"records", segment.records},
          {"first_sequence", segment.first_sequence},
          {"last_sequence", segment.last_sequence}};
}

nlohmann::json log_damage_json(const wal::Damage& damage) {
  return {{"segment", damage.segment},
          {"file", damage.file},
          {"offset", damage.offset},
          {"length", damage.length},
          {"what", damage.what}};
}

nlohmann::json loss_json(const wal::OwnerLoss& loss) {
  return {{"owner", loss.owner},
          {"certain", loss.certain},
          {"after", loss.after.to_string()},
          {"before", loss.before.to_string()},
          {"missing", loss.missing}};
}

void put(const wal::RecoveryReport& report, cli::Output& out) {
  out.put("log_id", report.log_id);
  out.put("owners", report.owners);
  out.put("segments", json_list(report.segments, log_segment_json));
  out.put("spares", report.spares);
  out.put("damages", json_list(report.damaged_ranges, log_damage_json));
  out.put("hurt", json_list(report.losses, loss_json));
  out.put("names_complete", report.losses_complete);
  if (report.torn_tail) {
    const wal::TornTail& tail = *report.torn_tail;
    out.put("torn_tail", {{"segment", tail.segment}, {"offset", tail.offset}, {"bytes", tail.bytes}});
  }
  out.put("end", report.end.to_string());
  out.put("last_sequence", report.last_sequence);
}

Task<Status> inspect_wal(Env& env, const cli::Invocation& invocation, cli::Output& out) {
  const std::string& directory = invocation.arguments[0];
  CO_ASSIGN_OR_RETURN(const UserKeys keys, read_key_files(invocation.texts("--encryption-key")));
  CO_ASSIGN_OR_RETURN(const auto cipher, cipher_of_directory(directory + "/..", keys));
  CO_ASSIGN_OR_RETURN(wal::RecoveryReport report, co_await wal::inspect(env, directory, cipher.get()));
  if (report.intact() && report.segments.empty() && report.spares.empty()) {
    out.hint("the log of a node is in meta/wal below its data directory");
    co_return Error(Code::not_found, "there is no write-ahead log in " + directory);
  }
  out.text(wal::to_text(report));
  put(report, out);
  if (report.intact()) co_return Status();
  out.hint("a node that starts with this log restores the damaged partitions from their other replicas");
  co_return Error(Code::damaged, "the write-ahead log is damaged");
}

}  // namespace

cli::Command wal_inspect_command() {
  return cli::declare("Diagnostics", "wal inspect", "DIR", "verify a write-ahead log",
                      cli::with_event_loop(inspect_wal),
                      {{"--encryption-key", "FILE", "decrypt with this key; can be repeated"}},
                      "DIR is the directory of the log. Stop the node that uses it first. Nothing is modified.\n"
                      "The exit status is 7 if the log is damaged.");
}

}  // namespace vnetfs
