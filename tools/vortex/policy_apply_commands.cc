// `vortex policy apply`: converts existing files to the storage policy of a directory.
#include <algorithm>
#include <nlohmann/json.hpp>

#include "tools/cli/output.h"
#include "tools/cli/text.h"
#include "tools/cli/text_table.h"
#include "tools/commands/status_line.h"
#include "tools/remote/apply_policy.h"
#include "tools/remote/cluster_state.h"
#include "tools/vortex/commands.h"

namespace vnetfs {

namespace {

using remote::AppliedPolicy;
using remote::Remote;

// Each check of the progress walks the tree, and is followed by a pause of this multiple of its time.
constexpr int kConversionRestShare = 4;
constexpr Duration kConversionPauseMin = milliseconds(500), kConversionPauseMax = std::chrono::minutes(10);
// An obstacle ends the wait when nothing has changed for this time: references are released, and nodes restart.
constexpr Duration kObstacleLasts = seconds(10);
// Without a known obstacle, the wait ends when nothing has changed for this time.
constexpr Duration kConversionStalled = std::chrono::minutes(15);
constexpr Duration kAppliedShownEvery = milliseconds(100);

// Why the remaining chunks cannot be converted, if that is known.
Status conversion_obstacle(const AppliedPolicy& applied, const remote::ClusterState& state) {
  auto obstacle = [](Code code, std::uint64_t chunks, const std::string& why) {
    return Error(code, "cannot convert " + counted(chunks, "chunk", "chunks") + ": " + why);
  };
  if (applied.converting == 0 && applied.lost > 0)
    return obstacle(Code::damaged, applied.lost, "the data is lost ('vortex verify' names the files)");
  if (applied.converting == 0)
    return obstacle(Code::precondition_failed, applied.shared,
                    "files elsewhere or in the trash, or unfinished uploads, have the same content and another policy");
  for (const net::MaintenanceReport& node : state.maintenance)
    if (!node.failing_tiers.empty())
      return obstacle(Code::io_error, applied.converting, "tier " + node.failing_tiers.front() + " is failing");
  const chunker::CodePolicy code = applied.policy.chunks.code;
  const std::size_t disks = std::min(node::ring_of(state.members).disks(), state.nodes_alive);
  if (std::cmp_less(disks, code.shards()))
    return obstacle(Code::too_few_nodes, applied.converting,
                    "the code " + chunker::to_string(code) + " needs " + std::to_string(code.shards()) +
                        " available disks; the conversion continues when there are enough");
  if (state.space.left(applied.policy).for_files < applied.policy.chunks.cut.average)
    return obstacle(Code::no_space, applied.converting,
                    "the disks are full; the conversion continues when you remove files or add nodes");
  if (!code.coded() && state.counts.uncodable > 0 && state.counts.converting == 0)
    return obstacle(Code::no_space, applied.converting,
                    "copies would fill disks beyond 80%; remove files or add nodes");
  if (state.repair.paused || state.rebalance.paused)
    return obstacle(Code::precondition_failed, applied.converting,
                    "background work is paused (use 'vortex repair resume' or 'vortex rebalance resume')");
  return Status();
}

Task<Status> wait_for_conversion(Remote& at, std::string path, AppliedPolicy& applied, StatusLine& line) {
  Duration took(0);
  while (!applied.converted()) {
    CO_ASSIGN_OR_RETURN(const remote::ClusterState state, co_await remote::read_cluster_state(at));
    if (state.totals_hidden)
      co_return Error(Code::permission_denied, Reason::needs_read_all,
                      "cannot wait for the conversion: only an access key that may read "
                      "everything (r:/) is told its progress");
    const Status obstacle = conversion_obstacle(applied, state);
    const std::string left = std::to_string(applied.converting + applied.shared + applied.lost) + " of " +
                             counted(applied.chunks, "chunk", "chunks") + " left to convert";
    if (line.shown()) line.show(left);
    // Other chunks may have their turn first.
    const std::uint64_t others = obstacle.ok() ? state.counts.converting + state.counts.under + 1 : 0;
    line.note(std::to_string(applied.converting) + " " + std::to_string(others));
    if (line.unchanged() >= kObstacleLasts) CO_RETURN_IF_ERROR(obstacle);
    if (line.unchanged() >= kConversionStalled)
      co_return Error(Code::failed, "the conversion makes no progress, with " + left +
                                        "; 'vortex doctor' shows disks that are full or unavailable");
    CO_RETURN_IF_ERROR(co_await sleep_for(
        at.env, std::clamp<Duration>(took * kConversionRestShare, kConversionPauseMin, kConversionPauseMax)));
    const Instant begun = at.env.now();
    const std::uint64_t directories = applied.directories;
    CO_ASSIGN_OR_RETURN(applied, co_await remote::apply_policy(at, path));
    applied.directories += directories;
    took = at.env.now() - begun;
  }
  co_return Status();
}

std::string applied_text(const AppliedPolicy& applied) {
  return "applied the policy to " + counted(applied.directories, "directory", "directories") + " and " +
         counted(applied.files, "file", "files") + " with " + counted(applied.chunks, "chunk", "chunks");
}

Task<Status> policy_apply(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  const std::string& path = invocation.arguments[0];
  std::optional<StatusLine> line(std::in_place, at, !out.json());
  Instant shown = at.env.now();
  const remote::OnPolicyProgress show = [&](const AppliedPolicy& so_far) {
    if (!line->shown() || at.env.now() - shown < kAppliedShownEvery) return;
    shown = at.env.now();
    line->show(applied_text(so_far));
  };
  CO_ASSIGN_OR_RETURN(AppliedPolicy applied, co_await remote::apply_policy(at, path, show));
  Status waited;
  if (invocation.has("--wait")) waited = co_await wait_for_conversion(at, path, applied, *line);
  line.reset();
  out.put("path", path);
  out.put("directories", applied.directories);
  out.put("files", applied.files);
  out.put("chunks", applied.chunks);
  out.put("chunks_converting", applied.converting);
  out.put("chunks_shared", applied.shared);
  out.put("chunks_lost", applied.lost);
  out.put("converted", applied.converted());
  out.text(applied_text(applied) + "\n");
  if (!waited.ok()) co_return waited;
  out.text(applied.converted() ? "all their chunks are stored according to the policy\n"
                               : "chunks are converted in the background; --wait waits for that\n");
  co_return Status();
}

}  // namespace

std::vector<cli::Command> policy_apply_commands() {
  return {cli::declare(
      "Administration", "policy apply", "PATH", "apply the storage policy to existing files",
      remote::with_files(policy_apply), {{"--wait", "", "wait until the chunks are converted; needs the right r:/"}},
      "Directories below PATH lose their own storage settings; files get its code, classes and copies. Files remain\n"
      "in use, and keep their times, ETags, chunk sizes and compression. A chunk is coded only if all files that\n"
      "contain it ask for a code. What only snapshots or the trash contain stays as it is.\n"
      "\n"
      "Repeat the command if it was interrupted, or if files were being stored or renamed while it ran.")};
}

}  // namespace vnetfs
