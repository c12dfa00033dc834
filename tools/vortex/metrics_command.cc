// `vortex metrics`: the metrics of a node for Prometheus.
#include <nlohmann/json.hpp>
#include <optional>

#include "net/messages/status.h"
#include "tools/cli/output.h"
#include "tools/commands/node_arguments.h"
#include "tools/remote/remote.h"
#include "tools/vortex/commands.h"

namespace vnetfs {

namespace {

using remote::Remote;

Task<Result<net::StatusReport>> read_metrics(Remote& from, std::optional<std::string> node) {
  net::ReportStatusRequest request(net::status::kMetrics, false);
  if (!node) co_return co_await from.session.ask<net::ReportStatus>(request, from.timeout);
  CO_ASSIGN_OR_RETURN(net::Member member, member_named(from.session.members(), *node));
  net::Target target(member.id, member.address);
  auto reply = co_await from.session.peers().call<net::ReportStatus>(target, request, net::CallOptions(from.timeout));
  if (!reply.ok()) co_return std::move(reply).error().with_context("node " + member.name());
  co_return std::move(reply->response);
}

Task<Status> metrics(Remote& from, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(net::StatusReport response, co_await read_metrics(from, invocation.text("--node")));
  out.text(response.metrics);
  out.put("text", std::move(response.metrics));
  co_return Status();
}

}  // namespace

cli::Command metrics_command() {
  return cli::declare(
      "Monitoring", "metrics", "", "print the metrics of a node for Prometheus", remote::with_cluster(metrics),
      {{"--node", "NODE", "print the metrics of this node"}},
      "The output is in Prometheus' text format. Without --node, the node that the command connects to is asked.");
}

}  // namespace vnetfs
