#include "tools/commands/redundancy.h"

#include <algorithm>

#include "base/units.h"
#include "dht/partition/key_space.h"
#include "node/client/health/tolerance.h"
#include "node/client/remote/session.h"
#include "tools/cli/text_table.h"

namespace vnetfs {

namespace {

// Positions of the ring that stand for all chunks.
constexpr std::uint32_t kForecastPositions = 1024;

bool survives_as_much(const net::FailureTolerance& one, const net::FailureTolerance& other) {
  return one.disks >= other.disks && one.machines >= other.machines && one.zones >= other.zones;
}

std::string weaker_metadata_warning(const net::ListMembersResponse& members, const net::FailureTolerance& chunks) {
  const std::string problem = "names and small files survive fewer failures than the code";
  for (std::size_t replicas = members.settings.metadata_replicas + 2; replicas <= net::kMetadataReplicasMax;
       replicas += 2)
    if (survives_as_much(node::majority_tolerance(members, replicas), chunks))
      return problem + "; run 'vortex cluster set metadata-replicas=" + std::to_string(replicas) + "'";
  return problem + ", since they need a majority of their replicas";
}

}  // namespace

Result<CodeForecast> forecast_code(const net::ListMembersResponse& members, const node::FilePolicy& policy) {
  const chunker::CodePolicy code = policy.chunks.code;
  const std::string name = "code=" + chunker::to_string(code);
  const auto shards = static_cast<std::size_t>(code.shards());
  const dht::Ring ring = node::ring_with_lost_nodes(members);
  if (ring.disks() < shards)
    return Error(Code::precondition_failed, name + " needs " + std::to_string(shards) + " disks, but the cluster has " +
                                                std::to_string(ring.disks()));
  CodeForecast forecast{.chunks = node::tolerance_of_owners(ring, kForecastPositions, shards, code.data),
                        .metadata = node::majority_tolerance(members, members.settings.metadata_replicas)};
  if (ring.machines() > 1 && forecast.chunks.machines == 0)
    return Error(Code::precondition_failed, name + " would not survive the failure of a machine: one of the " +
                                                std::to_string(ring.machines()) + " machines would hold more than " +
                                                counted(code.parity, "shard", "shards") + " of a chunk");
  if (!survives_as_much(forecast.metadata, forecast.chunks))
    forecast.warnings.push_back(weaker_metadata_warning(members, forecast.chunks));
  if (ring.zones() > 1 && forecast.chunks.zones == 0) {
    forecast.warnings.push_back(name + " does not survive the failure of a zone; use more parity shards or more zones");
    forecast.spans_zones = Error(Code::precondition_failed, forecast.warnings.back());
  }
  if (policy.chunks.cut.average < node::kCodedBytesMin)
    forecast.warnings.push_back("chunks below " + format_size(node::kCodedBytesMin) +
                                " are not coded; set a larger chunk size");
  return forecast;
}

std::string tolerance_text(const net::FailureTolerance& tolerance, const net::ListMembersResponse& members) {
  std::string text =
      counted(tolerance.disks, "disk", "disks") + ", or " + counted(tolerance.machines, "machine", "machines");
  auto has_zone = [](const net::Member& member) { return !member.location.zone.empty(); };
  if (std::ranges::any_of(members.members, has_zone)) text += ", or " + counted(tolerance.zones, "zone", "zones");
  return text;
}

}  // namespace vnetfs
