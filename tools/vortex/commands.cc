#include "tools/vortex/commands.h"

#include <algorithm>
#include <iterator>
#include <nlohmann/json.hpp>

#include "tools/backup/backup_commands.h"
#include "tools/cli/help.h"
#include "tools/cli/output.h"
#include "tools/cli/version.h"
#include "tools/commands/mirror_commands.h"
#include "tools/commands/quota_commands.h"
#include "tools/import/import_command.h"
#include "tools/salvage/salvage_command.h"

namespace vnetfs {

namespace {

Status show_completion(const cli::Invocation& invocation, cli::Output& out) {
  const std::string& shell = invocation.arguments[0];
  if (shell != "bash" && shell != "zsh")
    return Error(Code::invalid_argument, "no completion for '" + shell + "': expected bash or zsh");
  std::string script = shell == "bash" ? cli::bash_completion(commands()) : cli::zsh_completion(commands());
  out.text(script);
  out.put("script", script);
  return {};
}

Status show_version(const cli::Invocation&, cli::Output& out) {
  cli::Version built = cli::version();
  out.text(cli::version_line("vortex") + "\n");
  out.put("version", built.version);
  out.put("build_type", built.build_type);
  out.put("compiler", built.compiler);
  return {};
}

}  // namespace

// Help lists the commands in this order, below their groups.
std::vector<cli::Command> commands() {
  std::vector<cli::Command> all;
  for (auto family :
       {transfer_commands,  list_commands,    file_commands,     attribute_commands,    mount_commands,
        cluster_commands,   nodes_commands,   repair_commands,   policy_commands,       policy_apply_commands,
        quota_commands,     removal_commands, settings_commands, tier_commands,         upgrade_commands,
        access_commands,    account_commands, ledger_commands,   ledger_proof_commands, snapshot_commands,
        retention_commands, trash_commands,   dev_commands})
    std::ranges::move(family(), std::back_inserter(all));
  std::ranges::move(backup::backup_commands(), std::back_inserter(all));
  for (auto family : {change_commands, mirror_commands}) std::ranges::move(family(), std::back_inserter(all));
  all.push_back(promote_command());
  all.push_back(salvage::salvage_command());
  for (auto one : {where_command, mounts_command, top_command, metrics_command, doctor_command, jobs_command,
                   bench_command, chunk_command, wal_inspect_command, chunks_inspect_command})
    all.push_back(one());
  all.push_back(cli::declare("Other", "completion", "bash|zsh", "print a shell completion script", show_completion, {},
                             "For the current bash: source <(vortex completion bash)\n"
                             "For zsh, save the output as _vortex in a directory of fpath. Packages install both."));
  all.push_back(cli::declare("Other", "version", "", "show version and build information", show_version));
  all.push_back(recover_command());
  std::ranges::move(webhook_commands(), std::back_inserter(all));
  all.push_back(importer::import_command());
  add_deep_check(all);
  return all;
}

}  // namespace vnetfs
