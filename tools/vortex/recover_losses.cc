#include "tools/vortex/recover_losses.h"

#include <nlohmann/json.hpp>
#include <set>
#include <tuple>

#include "node/client/health/cluster_summary.h"
#include "tools/cli/text.h"
#include "tools/remote/file_text.h"

namespace vnetfs {

namespace {

constexpr std::size_t kLossesPrinted = 50;
// The timeouts for a node that looks up a page of paths, and for one that reads the records of all files.
constexpr Duration kLossPageTime = seconds(30), kAllRecordsTime = std::chrono::hours(1);

void show_lost_chunks(const net::ReviewLostChunksResponse& lost, cli::Output& out) {
  out.put("chunks_lost", lost.chunks - lost.given_up);
  out.put("chunks_given_up", lost.given_up);
  out.put("losses_complete", !lost.more);
  if (lost.more) out.text("more files have lost chunks: 'vortex verify /' names all\n");
  if (lost.in_snapshots > 0)
    out.text(counted(lost.in_snapshots, "lost chunk is", "lost chunks are") +
             " only in snapshots: 'vortex verify PATH/.snapshots/NAME' names the files\n");
  if (lost.given_up > 0)
    out.text(counted(lost.given_up, "lost chunk is", "lost chunks are") +
             " given up. Reading such a part of a file fails: replace or remove the file\n");
  if (lost.chunks > lost.given_up)
    out.text(counted(lost.chunks - lost.given_up, "chunk has", "chunks have") +
             " no intact copy. To accept the loss: vortex recover --all --yes-lose-data\n");
}

}  // namespace

Task<Result<net::ReviewLostChunksResponse>> review_lost_chunks(remote::Remote& at, bool give_up) {
  if (!give_up) {
    CO_ASSIGN_OR_RETURN(const node::ClusterSummary state, co_await node::read_cluster_summary(at.session, at.timeout));
    if (state.counts.lost + state.counts.given_up == 0) co_return net::ReviewLostChunksResponse();
  }
  const net::ReviewLostChunksRequest request{.give_up = give_up};
  co_return co_await at.session.ask<net::ReviewLostChunks>(request, kAllRecordsTime);
}

Task<Status> show_losses(remote::Remote& at, std::vector<net::Recovery> recoveries,
                         net::ReviewLostChunksResponse chunks, cli::Output& out) {
  std::set<std::tuple<std::string, std::uint32_t, std::string>> losses;
  for (const net::RecoveryLoss& loss : chunks.files) losses.emplace(loss.path, loss.partition, loss.what);
  for (const net::Recovery& recovery : recoveries) {
    if (recovery.stage != net::RecoveryStage::checked) continue;
    net::ListLossesRequest request{.partition = recovery.partition};
    do {
      CO_ASSIGN_OR_RETURN(auto page, co_await at.session.ask<net::ListLosses>(request, at.timeout + kLossPageTime));
      for (const net::RecoveryLoss& loss : page.losses) losses.emplace(loss.path, loss.partition, loss.what);
      request.from = std::move(page.next);
    } while (!request.from.empty());
  }
  nlohmann::json list = nlohmann::json::array();
  for (const auto& [path, partition, what] : losses) {
    list.push_back({{"partition", partition}, {"path", path}, {"what", what}});
    const std::string subject = path.empty() ? "partition " + std::to_string(partition) : path;
    if (list.size() <= kLossesPrinted) out.text("  " + remote::printable(subject + " " + what) + "\n");
  }
  if (list.size() > kLossesPrinted)
    out.text("  and " + std::to_string(list.size() - kLossesPrinted) + " more: 'vortex recover --json' lists all\n");
  out.put("losses", std::move(list));
  show_lost_chunks(chunks, out);
  co_return Status();
}

Task<Status> release_lost_files(remote::Remote& at, cli::Output& out) {
  const net::ReleaseLostFilesRequest request;
  const auto released = co_await at.session.ask<net::ReleaseLostFiles>(request, kAllRecordsTime);
  if (released.is(Code::precondition_failed)) {
    out.text("lost files keep their space while " + std::string(released.error().message()) +
             ": repeat this command later\n");
    co_return Status();
  }
  if (!released.ok()) co_return Error(released.error()).with_context("cannot free the space of lost files");
  if (released->references > 0)
    out.text("released " + counted(released->references, "chunk", "chunks") + " of files that are gone\n");
  co_return Status();
}

}  // namespace vnetfs
