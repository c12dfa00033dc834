// Commands that show the state of the whole cluster.
#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "node/client/health/assessment.h"
#include "node/client/health/doctor_hardware.h"
#include "node/client/health/upgrade_progress.h"
#include "node/client/remote/remote_trash.h"
#include "node/model/protocol/trash_messages.h"
#include "tools/cli/output.h"
#include "tools/cli/text_table.h"
#include "tools/commands/json_list.h"
#include "tools/commands/mirror_commands.h"
#include "tools/commands/quota_commands.h"
#include "tools/commands/redundancy.h"
#include "tools/commands/shared_commands.h"
#include "tools/commands/state_json.h"
#include "tools/commands/work_view.h"
#include "tools/remote/cluster_state.h"
#include "tools/remote/failure.h"
#include "tools/remote/remote.h"

namespace vnetfs {

namespace {

using nlohmann::json;
using remote::ClusterState;
using remote::Remote;

constexpr Duration kCheckAgain = milliseconds(200);
constexpr Duration kConnectMin = milliseconds(1);
// The age of the counts is shown if it is at least this many seconds.
constexpr std::uint64_t kOldCounts = 15;

json partition_json(const net::PartitionReport& partition, const node::NodeNames& names) {
  json members = json::array();
  for (const net::PartitionReplica& replica : partition.members)
    members.push_back({{"id", replica.node.hex()}, {"name", names(replica.node)}, {"voter", replica.voter}});
  return {{"id", partition.id},
          {"leader", partition.leader.hex()},
          {"leader_name", names(partition.leader)},
          {"term", partition.term},
          {"members", members},
          {"applied", partition.applied},
          {"lag", partition.lag},
          {"records", partition.records},
          {"bytes", partition.bytes}};
}

Task<Status> partitions(Remote& from, const cli::Invocation&, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(net::StatusReport all, co_await from.session.report(net::status::kPartitions, from.timeout));
  const node::NodeNames names(from.session.members().members);
  json list = json::array();
  TextTable table{">PARTITION", "LEADER", ">TERM", ">VOTERS", ">REPLICAS", ">APPLIED", ">LAG", ">RECORDS", ">SIZE"};
  for (const net::PartitionReport& each : all.partitions) {
    list.push_back(partition_json(each, names));
    std::vector<std::string> cells = {std::to_string(each.id), names(each.leader), std::to_string(each.term)};
    cells.push_back(std::to_string(std::ranges::count_if(each.members, &net::PartitionReplica::voter)));
    auto is_down = [&from](const net::PartitionReplica& replica) { return from.session.dead(replica.node); };
    const auto down = std::ranges::count_if(each.members, is_down);
    cells.push_back(std::to_string(each.members.size()) + (down > 0 ? " (" + std::to_string(down) + " down)" : ""));
    for (std::uint64_t number : {each.applied, each.lag, each.records}) cells.push_back(std::to_string(number));
    cells.push_back(human_size(each.bytes));
    table.row(std::move(cells));
  }
  out.text(table.to_text());
  if (all.partitions.size() < all.partitions_total)
    out.text(counted(all.partitions_total - all.partitions.size(), "partition has", "partitions have") +
             " no leader that responds\n");
  out.put("partitions", list);
  co_return Status();
}

json leaderless_json(const ClusterState::Leaderless& known) {
  return {{"partitions", known.partitions},
          {"partitions_counted", known.counted},
          {"chunks", known.counts.chunks},
          {"chunks_underreplicated", known.counts.under},
          {"chunks_lost", known.counts.lost},
          {"bytes_logical", known.counts.bytes},
          {"age_s", known.age_s}};
}

// The totals in the JSON of `status`. They are left out for access keys that are not told, so that no script takes them
// for 0.
constexpr std::array kTotals = {"chunks",
                                "chunks_underreplicated",
                                "chunks_below_policy",
                                "chunks_underreplicated_peak",
                                "chunks_endangered",
                                "chunks_lost",
                                "chunks_misplaced",
                                "chunks_condemned",
                                "chunks_coded",
                                "chunks_converting",
                                "chunks_uncodable",
                                "bytes_saved",
                                "bytes_tiered",
                                "conversion",
                                "bytes_logical",
                                "bytes_stored",
                                "bytes_metadata",
                                "bytes_left",
                                "tolerates",
                                "repair",
                                "rebalance"};

bool is_alive(const net::Member* node) { return node->health == net::Health::alive; }

// The number of machines with such a node.
template <class Condition>
std::size_t machines_with(const ClusterState& state, Condition holds) {
  std::size_t count = 0;
  for (const auto& [name, nodes] : state.machines()) count += std::ranges::any_of(nodes, holds) ? 1 : 0;
  return count;
}

std::string machines_text(const ClusterState& state) {
  const std::size_t maintained = machines_with(state, &net::Member::maintenance);
  return "machines    " + std::to_string(machines_with(state, is_alive)) + " of " +
         std::to_string(state.machines().size()) + " alive" +
         (maintained > 0 ? ", " + std::to_string(maintained) + " in maintenance\n" : "\n");
}

json status_with_totals(const ClusterState& state) {
  const net::FailureTolerance tolerates = state.tolerates();
  return {{"cluster_id", state.members.cluster.hex()},
          {"format_level", state.members.settings.format_level},
          {"upgrade", node::UpgradeProgress(state).stage_name()},
          {"machines_total", state.machines().size()},
          {"machines_alive", machines_with(state, is_alive)},
          {"machines_in_maintenance", machines_with(state, &net::Member::maintenance)},
          {"nodes_total", state.nodes_total},
          {"nodes_alive", state.nodes_alive},
          {"partitions", state.partitions_total},
          {"partitions_without_leader", state.without_leader},
          {"partitions_short_of_members", state.short_of_replicas},
          {"ledger_pending_bytes", state.ledger.pending_bytes},
          {"partitions_misplaced", state.partitions_misplaced},
          {"tolerates",
           {{"nodes", tolerates.disks},
            {"disks", tolerates.disks},
            {"machines", tolerates.machines},
            {"zones", tolerates.zones}}},
          {"chunks", state.counts.chunks},
          {"chunks_underreplicated", state.under_replicated()},
          {"chunks_below_policy", state.below_policy},
          {"chunks_underreplicated_peak", state.under_peak},
          {"chunks_endangered", state.counts.endangered},
          {"chunks_lost", state.counts.lost},
          {"chunks_given_up", state.counts.given_up},
          {"chunks_misplaced", state.counts.misplaced},
          {"chunks_condemned", state.counts.condemned},
          {"chunks_coded", state.counts.coded},
          {"chunks_converting", state.counts.converting},
          {"chunks_uncodable", state.counts.uncodable},
          {"bytes_saved", state.counts.bytes_saved},
          {"bytes_tiered", state.counts.bytes_tiered()},
          {"conversion", work_json(state.conversion)},
          {"partitions_not_counted", state.partitions_unscanned},
          {"chunks_counted_s", state.counted_s},
          {"leaderless", leaderless_json(state.leaderless)},
          {"bytes_logical", state.counts.bytes},
          {"repair", work_json(state.repair)},
          {"rebalance", work_json(state.rebalance)},
          {"bytes_stored", state.bytes_stored},
          {"bytes_metadata", state.bytes_metadata},
          {"bytes_capacity", state.bytes_capacity},
          {"bytes_left", state.bytes_left}};
}

std::string chunks_text(const ClusterState& state) {
  std::string text = "chunks      " + std::to_string(state.counts.chunks) + ": " +
                     std::to_string(state.under_replicated()) + " under-replicated, " +
                     std::to_string(state.counts.misplaced) + " misplaced";
  if (state.counted_s >= kOldCounts) text += "; counted " + human_age(state.counted_s) + " ago";
  text += "\n";
  const ClusterState::Leaderless& leaderless = state.leaderless;
  if (leaderless.partitions == 0) return text;
  return text + "            " + std::to_string(leaderless.counts.chunks) + " more in " +
         counted(leaderless.counted, "partition", "partitions") + " without a leader, as of " +
         human_age(leaderless.age_s) + " ago\n";
}

std::string coding_text(const net::ChunkCounts& counts) {
  if (counts.coded + (counts.tiers.empty() ? counts.converting : 0) + counts.uncodable == 0) return "";
  return "coding      " + counted(counts.coded, "chunk", "chunks") + " coded, " + std::to_string(counts.converting) +
         " to convert; " + human_size(counts.bytes_saved) + " saved\n";
}

std::string tiers_text(const std::string& title, const net::ChunkCounts& counts) {
  std::string text;
  for (const net::TierCounts& one : counts.tiers)
    text += title + one.tier + ": " + counted(one.chunks, "chunk", "chunks") + " with " + human_size(one.bytes) + "\n";
  return text;
}

std::ptrdiff_t encrypted_nodes(const ClusterState& state) {
  auto counts = [](const net::Member& node) { return dht::is_member(node.state) && node.location.encrypted; };
  return std::ranges::count_if(state.members.members, counts);
}

Task<Status> status(Remote& from, const cli::Invocation& invocation, cli::Output& out) {
  if (invocation.has("--reset-peaks")) {
    net::ControlManagersRequest request{.what = net::ManagerCommand::reset_peaks, .everywhere = true};
    CO_RETURN_IF_ERROR(co_await from.session.ask<net::ControlManagers>(request, from.timeout));
  }
  CO_ASSIGN_OR_RETURN(ClusterState state, co_await remote::read_cluster_state(from));
  const node::Assessment health = node::assess(state);
  out.put_all(status_json(state, health));
  out.text("cluster     " + state.members.cluster.short_hex() + "\n");
  out.text(machines_text(state));
  out.text("nodes       " + std::to_string(state.nodes_alive) + " of " + std::to_string(state.nodes_total) +
           " alive\n");
  if (const auto count = encrypted_nodes(state); count > 0)
    out.text("encrypted   " + std::to_string(count) + " of " + counted(state.nodes_total, "node", "nodes") +
             (state.members.settings.require_encryption ? ", required\n" : "\n"));
  out.text("partitions  " + std::to_string(state.partitions_total) + ": " + std::to_string(state.without_leader) +
           " without a leader, " + std::to_string(state.short_of_replicas) + " with too few replicas, " +
           std::to_string(state.partitions_misplaced) + " misplaced\n");
  if (state.totals_hidden) {
    out.text("space       " + human_size(state.bytes_capacity) +
             "; chunks and used space are only shown to keys with r:/\n");
  } else {
    out.text(chunks_text(state));
    out.text(coding_text(state.counts) + tiers_text("tier        ", state.counts));
    out.text("may fail    " + tolerance_text(state.tolerates(), state.members) + "\n");
    out.text("space       " + human_size(state.bytes_stored + state.bytes_metadata) + " of " +
             human_size(state.bytes_capacity) + " used, including all copies; " + human_size(state.bytes_left) +
             " free\n");
  }
  auto show = [&out](const std::string& title, const net::WorkReport& work) {
    if (work.active || work.paused || work.left > 0) out.text(title + work_text(work) + "\n");
  };
  if (const node::UpgradeProgress upgrade(state); upgrade.target > upgrade.level)
    out.text("upgrade     " + upgrade.text + "\n");
  show("repair      ", state.repair);
  show("rebalance   ", state.rebalance);
  if (state.conversion.left > 0) show("conversion  ", state.conversion);
  for (const net::MirrorReport& mirror : state.mirrors) out.text("mirror      " + mirror_text(mirror) + "\n");
  // The other reasons follow as warnings.
  const bool recovering = health.verdict == node::Assessment::Verdict::recovering;
  out.text("health      " + health.verdict_name() + (recovering ? ": " + health.problem() : "") + "\n");
  for (const node::Finding& finding : node::diagnose_layout(state))
    if (finding.severity == node::Finding::Severity::note) out.text("note        " + finding.problem + "\n");
  for (const std::string& warning : health.warnings()) out.text("warning     " + warning + "\n");
  co_return Status();
}

Task<Status> check_health(Remote& from, bool& connected, Instant deadline) {
  if (!connected) CO_RETURN_IF_ERROR(co_await from.connect(std::max<Duration>(deadline - from.env.now(), kConnectMin)));
  connected = true;
  CO_ASSIGN_OR_RETURN(ClusterState state, co_await remote::read_cluster_state(from));
  if (state.totals_hidden)
    co_return Error(Code::permission_denied, Reason::needs_read_all,
                    "only access keys that may read everything (r:/) are told whether chunks are missing");
  const node::Assessment health = node::assess(state);
  if (!health.healthy()) co_return Error(Code::timed_out, health.problem());
  co_return Status();
}

// Waits until the cluster is healthy, even while no node can be reached.
Task<Status> wait_healthy(Remote& from, const cli::Invocation&, cli::Output& out) {
  const Instant deadline = from.env.now() + from.timeout;
  bool connected = false;
  while (true) {
    Status healthy = co_await check_health(from, connected, deadline);
    out.put("healthy", healthy.ok());
    if (healthy.ok() || !code_info(healthy.error().code()).retry_may_help) co_return healthy;
    if (from.env.now() >= deadline) {
      out.hint(connected ? "'vortex doctor' finds problems and suggests fixes" : from.explained->hint);
      co_return std::move(healthy).error().with_context("the cluster is not healthy");
    }
    CO_RETURN_IF_ERROR(co_await sleep_for(from.env, kCheckAgain));
  }
}

Task<Status> show_trash_totals(Remote& from, cli::Output& out) {
  node::RemoteTrash trash(from.env, from.files, from.names, from.timeout);
  CO_ASSIGN_OR_RETURN(net::TrashTotals totals, co_await trash.totals());
  out.put("bytes_trash", totals.bytes);
  out.put("trash_items", totals.items);
  out.put("trash_kept_percent", totals.kept_permille / 10);
  std::string text = "trash: " + counted(totals.items, "entry", "entries") + " with " + human_size(totals.bytes);
  if (totals.kept_permille < 1000)
    text += "; space is scarce, so they are kept for " + std::to_string(totals.kept_permille / 10) + "% of their time";
  out.text(text + "\n");
  co_return Status();
}

Task<Result<node::FilePolicy>> policy_for_df(Remote& from, const cli::Invocation& invocation,
                                             const ClusterState& state) {
  // The command must also work while the root directory cannot be read.
  if (invocation.arguments.empty() && state.without_leader > 0) co_return state.default_policy();
  const std::string path = invocation.arguments.empty() ? "/" : invocation.arguments[0];
  CO_ASSIGN_OR_RETURN(node::Inode inode, co_await from.lookup(path));
  if (inode.type != node::FileType::directory) {
    CO_ASSIGN_OR_RETURN(inode, co_await from.lookup(remote::parent_of(path)));
  }
  co_return inode.policy.value_or(state.default_policy());
}

Task<Status> df(Remote& from, const cli::Invocation& invocation, cli::Output& out) {
  if (!invocation.arguments.empty()) {
    CO_ASSIGN_OR_RETURN(const bool limited, co_await show_space_under_quota(from, invocation.arguments[0], out));
    if (limited) co_return Status();
  }
  CO_ASSIGN_OR_RETURN(ClusterState state, co_await remote::read_cluster_state(from));
  if (state.totals_hidden) {
    const Error hidden(Code::permission_denied, Reason::needs_read_all,
                       "used and free space are only shown to access keys that may read everything (r:/)");
    if (!invocation.arguments.empty()) co_return hidden;
    co_return from.with_hint(hidden,
                             "'vortex df PATH' shows the space under a quota; for the cluster, an administrator "
                             "can create such a key: vortex key create r:/");
  }
  CO_ASSIGN_OR_RETURN(const node::FilePolicy policy, co_await policy_for_df(from, invocation, state));
  const node::ClusterSpace::Usable left = state.space.left(policy);
  TextTable table{">SIZE", ">USED", ">METADATA", ">FREE", ">RECLAIMABLE", ">FOR FILES"};
  table.row({human_size(state.bytes_capacity), human_size(state.bytes_stored), human_size(state.bytes_metadata),
             human_size(left.on_disks), human_size(state.bytes_reclaimable), human_size(left.for_files)});
  out.text(table.to_text());
  out.put("bytes_capacity", state.bytes_capacity);
  out.put("bytes_stored", state.bytes_stored);
  out.put("bytes_metadata", state.bytes_metadata);
  out.put("bytes_left", left.on_disks);
  out.put("bytes_for_files", left.for_files);
  out.put("bytes_saved", state.counts.bytes_saved);
  if (state.counts.bytes_saved > 0) out.text("erasure coding saves " + human_size(state.counts.bytes_saved) + "\n");
  out.put("bytes_tiered", state.counts.bytes_tiered());
  out.text(tiers_text("tier ", state.counts));
  out.put("bytes_reclaimable", state.bytes_reclaimable);
  if (state.nodes.size() < state.nodes_total)
    out.text("not included: " + counted(state.nodes_total - state.nodes.size(), "node that does", "nodes that do") +
             " not respond\n");
  if (state.without_leader > 0)
    out.text("not included: the trash in " + counted(state.without_leader, "partition", "partitions") +
             " without a leader\n");
  co_return co_await show_trash_totals(from, out);
}

}  // namespace

json status_json(const ClusterState& state, const node::Assessment& health) {
  json fields = status_with_totals(state);
  fields["health"] = health.verdict_name();
  fields["warnings"] = health.warnings();
  fields["nodes_encrypted"] = encrypted_nodes(state);
  fields["require_encryption"] = state.members.settings.require_encryption;
  fields["mirrors"] = json_list(state.mirrors, mirror_json);
  if (state.totals_hidden)
    for (const char* total : kTotals) fields.erase(total);
  return fields;
}

std::vector<cli::Command> cluster_commands() {
  std::vector<cli::Command> all;
  all.push_back(cli::declare("Monitoring", "status", "", "show cluster status", remote::with_cluster(status),
                             {{"--reset-peaks", "", "first reset chunks_underreplicated_peak, which --json shows"}}));
  all.push_back(cli::declare(
      "Monitoring", "wait healthy", "", "wait until the cluster is healthy", remote::without_connection(wait_healthy),
      {},
      "A cluster is healthy when all nodes are alive and connected, all partitions have a leader and enough\n"
      "replicas, no replica is outdated, damaged or misplaced, and no chunk is under-replicated, misplaced or being\n"
      "converted. Copies and shards that are missing only because there are too few nodes do not count.\n"
      "Nothing may be critical for 'vortex doctor', such as full disks. 'vortex status' shows the same verdict.\n"
      "Fails if that takes longer than --timeout."));
  all.push_back(
      cli::declare("Monitoring", "partitions", "", "list metadata partitions", remote::with_cluster(partitions)));
  all.push_back(cli::declare(
      "Monitoring", "df", "[PATH]", "show used and free space", remote::with_cluster(df), {},
      "USED is the size of chunks, METADATA that of directories and of small files, which have no chunks. FREE is "
      "what\n"
      "the nodes would still accept: other programs may use their disks too, and some space is kept for deleting "
      "data.\n"
      "All copies of the data are counted. RECLAIMABLE is the size of deleted data that still takes up space: it is\n"
      "erased after a grace period (reclaim-grace), which becomes shorter when less than a fifth of a disk is free.\n"
      "Files in the trash are a part of USED; their size is shown without copies.\n"
      "\n"
      "FOR FILES is the size of the files that fit into FREE, with the copies or the code of PATH (default: /).\n"
      "Neither includes space that is unusable because the other machines or disks that a chunk needs are full.\n"
      "For a path whose bytes are limited by a quota, the space under that quota is shown instead."));
  return all;
}

}  // namespace vnetfs
