#include "tools/commands/ledger_view.h"

#include <nlohmann/json.hpp>

#include "tools/cli/text.h"
#include "tools/cli/text_table.h"
#include "tools/remote/file_text.h"

namespace vnetfs {

namespace {

std::string shown_time(const node::LedgerEvent& event) { return event.time.substr(0, event.time.find('.')); }

// Replaces each line break or tab, and the indentation behind it, by one space.
std::string in_one_line(std::string text) {
  for (std::size_t at = 0; (at = text.find_first_of("\r\n\t", at)) != std::string::npos;)
    text.replace(at, text.find_first_not_of("\r\n\t ", at) - at, " ");
  return text;
}

std::string shown_detail(node::LedgerEvent event) {
  if (!event.from.empty()) event.with("from", event.from);
  // The settings of buckets are JSON or XML. Elsewhere, a line break is part of a name.
  return remote::printable(event.action.starts_with("bucket ") ? in_one_line(event.detail) : event.detail);
}

}  // namespace

nlohmann::json ledger_entry_json(const ShownEntry& entry) {
  const node::LedgerEvent& event = entry.event;
  return {{"index", entry.index},
          {"time", shown_time(event)},
          {"user", event.user},
          {"key", event.key},
          {"action", event.action},
          {"path", event.path},
          {"detail", shown_detail(event)},
          {"content", event.content}};
}

std::string ledger_table(const std::vector<ShownEntry>& entries) {
  constexpr std::size_t kKeyDigitsShown = 8;
  TextTable table({">ENTRY", "TIME (UTC)", "BY", "ACTION", "PATH", "DETAIL"});
  for (const auto& [index, event] : entries) {
    const std::string key = event.key.empty() ? "a node" : "key " + event.key.substr(0, kKeyDigitsShown);
    table.row({std::to_string(index), shown_time(event), event.user.empty() ? key : event.user, event.action,
               remote::printable(event.path), shown_detail(event)});
  }
  return table.to_text();
}

Task<Result<node::SignedCheckpoint>> fresh_checkpoint(node::RemoteLedger& ledger, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(node::SignedCheckpoint checkpoint, co_await ledger.checkpoint());
  out.put("size", checkpoint.size);
  out.put("complete", ledger.behind().empty());
  if (!ledger.behind().empty()) out.warn("the latest events may not be in the ledger yet: " + ledger.behind());
  co_return checkpoint;
}

Result<node::SignedCheckpoint> read_checkpoint_file(const std::string& path) {
  ASSIGN_OR_RETURN(const std::string text, cli::read_text_file(path));
  auto checkpoint = node::SignedCheckpoint::parse(text);
  if (!checkpoint.ok()) return std::move(checkpoint).error().with_context(path);
  return checkpoint;
}

Error history_rewritten(const std::string& path) {
  return Error(Code::damaged, "the ledger does not continue the checkpoint in " + path +
                                  ": entries were changed or are missing, or it is another ledger");
}

}  // namespace vnetfs
