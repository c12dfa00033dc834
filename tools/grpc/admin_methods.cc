// Quotas, the status of the cluster, its nodes, and access keys.
#include "net/messages/admin.h"
#include "node/api/operations.h"
#include "node/client/remote/list_keys.h"
#include "node/client/remote/remote_quotas.h"
#include "tools/grpc/methods.h"

namespace vnetfs::rpc {

namespace {

static_assert(static_cast<int>(vortex::NodeHealth::dead) == pb::NodeInfo::DEAD);
static_assert(static_cast<int>(vortex::NodeState::evicted) == pb::NodeInfo::EVICTED);

Task<Status> set_quota(Context& context, const pb::SetQuotaRequest& request, pb::Empty&) {
  const pb::Amount& limits = request.limits();
  return node::without_response(node::set_quota(
      context.client.names, from_utf8(request.path()), limits.has_bytes() ? limits.bytes() : node::kUnlimited,
      limits.has_files() ? limits.files() : node::kUnlimited, context.timeout));
}

Task<Status> describe_quotas(Task<Result<std::vector<net::QuotaReport>>> reading, pb::Quotas& into) {
  CO_ASSIGN_OR_RETURN(auto reports, co_await std::move(reading));
  for (const vortex::Quota& quota : vortex::quotas_of(std::move(reports))) {
    pb::Quota& out = *into.add_quotas();
    out.set_path(to_utf8(quota.path));
    if (quota.limits.bytes) out.mutable_limits()->set_bytes(*quota.limits.bytes);
    if (quota.limits.files) out.mutable_limits()->set_files(*quota.limits.files);
    if (!quota.usage) continue;
    out.mutable_usage()->set_bytes(quota.usage->bytes);
    out.mutable_usage()->set_files(quota.usage->files);
  }
  co_return Status();
}

Task<Status> get_quotas(Context& context, const pb::PathRequest& request, pb::Quotas& response) {
  const std::string path = from_utf8(request.path());
  return describe_quotas(node::get_quotas(context.client.files, path, false, context.timeout), response);
}

Task<Status> list_quotas(Context& context, const pb::Empty&, pb::Quotas& response) {
  return describe_quotas(node::list_quotas(context.client.files, context.timeout), response);
}

Task<Status> get_space(Context& context, const pb::PathRequest& request, pb::Space& response) {
  CO_ASSIGN_OR_RETURN(const vortex::Space space, co_await vortex::space_in(context.client, from_utf8(request.path())));
  response.set_total(space.total);
  response.set_available(space.available);
  response.set_available_for_files(space.available_for_files);
  if (space.files_available) response.set_files_available(*space.files_available);
  co_return Status();
}

void describe_node(const vortex::NodeInfo& member, pb::NodeInfo& into) {
  into.set_id(member.id);
  into.set_name(member.name);
  into.set_address(member.address);
  into.set_machine(member.machine);
  into.set_zone(member.zone);
  into.set_health(static_cast<pb::NodeInfo::Health>(member.health));
  into.set_state(static_cast<pb::NodeInfo::State>(member.state));
  into.set_maintenance(member.maintenance);
  into.set_capacity(member.capacity);
  into.set_used(member.used);
}

Task<Status> get_status(Context& context, const pb::Empty&, pb::ClusterStatus& response) {
  CO_ASSIGN_OR_RETURN(const auto summary, co_await node::read_cluster_summary(context.client.session, context.timeout));
  const vortex::ClusterStatus status = vortex::cluster_status_of(summary);
  response.set_cluster_id(status.cluster_id);
  response.set_healthy(status.healthy);
  for (const std::string& problem : status.problems) response.add_problems(to_utf8(problem));
  for (const vortex::NodeInfo& member : status.nodes) describe_node(member, *response.add_nodes());
  response.mutable_tolerates()->set_disks(status.tolerates.disks);
  response.mutable_tolerates()->set_machines(status.tolerates.machines);
  response.mutable_tolerates()->set_zones(status.tolerates.zones);
  response.set_partitions(status.partitions);
  response.set_partitions_without_leader(status.partitions_without_leader);
  response.set_chunks(status.chunks);
  response.set_chunks_underreplicated(status.chunks_underreplicated);
  response.set_chunks_misplaced(status.chunks_misplaced);
  response.set_bytes_stored(status.bytes_stored);
  response.set_bytes_capacity(status.bytes_capacity);
  co_return Status();
}

template <class Method>
Task<Status> change_nodes(Context& context, const pb::NodesRequest& given, typename Method::Request request) {
  for (const std::string& id : given.nodes())
    if (!from_hex(id, request.ids.emplace_back().bytes))
      co_return Error(Code::invalid_argument, "\"" + id + "\" is not the id of a node");
  request.force = given.force();
  co_return co_await node::without_response(context.client.session.ask<Method>(request, context.timeout));
}

template <net::MembershipState state>
Task<Status> set_state(Context& context, const pb::NodesRequest& request, pb::Empty&) {
  return change_nodes<net::SetMembershipState>(context, request, {.state = state});
}

template <bool maintenance>
Task<Status> set_maintenance(Context& context, const pb::NodesRequest& request, pb::Empty&) {
  return change_nodes<net::SetMaintenance>(context, request, {.maintenance = maintenance});
}

Task<Status> create_token(Context& context, const pb::CreateTokenRequest& request, pb::JoinToken& response) {
  constexpr std::uint64_t kDay = 86'400;
  const net::CreateTokenRequest asked{.uses = std::max(request.uses(), 1U),
                                      .life_s = request.life_seconds() == 0 ? kDay : request.life_seconds()};
  CO_ASSIGN_OR_RETURN(const auto made, co_await context.client.session.ask<net::CreateToken>(asked, context.timeout));
  response.set_token(made.token);
  co_return Status();
}

Task<Status> create_key(Context& context, const pb::CreateKeyRequest& request, pb::NewKey& response) {
  net::CreateKeyRequest asked{.label = request.label(), .user = request.user(), .life_s = request.life_seconds()};
  for (const std::string& rule : request.rules()) asked.rules.push_back(from_utf8(rule));
  CO_ASSIGN_OR_RETURN(const auto made, co_await context.client.session.ask<net::CreateKey>(asked, context.timeout));
  CO_ASSIGN_OR_RETURN(const auto key, node::AccessKeyText::parse(made.key));
  response.set_id(made.id);
  response.set_key(made.key);
  response.set_s3_secret(node::s3_secret_of(key.secret));
  co_return Status();
}

Task<Status> list_keys(Context& context, const pb::Empty&, pb::Keys& response) {
  CO_ASSIGN_OR_RETURN(const auto listed, co_await node::list_access_keys(context.client.session, context.timeout));
  for (const net::KeyReport& key : listed) {
    pb::KeyInfo& out = *response.add_keys();
    out.set_id(key.id);
    out.set_label(to_utf8(key.label));
    out.set_user(to_utf8(key.user));
    for (const std::string& rule : key.rules) out.add_rules(to_utf8(rule));
    set_time(*out.mutable_created(), key.created_ns);
    if (key.expires_ns != 0) set_time(*out.mutable_expires(), key.expires_ns);
  }
  co_return Status();
}

Task<Status> revoke_key(Context& context, const pb::RevokeKeyRequest& request, pb::Empty&) {
  return node::without_response(context.client.session.ask<net::RevokeKey>({request.id()}, context.timeout));
}

}  // namespace

Methods admin_methods() {
  return {{"Files/GetQuotas", unary(get_quotas)},
          {"Files/GetSpace", unary(get_space)},
          {"Admin/SetQuota", unary(set_quota)},
          {"Admin/ListQuotas", unary(list_quotas)},
          {"Admin/GetStatus", unary(get_status)},
          {"Admin/Drain", unary(set_state<net::MembershipState::draining>)},
          {"Admin/Undrain", unary(set_state<net::MembershipState::active>)},
          {"Admin/StartMaintenance", unary(set_maintenance<true>)},
          {"Admin/StopMaintenance", unary(set_maintenance<false>)},
          {"Admin/CreateToken", unary(create_token)},
          {"Admin/CreateKey", unary(create_key)},
          {"Admin/ListKeys", unary(list_keys)},
          {"Admin/RevokeKey", unary(revoke_key)}};
}

}  // namespace vnetfs::rpc
