#include <nlohmann/json.hpp>

#include "node/model/notifications/object_event.h"
#include "tools/cli/output.h"
#include "tools/cli/s3_options.h"
#include "tools/cli/text_table.h"
#include "tools/remote/file_text.h"
#include "tools/remote/remote.h"
#include "tools/vortex/commands.h"

namespace vnetfs {

namespace {

Task<Status> set_webhook(remote::Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  net::SetWebhookRequest request;
  net::Webhook& webhook = request.webhook;
  webhook = {invocation.arguments[0], invocation.text("--tenant").value_or(""), invocation.arguments[1]};
  if (webhook.url.empty()) co_return Error(Code::invalid_argument, "the URL is empty");
  if (const auto file = invocation.text("--token-file")) {
    CO_ASSIGN_OR_RETURN(const std::string text, cli::read_option_file(*file == "-" ? "/dev/stdin" : *file));
    webhook.token = text.substr(0, text.find_first_of("\r\n"));
  }
  if (const auto file = invocation.text("--ca-file")) {
    CO_ASSIGN_OR_RETURN(webhook.authorities, cli::read_option_file(*file));
  }
  CO_RETURN_IF_ERROR(co_await at.session.ask<net::SetWebhook>(request, at.timeout));
  out.text(node::webhook_arn(webhook.name) + "\n");
  out.put("arn", node::webhook_arn(webhook.name));
  co_return Status();
}

Task<Status> list_webhooks(remote::Remote& at, const cli::Invocation&, cli::Output& out) {
  const net::ListWebhooksRequest request;
  CO_ASSIGN_OR_RETURN(const auto found, co_await at.session.ask<net::ListWebhooks>(request, at.timeout));
  TextTable table{"NAME", "ARN", "SERVER", "TENANT", "BUCKETS"};
  nlohmann::json all = nlohmann::json::array();
  for (const net::ListedWebhook& each : found.webhooks) {
    const std::string arn = node::webhook_arn(each.name);
    std::string buckets;
    for (const std::string& bucket : each.buckets) buckets += (buckets.empty() ? "" : " ") + bucket;
    table.row({each.name, arn, each.origin, remote::printable(each.tenant), remote::printable(buckets)});
    all.push_back({{"name", each.name},
                   {"arn", arn},
                   {"server", each.origin},
                   {"tenant", each.tenant},
                   {"buckets", each.buckets}});
  }
  out.text(table.to_text());
  out.put("webhooks", std::move(all));
  co_return Status();
}

Task<Status> remove_webhook(remote::Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  net::SetWebhookRequest request{.force = invocation.has("--force")};
  request.webhook.name = invocation.arguments[0];
  CO_RETURN_IF_ERROR(co_await at.session.ask<net::SetWebhook>(request, at.timeout));
  out.put("removed", request.webhook.name);
  co_return Status();
}

}  // namespace

std::vector<cli::Command> webhook_commands() {
  return {
      cli::declare("Administration", "webhook set", "NAME URL", "add or replace a destination for S3 events",
                   remote::with_cluster(set_webhook),
                   {{"--token-file", "FILE", "send the first line of FILE as a bearer token; - is standard input"},
                    {"--ca-file", "FILE", "trust these certificates (default: those of the system)"},
                    {"--tenant", "NAME", "offer it to the buckets of this tenant (default: those of no tenant)"}},
                   "Prints the ARN by which the notification configuration of a bucket names the webhook. Every node\n"
                   "must be able to reach the URL. Its path and the token are never shown again."),
      cli::declare("Administration", "webhook list", "", "list the webhooks, and the buckets that use them",
                   remote::with_cluster(list_webhooks), {},
                   "'vortex doctor' names those that do not accept their events."),
      cli::declare("Administration", "webhook remove", "NAME", "remove a webhook", remote::with_cluster(remove_webhook),
                   {{"--force", "", "also drop the rules that name it, and their pending events"}})};
}

}  // namespace vnetfs
