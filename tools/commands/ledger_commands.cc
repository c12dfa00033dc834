// Commands that show the ledger and its checkpoints. Those for exports are in tools/vortex/.
#include <cstdio>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "base/disk.h"
#include "node/model/access/tenant_names.h"
#include "node/model/schema/path.h"
#include "tools/cli/text.h"
#include "tools/commands/json_list.h"
#include "tools/commands/ledger_view.h"
#include "tools/commands/shared_commands.h"
#include "tools/remote/remote.h"

namespace vnetfs {

namespace {

constexpr std::uint64_t kEntriesShown = 50, kEntriesShownMax = 10'000, kEntriesSearchedAtOnce = 4096;
// The console collects them in the memory of a node.
constexpr std::size_t kEntryBytesShownMax = 16 * kMiB;

Task<Status> ledger_show(remote::Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(const auto last, invocation.whole_number("--last"));
  CO_ASSIGN_OR_RETURN(const auto before, invocation.whole_number("--before"));
  const std::uint64_t wanted = last.value_or(kEntriesShown);
  if (wanted > kEntriesShownMax)
    co_return cli::invalid_value("--last", std::to_string(wanted),
                                 "at most 10000; 'vortex ledger export' writes all entries");
  std::string below;
  if (!invocation.arguments.empty()) {
    CO_ASSIGN_OR_RETURN(const node::Path path, node::Path::parse(invocation.arguments[0]));
    below = path.to_string();
  }
  node::RemoteLedger ledger(at.session, at.timeout);
  CO_ASSIGN_OR_RETURN(const node::SignedCheckpoint checkpoint, co_await fresh_checkpoint(ledger, out));
  std::map<std::uint64_t, node::LedgerEvent> found;
  std::size_t bytes = 0;
  bool enough = false;
  const node::VisitEntry keep = [&](const std::string& entry, const node::MerkleTree& tree) -> Status {
    ASSIGN_OR_RETURN(node::LedgerEvent event, node::LedgerEvent::parse(entry));
    if (!below.empty() && !node::is_at_or_below(event.path, below) && !node::is_at_or_below(event.from, below))
      return Status();
    bytes += event.entry_size_max();
    found.emplace(tree.size, std::move(event));
    for (; found.size() > wanted || bytes > kEntryBytesShownMax; enough = true)
      bytes -= found.extract(found.begin()).mapped().entry_size_max();
    return Status();
  };
  std::map<std::uint64_t, std::string> gaps;  // by their ends, since the same one can be met again further down
  ledger.visit_gap = [&gaps](const node::LedgerGap& gap) {
    gaps[gap.tree.size] = gap.to_text();
    return Status();
  };
  for (std::uint64_t end = std::min(before.value_or(UINT64_MAX), checkpoint.size);
       end > 0 && !enough && found.size() < wanted;) {
    const std::uint64_t first = end - std::min(end, below.empty() ? wanted : kEntriesSearchedAtOnce);
    CO_RETURN_IF_ERROR(co_await ledger.read(first, std::exchange(end, first), keep));
  }
  for (const auto& [end, text] : gaps) out.warn(text);
  std::vector<ShownEntry> entries;
  for (auto& [index, event] : found) entries.push_back({index, std::move(event)});
  out.put("entries", json_list(entries, ledger_entry_json));
  out.text(entries.empty() ? "no entries\n" : ledger_table(entries));
  co_return Status();
}

// Verifies that the ledger continues the checkpoint in the file, and returns the request for a witness.
Task<Result<std::string>> advance_from(node::RemoteLedger& ledger, std::string file, node::SignedCheckpoint now) {
  CO_ASSIGN_OR_RETURN(const node::SignedCheckpoint old, read_checkpoint_file(file));
  if (old.key != now.key || old.size > now.size) co_return history_rewritten(file);
  std::optional<node::MerkleProver> prover;
  const node::VisitEntry add = [&](const std::string& entry, const node::MerkleTree& before) -> Status {
    if (!prover && before.root() != old.root) return history_rewritten(file);
    if (!prover) prover = node::MerkleProver::consistency(before, now.size);
    prover->add(node::leaf_hash(entry));
    return Status();
  };
  CO_ASSIGN_OR_RETURN(const node::MerkleTree tree, co_await ledger.read(old.size, now.size, add));
  if ((prover ? tree.root() : old.root) != now.root) co_return history_rewritten(file);
  co_return now.witness_request(old.size, prover ? prover->proof() : std::vector<Id>());
}

// The standard output is for the checkpoint. The last `cat` reads what the hook has not, so that writing never fails.
Status run_witness_hook(const std::string& command, const std::string& input) {
  std::FILE* hook = popen(("(" + command + "\n) >&2; status=$?; cat >/dev/null; exit $status").c_str(), "we");
  const bool written = hook != nullptr && std::fputs(input.c_str(), hook) >= 0;
  if (hook != nullptr && pclose(hook) == 0 && written) return Status();
  return Error(Code::failed, "the hook has failed, so the witness may not have the checkpoint");
}

Task<Status> ledger_checkpoint(remote::Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  node::RemoteLedger ledger(at.session, at.timeout);
  CO_ASSIGN_OR_RETURN(const node::SignedCheckpoint checkpoint, co_await fresh_checkpoint(ledger, out));
  const std::optional<std::string> state = invocation.text("--state"), hook = invocation.text("--hook");
  std::string request = checkpoint.witness_request(0, std::vector<Id>());
  std::error_code unknown;
  if (state && (std::filesystem::exists(*state, unknown) || unknown)) {
    CO_ASSIGN_OR_RETURN(request, co_await advance_from(ledger, *state, checkpoint));
  }
  if (hook) CO_RETURN_IF_ERROR(run_witness_hook(*hook, request));
  if (state) CO_RETURN_IF_ERROR(co_await replace_file(at.env.disk(), *state, to_vector(as_bytes(checkpoint.text))));
  out.put("checkpoint", checkpoint.text);
  out.put("signer", checkpoint.signer());
  out.text(checkpoint.text);
  co_return Status();
}

}  // namespace

std::vector<cli::Command> ledger_commands() {
  return {cli::declare(
              "Administration", "ledger show", "[PATH]", "show who has changed what", remote::with_cluster(ledger_show),
              {{"--last", "N", "show so many entries (default: 50)"},
               {"--before", "INDEX", "show only entries before this one"}},
              "The ledger has all administrative acts, and all changes below directories with the policy audit=on.\n"
              "With a path, only entries at or below it are shown. Each tenant has a ledger of its own."),
          cli::declare(
              "Administration", "ledger checkpoint", "", "print a signed checkpoint of the ledger",
              remote::with_cluster(ledger_checkpoint),
              {{"--state", "FILE", "verify that the ledger continues the checkpoint in this file, and replace it"},
               {"--hook", "COMMAND", "pass the checkpoint to this shell command, as a request for a C2SP witness"}},
              "Keep checkpoints outside of the cluster: they reveal any later change of the entries that they cover.")};
}

}  // namespace vnetfs
