#include "tools/console/command_api.h"

#include <algorithm>
#include <sstream>

#include "base/deadline.h"
#include "net/http/digest.h"
#include "tools/cli/output.h"
#include "tools/commands/mirror_commands.h"
#include "tools/commands/quota_commands.h"
#include "tools/commands/shared_commands.h"
#include "tools/commands/trash_commands.h"
#include "tools/remote/remote.h"

namespace vnetfs::console {

namespace {

using Effect = ApiCommand::Effect;

constexpr std::size_t kCommandsAtOnce = 32;
// Then a command is stopped as by Ctrl-C. Removing a large directory takes long.
constexpr std::pair<const char*, const char*> kPasswordHeaders[] = {{"x-vortex-password", kPasswordValue},
                                                                    {"x-vortex-old-password", kOldPasswordValue}};
constexpr Duration kCommandTime = seconds(30), kFileCommandTime = std::chrono::minutes(10);
// Limits the output of `where`: the result is collected in the memory of the node.
constexpr const char* kChunksShown = "1000";
// The items of the trash are limited because they are collected in the memory of the node, too.
constexpr std::size_t kTrashListedMax = 1000, kTrashRestoredMax = 20'000;

struct Offered {
  const char* name;
  Effect effect;
  std::vector<std::string> flags = {};
};

// Nothing here may use files of the node's machine, or return a result without a limit.
const Offered kOfferedCommands[] = {
    {"status", Effect::none},
    {"nodes", Effect::none},
    {"ring", Effect::none, {"--with", "--without"}},
    {"doctor", Effect::none},
    {"df", Effect::none},
    {"partitions", Effect::none},
    {"events", Effect::none, {"--count"}},
    {"jobs", Effect::none},
    {"where", Effect::none},
    {"ledger show", Effect::none, {"--last", "--before"}},
    {"ledger checkpoint", Effect::none},
    {"policy get", Effect::none},
    {"repair status", Effect::none},
    {"rebalance status", Effect::none},
    {"scrub status", Effect::none},
    {"key list", Effect::none},
    {"key show", Effect::none},
    {"token list", Effect::none},
    {"trash list", Effect::none, {"--since"}},
    {"mkdir", Effect::files, {"--parents"}},
    {"mv", Effect::files, {"--no-clobber"}},
    {"rm", Effect::files, {"--recursive"}},
    {"policy set", Effect::files, {"--force"}},
    {"trash restore", Effect::files, {"--since", "--id", "--to"}},
    {"trash empty", Effect::files},
    {"du", Effect::none},
    {"quota get", Effect::none},
    {"quota list", Effect::none},
    {"quota set", Effect::files, {"--bytes", "--files"}},
    {"quota remove", Effect::files},
    {"snapshot list", Effect::none},
    {"snapshot create", Effect::files},
    {"snapshot delete", Effect::files},
    {"drain", Effect::cluster, {"--force"}},
    {"undrain", Effect::cluster},
    {"evict", Effect::cluster, {"--force"}},
    {"maintenance start", Effect::cluster, {"--force"}},
    {"maintenance stop", Effect::cluster},
    {"cluster get", Effect::none},
    {"cluster set", Effect::cluster, {"--force", "--no-wait"}},
    {"repair pause", Effect::cluster},
    {"repair resume", Effect::cluster, {"--anyway"}},
    {"rebalance pause", Effect::cluster},
    {"rebalance resume", Effect::cluster},
    {"rebalance rate", Effect::cluster},
    {"scrub start", Effect::cluster},
    {"mirror status", Effect::none},
    {"mirror pause", Effect::cluster},
    {"mirror resume", Effect::cluster, {"--rate", "--points"}},
    {"key create", Effect::cluster, {"--label", "--user", "--expires"}},
    {"key set", Effect::cluster, {"--label", "--expires", "--no-rules"}},
    {"user list", Effect::none},
    {"user show", Effect::none},
    {"user create", Effect::cluster, {"--uid", "--groups", "--home"}},
    {"user set",
     Effect::cluster,
     {"--uid", "--groups", "--home", "--no-rules", "--no-password", "--disable", "--enable"}},
    {"user remove", Effect::cluster},
    {"tenant list", Effect::none},
    {"tenant create", Effect::cluster, {"--quota", "--files", "--requests", "--bandwidth", "--tiers"}},
    {"tenant set",
     Effect::cluster,
     {"--quota", "--files", "--requests", "--bandwidth", "--tiers", "--disable", "--enable"}},
    {"tenant remove", Effect::cluster},
    {"group list", Effect::none},
    {"group create", Effect::cluster, {"--gid"}},
    {"group set", Effect::cluster, {"--gid", "--no-rules"}},
    {"group remove", Effect::cluster},
    {"retention get", Effect::none},
    {"retention set", Effect::files, {"--mode", "--for", "--bypass-governance"}},
    {"retention hold", Effect::files},
    {"key revoke", Effect::cluster},
    {"token create", Effect::cluster, {"--uses", "--expires"}},
    {"token revoke", Effect::cluster}};

std::vector<cli::Command> declared_commands() {
  std::vector<cli::Command> all = {doctor_command(), jobs_command(), where_command()};
  for (auto family : {access_commands, account_commands, retention_commands, cluster_commands, file_commands,
                      nodes_commands, policy_commands, removal_commands, settings_commands, repair_commands,
                      list_commands, quota_commands, snapshot_commands, ledger_commands, mirror_commands})
    std::ranges::move(family(), std::back_inserter(all));
  TrashCommandOptions trash{.listed_max = kTrashListedMax, .restored_max = kTrashRestoredMax};
  std::ranges::move(trash_commands_with(trash), std::back_inserter(all));
  return all;
}

Task<Status> run_command(const ApiCommand& command, remote::Remote& remote, const cli::Invocation& invocation,
                         cli::Output& out) {
  // Decisions about nodes need their present state; the connection is old.
  if (command.effect == Effect::cluster) CO_RETURN_IF_ERROR(co_await remote.session.refresh(remote.timeout));
  co_return co_await remote::run_connected(command.command, remote, invocation, out);
}

}  // namespace

Result<cli::Invocation> invocation_of(const ApiCommand& command, const http::HttpFields& query) {
  const cli::Command& declared = command.command;
  cli::Invocation invocation;
  for (const http::HttpField& field : query) {
    if (field.name == "arg") {
      invocation.arguments.push_back(field.value);
      continue;
    }
    const std::string name = "--" + field.name;
    const auto flag = std::ranges::find(declared.flags, name, &cli::Flag::name);
    if (flag == declared.flags.end() || std::ranges::count(command.flags, name) == 0)
      return Error(Code::invalid_argument, "'" + declared.name + "' has no parameter '" + field.name + "'");
    // Otherwise "force=false" would force.
    if (flag->value.empty() && !field.value.empty() && field.value != "true")
      return Error(Code::invalid_argument, "the parameter '" + field.name + "' must be true or left out");
    invocation.set(name, field.value);
  }
  const std::size_t count = invocation.arguments.size();
  if (count < declared.arguments_min || count > declared.arguments_max)
    return Error(Code::invalid_argument, "wrong number of parameters 'arg' for '" + declared.name + "'");
  if (declared.name == "where") invocation.set("--count", kChunksShown);
  return invocation;
}

CommandApi::CommandApi(Env& env) : env_(env), running_(env.loop(), kCommandsAtOnce) {
  const std::vector<cli::Command> declared = declared_commands();
  for (const Offered& offered : kOfferedCommands) {
    std::string name = offered.name;
    const auto command = std::ranges::find(declared, name, &cli::Command::name);
    CHECK(command != declared.end());
    std::ranges::replace(name, ' ', '/');
    commands_[name] = ApiCommand{*command, offered.effect, offered.flags};
  }
}

const ApiCommand* CommandApi::find(const std::string& name) const {
  auto found = commands_.find(name);
  return found == commands_.end() ? nullptr : &found->second;
}

Task<gateway::Reply> CommandApi::run(const ApiCommand& command, ApiRequest& request) {
  auto invocation = invocation_of(command, request.head.query);
  if (!invocation.ok()) co_return error_reply(invocation.error());
  // Passwords are not in the query, which proxies log.
  for (const auto& [header, option] : kPasswordHeaders)
    if (const std::string_view password = request.head.header(header); !password.empty())
      invocation->set(option, std::string(as_text(from_base64(password).value_or(ByteVector()))));
  auto permit = co_await running_.acquire(request.client, 1);
  if (!permit.ok()) co_return error_reply(permit.error());
  std::ostringstream text;
  cli::Output out(true, text, text);
  remote::Remote remote(request.client, kApiTimeout);
  remote.versions = &request.tree;
  const Duration limit = command.effect == Effect::files ? kFileCommandTime : kCommandTime;
  const Status done = co_await with_timeout(env_, limit, run_command(command, remote, *invocation, out));
  out.finish(done);
  co_return json_reply(std::move(text).str(), done.ok() ? 200 : http_status(done.error().code()));
}

}  // namespace vnetfs::console
