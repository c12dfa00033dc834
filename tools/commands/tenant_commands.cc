// Commands that manage tenants.
#include <nlohmann/json.hpp>

#include "base/units.h"
#include "net/messages/tenants.h"
#include "node/client/remote/remote_quotas.h"
#include "node/model/access/tenant_names.h"
#include "tools/cli/output.h"
#include "tools/cli/text.h"
#include "tools/cli/text_table.h"
#include "tools/commands/account_commands.h"
#include "tools/commands/quota_commands.h"

namespace vnetfs {

namespace {

struct TenantView {
  net::AccountReport account;
  net::TenantTraffic traffic;
  net::QuotaReport tree{.bytes_max = node::kUnlimited, .files_max = node::kUnlimited};
  std::uint64_t bytes_left = node::kUnlimited;  // also under the quotas above its tree
};

nlohmann::json tenant_json(const TenantView& tenant) {
  auto unless = [](std::uint64_t none, std::uint64_t limit) {
    return limit == none ? nlohmann::json() : nlohmann::json(limit);
  };
  return {{"name", tenant.account.name},
          {"root", tenant.tree.path},
          {"users", tenant.account.memberships.size()},
          {"disabled", tenant.account.disabled},
          {"bytes", tenant.tree.bytes},
          {"bytes_left", unless(node::kUnlimited, tenant.bytes_left)},
          {"files", tenant.tree.files},
          {"quota_bytes", unless(node::kUnlimited, tenant.tree.bytes_max)},
          {"quota_files", unless(node::kUnlimited, tenant.tree.files_max)},
          {"requests_per_s", unless(0, tenant.account.requests_per_s)},
          {"bytes_per_s", unless(0, tenant.account.bytes_per_s)},
          {"tiers", tenant.account.tiers},
          {"requests", tenant.traffic.requests},
          {"bytes_in", tenant.traffic.bytes_in},
          {"bytes_out", tenant.traffic.bytes_out},
          {"throttled", tenant.traffic.throttled}};
}

std::string tenant_limits(const TenantView& tenant) {
  std::string text = tenant.account.disabled ? ", disabled" : "";
  if (tenant.tree.bytes_max != node::kUnlimited) text += ", " + human_size(tenant.tree.bytes_max);
  if (tenant.tree.files_max != node::kUnlimited) text += ", " + std::to_string(tenant.tree.files_max) + " files";
  if (tenant.account.requests_per_s != 0) text += ", " + std::to_string(tenant.account.requests_per_s) + " requests/s";
  if (tenant.account.bytes_per_s != 0) text += ", " + human_size(tenant.account.bytes_per_s) + "/s";
  for (const std::string& tier : tenant.account.tiers) text += ", tier " + tier;
  return text.empty() ? "none" : text.substr(2);
}

Task<Status> measure_tenant(remote::Remote& at, TenantView& tenant) {
  net::QuotaReport& tree = tenant.tree;
  CO_ASSIGN_OR_RETURN(const auto quotas, co_await node::get_quotas(at.files, tree.path, false, at.timeout));
  tenant.bytes_left = node::headroom_under(quotas).left.bytes;
  if (!quotas.empty() && quotas.front().path == tree.path) tree = quotas.front();
  if (tree.counted) co_return Status();
  const net::MeasureTreeRequest request{tree.path};
  CO_ASSIGN_OR_RETURN(const auto size, co_await at.files.call<net::MeasureTree>(request, true, at.timeout));
  tree.bytes = size.bytes;
  tree.files = size.files + size.directories;
  co_return Status();
}

// Prints the table, and returns the same as JSON.
Task<Result<nlohmann::json>> report_tenants(remote::Remote& at, std::vector<net::AccountReport> accounts,
                                            cli::Output& out) {
  net::ReportTrafficRequest request;
  for (const net::AccountReport& account : accounts) request.tenants.push_back(account.name);
  net::ReportTrafficResponse reported;
  if (!accounts.empty()) {
    CO_ASSIGN_OR_RETURN(reported, co_await at.session.ask<net::ReportTraffic>(request, at.timeout));
  }
  reported.traffic.resize(accounts.size());
  nlohmann::json all = nlohmann::json::array();
  TextTable table{"NAME", ">USERS", ">USED", ">FILES", ">REQUESTS", ">IN", ">OUT", ">THROTTLED", "LIMITS"};
  for (std::size_t i = 0; i < accounts.size(); ++i) {
    const std::string& name = accounts[i].name;
    TenantView tenant{accounts[i], reported.traffic[i]};
    tenant.tree.path = node::tenant_root(name);
    const Status measured = co_await measure_tenant(at, tenant);
    if (measured.is(Code::not_found)) {
      out.warn(tenant.tree.path + " is missing; 'vortex tenant set " + name + "' creates it");
    } else if (!measured.ok()) {
      co_return at.failed(remote::Attempt::read, tenant.tree.path, measured.error());
    }
    warn_of_scarce_room(tenant.tree, out);
    all.push_back(tenant_json(tenant));
    table.row({name, std::to_string(tenant.account.memberships.size()), human_size(tenant.tree.bytes),
               std::to_string(tenant.tree.files), std::to_string(tenant.traffic.requests),
               human_size(tenant.traffic.bytes_in), human_size(tenant.traffic.bytes_out),
               std::to_string(tenant.traffic.throttled), tenant_limits(tenant)});
  }
  out.text(table.to_text());
  co_return all;
}

Task<Status> tenant_list(remote::Remote& at, const cli::Invocation&, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(auto accounts, co_await list_accounts(at, net::AccountKind::tenant));
  CO_ASSIGN_OR_RETURN(const nlohmann::json all, co_await report_tenants(at, std::move(accounts), out));
  out.put("tenants", all);
  co_return Status();
}

Task<Status> tenant_show(remote::Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  const auto account = co_await find_account(at, net::AccountKind::tenant, invocation.arguments[0]);
  if (!account.ok()) co_return explain_account(net::AccountKind::tenant, account.error(), out);
  std::vector<net::AccountReport> one(1, *account);
  CO_ASSIGN_OR_RETURN(const nlohmann::json all, co_await report_tenants(at, std::move(one), out));
  for (const auto& field : all.front().items()) out.put(field.key(), field.value());
  co_return Status();
}

Result<std::optional<std::uint64_t>> rate_given(const cli::Invocation& invocation, const std::string& flag) {
  ASSIGN_OR_RETURN(std::optional<std::uint64_t> rate, limit_given(invocation, flag));
  if (rate == 0u) return cli::invalid_value(flag, "0", "a positive limit, or none");
  if (rate == node::kUnlimited) rate = 0;
  return rate;
}

// Gives a new tree its salt. Returns whether the directory is new.
Task<Result<bool>> provide_tree(remote::Remote& at, std::string root) {
  const node::Attributes usual{.mode = 0755};
  auto made = co_await at.names.make_directory(std::string(node::kTenantsDirectory), true, usual, at.timeout);
  if (made.ok()) made = co_await at.names.make_directory(root, false, usual, at.timeout);
  const bool fresh = made.ok();
  if (made.is(Code::exists)) made = co_await at.names.stat(root, false, at.timeout);
  if (made.ok() && made->type != node::FileType::directory) made = Error(Code::not_directory);
  if (!made.ok()) co_return at.failed(remote::Attempt::create, root, made.error());
  node::AttributeChange change;
  if (!fresh && made->salt) co_return false;
  change.salt = 1 + at.env.random().below(UINT64_MAX);
  CO_RETURN_IF_ERROR(co_await at.change(root, false, std::move(change)));
  co_return fresh;
}

Task<Status> tenant_change(net::AccountAction action, remote::Remote& at, const cli::Invocation& invocation,
                           cli::Output& out) {
  net::ChangeAccountRequest request{net::AccountKind::tenant, action, invocation.arguments[0]};
  CO_ASSIGN_OR_RETURN(request.change, account_change_in(invocation));
  CO_ASSIGN_OR_RETURN(request.change.requests_per_s, rate_given(invocation, "--requests"));
  CO_ASSIGN_OR_RETURN(request.change.bytes_per_s, rate_given(invocation, "--bandwidth"));
  CO_ASSIGN_OR_RETURN(const auto bytes, limit_given(invocation, "--quota"));
  CO_ASSIGN_OR_RETURN(const auto files, limit_given(invocation, "--files"));
  auto done = co_await at.session.ask<net::ChangeAccount>(request, at.timeout);
  if (!done.ok()) co_return explain_account(request.kind, done.error(), out);
  const std::string root = node::tenant_root(request.name);
  if (action == net::AccountAction::remove) {
    out.text("its files stay in " + root + "\n");
    co_return Status();
  }
  CO_ASSIGN_OR_RETURN(const bool fresh, co_await provide_tree(at, root));
  if (bytes || files) {
    auto set = co_await node::set_quota(at.names, root, bytes, files, at.timeout);
    if (!set.ok()) co_return at.failed(remote::Attempt::change, root, set.error());
  }
  if (action == net::AccountAction::create && !fresh)
    out.warn(root + " exists, and the tenant gets its files and snapshots; run 'vortex policy apply " + root +
             "', so that new files in its directories share no chunks with others");
  co_return co_await tenant_show(at, invocation, out);
}

}  // namespace

Task<Result<std::vector<node::Finding>>> diagnose_tenants(remote::Remote& at) {
  CO_ASSIGN_OR_RETURN(const auto tenants, co_await list_accounts(at, net::AccountKind::tenant));
  std::vector<node::Finding> findings;
  for (const net::AccountReport& tenant : tenants) {
    const std::string root = node::tenant_root(tenant.name), set = "vortex tenant set " + tenant.name;
    const auto quotas = co_await node::get_quotas(at.files, root, true, at.timeout);
    if (quotas.is(Code::cancelled)) break;
    if (quotas.is(Code::not_found))
      findings.push_back(
          {node::Finding::Severity::warning, "the tree of the tenant " + tenant.name + " is missing", set});
    if (!quotas.ok() || quotas->empty() || quotas->front().path != root) continue;
    const net::QuotaReport& quota = quotas->front();
    const bool bytes = quota.bytes >= quota.bytes_max - quota.bytes_max / 10;
    if (bytes || quota.files >= quota.files_max - quota.files_max / 10)
      findings.push_back({node::Finding::Severity::note,
                          "the tenant " + tenant.name + " has used 90% of its quota or more",
                          set + (bytes ? " --quota SIZE" : " --files N")});
  }
  co_return findings;
}

std::vector<cli::Command> tenant_commands() {
  auto changing = [](net::AccountAction action) {
    return remote::with_cluster(std::bind_front(tenant_change, action));
  };
  std::vector<cli::Flag> flags = {{"--quota", "SIZE", "limit the sum of the sizes of its files, or none"},
                                  {"--files", "N", "limit the number of its files and directories, or none"},
                                  {"--requests", "N", "limit its requests per second, or none"},
                                  {"--bandwidth", "SIZE", "limit the bytes that it transfers per second, or none"},
                                  {"--tiers", "NAME,...", "tiers that it may choose for its files (default: none)"}};
  std::vector<cli::Command> all;
  all.push_back(cli::declare(
      "Access", "tenant create", "NAME", "create a tenant", changing(net::AccountAction::create), flags,
      "A tenant has the tree /tenants/NAME, its own bucket names, and users and groups with names like NAME/ada.\n"
      "Users in its group NAME/admins manage these: 'vortex user create NAME/ada --groups NAME/admins'."));
  flags.insert(flags.end(), {{"--disable", "", "refuse all its users"}, {"--enable", "", "accept them again"}});
  all.push_back(
      cli::declare("Access", "tenant set", "NAME", "change the limits of a tenant", changing(net::AccountAction::set),
                   flags, "Limits hold for all nodes and interfaces together, also for clients that are connected."));
  all.push_back(cli::declare("Access", "tenant remove", "NAME", "remove a tenant with its users, groups and keys",
                             changing(net::AccountAction::remove), {}, "Its files stay."));
  all.push_back(cli::declare(
      "Access", "tenant list", "", "list tenants with their usage and limits", remote::with_cluster(tenant_list), {},
      "Traffic counts from the creation of a tenant. IN includes each copy that a client sends."));
  all.push_back(cli::declare("Access", "tenant show", "NAME", "show the usage and limits of a tenant",
                             remote::with_cluster(tenant_show)));
  return all;
}

}  // namespace vnetfs
