// Admin.
#include <algorithm>

#include "net/messages/access.h"
#include "node/api/core.h"
#include "node/api/operations.h"
#include "node/client/health/assessment.h"
#include "node/client/remote/list_keys.h"

namespace vortex {
namespace {

using node::ClientParts;

static_assert(static_cast<int>(NodeHealth::dead) == static_cast<int>(max_enum_value(net::Health())));
static_assert(static_cast<int>(NodeState::evicted) == static_cast<int>(max_enum_value(net::MembershipState())));

NodeInfo node_info_of(const net::Member& member, const std::vector<net::NodeReport>& reports) {
  const auto report = std::ranges::find(reports, member.id, &net::NodeReport::id);
  return {.id = member.id.hex(),
          .name = member.name(),
          .address = member.address.to_string(),
          .machine = member.location.machine,
          .zone = member.location.zone,
          .health = static_cast<NodeHealth>(member.health),
          .state = static_cast<NodeState>(member.state),
          .maintenance = member.maintenance,
          .capacity = member.capacity,
          .used = report == reports.end() ? 0 : report->used};
}

Error negative_expiry() { return to_public({vnetfs::Code::invalid_argument, "`expires_after` must not be negative"}); }

template <class Method>
auto request_to(typename Method::Request request) {
  return [request](ClientParts& parts) { return parts.session.ask<Method>(request, parts.timeout); };
}

template <class Method>
Status change_nodes(node::Engine& engine, const std::vector<std::string>& nodes, typename Method::Request request) {
  for (const std::string& text : nodes) {
    const std::optional<NodeId> id = NodeId::from_hex(text);
    if (!id) return to_public({vnetfs::Code::invalid_argument, "'" + text + "' is not the complete id of a node"});
    request.ids.push_back(*id);
  }
  return public_result<void>(engine.run<net::ChangedMembers>(request_to<Method>(std::move(request))));
}

}  // namespace

ClusterStatus cluster_status_of(const node::ClusterSummary& summary) {
  const net::FailureTolerance tolerates = summary.tolerates();
  const node::Assessment health = node::assess(summary);
  ClusterStatus status{.cluster_id = summary.members.cluster.hex(),
                       .healthy = health.healthy(),
                       .tolerates = {tolerates.disks, tolerates.machines, tolerates.zones},
                       .partitions = summary.members.settings.partitions,
                       .partitions_without_leader = summary.without_leader,
                       .chunks = summary.counts.chunks,
                       .chunks_underreplicated = summary.under_replicated(),
                       .chunks_misplaced = summary.counts.misplaced,
                       .bytes_stored = summary.bytes_stored,
                       .bytes_capacity = summary.bytes_capacity};
  if (!status.healthy) status.problems.push_back(health.problem());
  for (const net::Problem& problem : summary.problems) status.problems.push_back(problem.text);
  for (const net::Member& member : summary.members.members) status.nodes.push_back(node_info_of(member, summary.nodes));
  return status;
}

Result<NewKey> new_key_of(const net::CreateKeyResponse& made) {
  const auto parsed = node::AccessKeyText::parse(made.key);
  if (!parsed.ok()) return to_public(parsed.error());
  return NewKey{.id = made.id, .key = made.key, .s3_secret = node::s3_secret_of(parsed->secret)};
}

std::vector<KeyInfo> keys_of(const std::vector<net::KeyReport>& listed) {
  std::vector<KeyInfo> keys;
  for (const net::KeyReport& key : listed) {
    keys.push_back({key.id, key.label, key.user, key.rules, time_of(key.created_ns)});
    if (key.expires_ns != 0) keys.back().expires = time_of(key.expires_ns);
  }
  return keys;
}

Result<ClusterStatus> Admin::status() {
  auto make = [](ClientParts& parts) { return node::read_cluster_summary(parts.session, parts.timeout); };
  return core_->run<ClusterStatus>(make, cluster_status_of);
}

Status Admin::drain(std::vector<std::string> nodes, bool force) {
  return change_nodes<net::SetMembershipState>(*core_->engine, nodes,
                                               {.state = net::MembershipState::draining, .force = force});
}

Status Admin::undrain(std::vector<std::string> nodes) {
  return change_nodes<net::SetMembershipState>(*core_->engine, nodes, {.state = net::MembershipState::active});
}

Status Admin::set_maintenance(std::vector<std::string> nodes, bool maintenance, bool force) {
  return change_nodes<net::SetMaintenance>(*core_->engine, nodes, {.maintenance = maintenance, .force = force});
}

Result<std::string> Admin::create_token(std::uint32_t uses, std::chrono::seconds expires_after) {
  if (expires_after.count() < 0) return negative_expiry();
  auto make = request_to<net::CreateToken>({.uses = uses, .life_s = static_cast<std::uint64_t>(expires_after.count())});
  return core_->run<std::string>(make, [](const net::CreateTokenResponse& made) { return made.token; });
}

Result<NewKey> Admin::create_key(KeyOptions options) {
  if (options.expires_after.count() < 0) return negative_expiry();
  const net::CreateKeyRequest request{.rules = options.rules,
                                      .label = options.label,
                                      .user = options.user,
                                      .life_s = static_cast<std::uint64_t>(options.expires_after.count())};
  return core_->run<NewKey>(request_to<net::CreateKey>(request), new_key_of);
}

Result<std::vector<KeyInfo>> Admin::list_keys() {
  auto list = [](ClientParts& parts) { return node::list_access_keys(parts.session, parts.timeout); };
  return core_->run<std::vector<KeyInfo>>(list, keys_of);
}

Status Admin::revoke_key(std::string id) { return core_->run<void>(request_to<net::RevokeKey>({std::move(id)})); }

}  // namespace vortex
