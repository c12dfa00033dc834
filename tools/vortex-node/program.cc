#include "tools/vortex-node/program.h"

#include <algorithm>
#include <ostream>

#include "dht/cluster/node_state.h"
#include "tools/cli/text.h"
#include "tools/cli/version.h"
#include "tools/vortex-node/credentials.h"
#include "tools/vortex-node/device.h"
#include "tools/vortex-node/disk_access.h"
#include "tools/vortex-node/environment.h"
#include "tools/vortex-node/grpc_process.h"
#include "tools/vortex-node/node_process.h"
#include "tools/vortex-node/peer_wait.h"
#include "tools/vortex-node/setup.h"
#include "tools/vortex-node/supervisor.h"

namespace vnetfs {

namespace {

Result<int> run_service(NodeSettings settings, const std::vector<std::string>& arguments, std::ostream& out,
                        std::ostream& err) {
  RETURN_IF_ERROR(read_join_from_input(settings));
  RETURN_IF_ERROR(load_encryption_keys(settings));
  RETURN_IF_ERROR(load_peers_secret(settings.node.peers));
  RETURN_IF_ERROR(settings.oidc.load_files());
  RETURN_IF_ERROR(listen_for_grpc(settings));
  LogFiles logs;
  RETURN_IF_ERROR(logs.open(settings.log_file, settings.http_access_log));
  if (settings.supervised) return run_supervisor(std::move(settings), arguments, logs, out, err);
  ASSIGN_OR_RETURN(const DiskFacts facts, inspect_disk(settings.disks.front(), settings.state_dir_or_default(),
                                                       settings.node.encryption.keys));
  // The last disk of a machine keeps its ports and all its nodes.
  if (facts.label.id != 0) return run_supervisor(std::move(settings), arguments, logs, out, err);
  RETURN_IF_ERROR(claim_disk(settings.disks.front(), facts));
  drop_disk_capabilities();
  settings.node.data = facts.directory;
  settings.node.device = facts.device;
  return run_node_process(std::move(settings), logs, nullptr, out, err);
}

// Fails for a data directory that a start would refuse because another version wrote it. Damage is left to the start.
Status check_formats(const std::string& directory, const node::NodeOptions& options) {
  const auto cipher = cipher_of_directory(directory, options.encryption.keys);
  const auto identity = cli::read_text_file(directory + "/identity");
  if (!cipher.ok() || !identity.ok()) return Status();
  const auto state = dht::decode_state(as_bytes(*identity), cipher->get());
  if (state.is(Code::unsupported_version)) return state.error();
  if (!state.ok() || state->cluster.is_zero()) return Status();
  RETURN_IF_ERROR(options.formats.levels.check(state->stored_level()));
  return options.formats.levels.check(state->settings.format_level);
}

// A disk that cannot be read is no error of the settings: the machine starts without it.
Status check_disks(NodeSettings& settings, std::ostream& err) {
  RETURN_IF_ERROR(load_encryption_keys(settings));
  RETURN_IF_ERROR(settings.oidc.load_files());
  if (!settings.grpc.host.empty()) RETURN_IF_ERROR(find_grpc_program());
  const node::EncryptionOptions& encryption = settings.node.encryption;
  for (const DiskSetting& disk : settings.disks) {
    const auto facts = inspect_disk(disk, settings.state_dir_or_default(), encryption.keys);
    if (facts.is(Code::bad_config)) return facts.error();
    if (!facts.ok())
      err << "vortex-node: " << disk.path << " was not checked: " << facts.error().message() << std::endl;
    for (std::size_t part = 0; facts.ok() && part < facts->label.nodes; ++part) {
      Status usable = check_formats(facts->node_directory(part), settings.node);
      if (!usable.ok()) return std::move(usable).error().with_context(facts->node_directory(part));
    }
    if (!facts.ok() || facts->cluster.empty() || encryption.keys.empty() || encryption.allow_unencrypted) continue;
    ASSIGN_OR_RETURN(const auto cipher, cipher_of_directory(facts->directory, encryption.keys));
    if (!cipher) return Error(Code::bad_config, disk.path + " is not encrypted; --allow-unencrypted runs it as it is");
  }
  return Status();
}

}  // namespace

int run_node_program(const std::vector<std::string>& arguments, std::ostream& out, std::ostream& err,
                     const node::ProgramFormats& formats) {
  auto fail = [&err](const Error& error) {
    err << "vortex-node: " << error.message() << std::endl;
    return code_info(error.code()).exit_status;
  };
  if (!arguments.empty() &&
      (arguments.front() == "format" || arguments.front() == "setup" || arguments.front() == "unseal")) {
    const std::vector<std::string> rest(arguments.begin() + 1, arguments.end());
    if (arguments.front() == "format") return run_format_command(rest, out, err);
    const Status done = arguments.front() == "setup" ? run_setup_command(rest, out) : run_unseal_command(rest, out);
    return done.ok() ? 0 : fail(done.error());
  }
  auto settings = read_node_settings(arguments);
  if (!settings.ok()) {
    const int status = fail(settings.error());
    const bool has_file = std::ranges::contains(arguments, "--config");
    if (!has_file) err << "hint: 'vortex-node --help' lists all options" << std::endl;
    return status;
  }
  if (settings->help) {
    out << node_help() << std::flush;
    return 0;
  }
  if (settings->version) {
    out << cli::version_line("vortex-node") << std::endl;
    return 0;
  }
  for (const std::string& name : settings->unknown_variables)
    err << "vortex-node: ignoring " << name << ": there is no such setting; see 'vortex-node --help'" << std::endl;
  if (const Status read = read_founding_variables(settings->node); !read.ok()) return fail(read.error());
  settings->node.formats = formats;
  if (settings->check_syntax) return 0;
  if (settings->check) {
    const Status checked = check_disks(*settings, err);
    return checked.ok() ? 0 : fail(checked.error());
  }
  const Result<int> status = run_service(std::move(*settings), arguments, out, err);
  return status.ok() ? *status : fail(status.error());
}

}  // namespace vnetfs
