// `vortex tier add`, `list` and `remove`.
#include <algorithm>
#include <nlohmann/json.hpp>

#include "net/messages/tiers.h"
#include "tools/cli/output.h"
#include "tools/cli/s3_options.h"
#include "tools/cli/text_table.h"
#include "tools/commands/repeat.h"
#include "tools/commands/shared_commands.h"
#include "tools/remote/cluster_state.h"

namespace vnetfs {

namespace {

using remote::Remote;

net::TierCounts counts_of_tier(const remote::ClusterState& state, const std::string& name) {
  const auto found = std::ranges::find(state.counts.tiers, name, &net::TierCounts::tier);
  return found == state.counts.tiers.end() ? net::TierCounts() : *found;
}

// All nodes keep the certificates. AWS_CA_BUNDLE often names all those of the system, which nodes have themselves.
Status limit_authorities(s3_client::Location& location, const cli::Invocation& invocation, cli::Output& out) {
  constexpr std::size_t kBytesMax = 32 * kKiB;
  if (location.authorities.size() <= kBytesMax) return Status();
  if (invocation.has("--ca-file"))
    return Error(Code::too_large,
                 "--ca-file is larger than " + human_size(kBytesMax) + "; give only the authority of the store");
  out.warn(
      "AWS_CA_BUNDLE is too large for a tier: the nodes trust the certificates of their systems, unless you give "
      "--ca-file");
  location.authorities.clear();
  return Status();
}

Task<Status> tier_add(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  net::AddTierRequest request{invocation.arguments[0], invocation.arguments[1]};
  if (cli::is_s3_url(request.url)) {
    CO_ASSIGN_OR_RETURN(s3_client::Location location, cli::s3_location(invocation, request.url));
    CO_RETURN_IF_ERROR(limit_authorities(location, invocation, out));
    request.url = location.url();
    request.access = encode(location);
  } else if (!request.url.starts_with('/') && !request.url.contains("://")) {
    co_return Error(Code::invalid_argument,
                    "expected s3://BUCKET/PREFIX, or the absolute path of a directory on the nodes");
  }
  const auto added = co_await at.session.ask<net::AddTier>(request, at.timeout);
  if (!added.ok() && request.url.starts_with("http")) out.hint("for S3, write s3://BUCKET --endpoint URL");
  CO_RETURN_IF_ERROR(added);
  out.put("name", request.name);
  out.put("url", request.url);
  out.text("tier " + request.name + " is ready; 'vortex policy set PATH after=30d:" + request.name + "' uses it\n");
  co_return Status();
}

Task<Status> tier_list(Remote& at, const cli::Invocation&, cli::Output& out) {
  const net::ListTiersRequest request;
  CO_ASSIGN_OR_RETURN(const auto listed, co_await at.session.ask<net::ListTiers>(request, at.timeout));
  CO_ASSIGN_OR_RETURN(const remote::ClusterState state, co_await remote::read_cluster_state(at));
  nlohmann::json all = nlohmann::json::array();
  TextTable table{"TIER", "STATE", ">CHUNKS", ">SIZE", "LOCATION"};
  for (const net::ListedTier& tier : listed.tiers) {
    std::string health = tier.removing ? "removing" : "ready";
    for (const net::MaintenanceReport& node : state.maintenance)
      if (std::ranges::count(node.failing_tiers, tier.name) > 0) health = "failing";
    all.push_back({{"name", tier.name}});
    if (state.totals_hidden) {
      table.row({tier.name, "-", "-", "-", "-"});
      continue;
    }
    const net::TierCounts counts = counts_of_tier(state, tier.name);
    all.back().update({{"state", health},
                       {"url", tier.url},
                       {"endpoint", tier.endpoint},
                       {"chunks", counts.chunks},
                       {"bytes", counts.bytes}});
    table.row({tier.name, health, std::to_string(counts.chunks), human_size(counts.bytes),
               tier.url + (tier.endpoint.empty() ? "" : " at " + tier.endpoint)});
  }
  out.put("tiers", all);
  out.put("disk_classes", listed.disk_classes);
  out.text(listed.tiers.empty() ? "no tiers\n" : table.to_text());
  co_return Status();
}

Task<Status> try_tier_removal(Remote& at, net::RemoveTierRequest request) {
  CO_ASSIGN_OR_RETURN(const auto response, co_await at.session.ask<net::RemoveTier>(request, at.timeout));
  if (response.removed) co_return Status();
  CO_ASSIGN_OR_RETURN(const remote::ClusterState state, co_await remote::read_cluster_state(at));
  const std::uint64_t left = counts_of_tier(state, request.name).chunks;
  co_return Error(Code::busy,
                  "tier " + request.name + " still has " +
                      (left > 0 ? counted(left, "chunk", "chunks") : "objects that are deleted or damaged"));
}

Task<Status> tier_remove(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  const net::RemoveTierRequest request{invocation.arguments[0], invocation.has("--force")};
  if (!request.force) {
    CO_ASSIGN_OR_RETURN(const remote::ClusterState state, co_await remote::read_cluster_state(at));
    const std::uint64_t bytes = counts_of_tier(state, request.name).bytes,
                        room = state.space.left(state.default_policy()).for_files;
    if (bytes > room) {
      out.hint("add disks, or move its files elsewhere with 'vortex policy set' and 'vortex policy apply'");
      co_return Error(Code::no_space,
                      "the tier has " + human_size(bytes) + ", and the disks have room for " + human_size(room));
    }
  }
  RepeatedStep step = [&] { return try_tier_removal(at, request); };
  const Status removed = co_await repeat_until_done(at, std::move(step), out);
  if (removed.is(Code::busy))
    out.hint(
        "the cluster continues; repeat the command to finish, or 'vortex tier add' to cancel; --force gives up a lost "
        "store");
  if (!removed.ok()) co_return removed;
  out.put("name", request.name);
  out.text("removed tier " + request.name + "\n");
  co_return Status();
}

}  // namespace

std::vector<cli::Command> tier_commands() {
  return {
      cli::declare(
          "Administration", "tier add", "NAME LOCATION", "add a store for cold data", remote::with_cluster(tier_add),
          cli::s3_options(),
          "LOCATION is s3://BUCKET/PREFIX, a directory that is the same on all machines, or the URL of a plugin.\n"
          "The credentials are taken from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and never shown again.\n"
          "Repeat the command to replace them. All that is sent to the store is encrypted."),
      cli::declare("Administration", "tier list", "", "list the tiers, and what they hold",
                   remote::with_cluster(tier_list)),
      cli::declare("Administration", "tier remove", "NAME", "move the data of a tier back, and remove the tier",
                   remote::with_cluster(tier_remove),
                   {{"--force", "", "remove it at once; files with data in it become unreadable"}},
                   "--force erases nothing in the store. If you add it again with the same name, the files are back.")};
}

}  // namespace vnetfs
