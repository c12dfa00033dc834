#include "tools/vortex-node/standalone.h"

#include <unistd.h>

#include <filesystem>

#include "tools/cli/local_server.h"
#include "tools/cli/text.h"
#include "tools/vortex-node/disk_access.h"
#include "tools/vortex-node/own_address.h"

namespace vnetfs {

namespace {

// The node writes its key in the background, after it has started. `vortex` cannot read a sealed one, but the
// administrator may have unsealed it to the state directory.
std::string local_key_file(const NodeSettings& settings, const node::Node& node) {
  const std::string suffix = node.is_encrypted() ? kSealedSuffix : "";
  const std::string own = settings.node.data + "/root.key" + suffix, unsealed = settings.state_dir + "/root.key";
  return node.is_encrypted() && !settings.state_dir.empty() && ::access(unsealed.c_str(), R_OK) == 0 ? unsealed : own;
}

Task<Result<net::Login>> read_root_login(node::Node& node, std::string name) {
  CO_ASSIGN_OR_RETURN(net::AccessKey key, co_await node.find_access_key(std::move(name)));
  co_return std::move(key.login);
}

Task<std::string> describe_root_key(const NodeSettings& settings, node::Node& node, bool shows_secrets) {
  Result<net::Login> login = Code::not_found;
  if (node.has_created_cluster()) login = co_await read_root_login(node, settings.node.root_login.name);
  if (!login.ok() || login->name.empty())
    co_return "  Access key  unchanged: VORTEX_ROOT_* and VORTEX_BUCKETS apply only to a new cluster\n";
  std::string secret = shows_secrets ? login->password : "print it with: vortex key show " + login->name;
  if (login->password == settings.node.root_login.password) secret = "as in VORTEX_ROOT_SECRET_KEY";
  co_return "  Access key  " + login->name + "\n  Secret key  " + secret + "\n";
}

}  // namespace

void leave_client_config(Log& log, const NodeSettings& settings, const node::Node& node) {
  const auto path = cli::local_server_config(cli::process_environment());
  if (!path || !settings.node.local_admin || !settings.node.first_of_machine) return;
  Address address = local_address(settings.node.listen);
  if (address.port == 0) address.port = node.address().port;
  nlohmann::json config = {{"connect", address.to_string()}, {"key", local_key_file(settings, node)}};
  if (settings.node.transport == net::Transport::plain) config["transport"] = "plain";
  const std::string text = to_json_text(config);
  if (const auto old = cli::read_text_file(*path); old.ok() && *old == text) return;
  std::error_code ignored;  // saving reports it
  std::filesystem::create_directories(std::filesystem::path(*path).parent_path(), ignored);
  const Status saved = save_text_file(*path, text);
  if (!saved.ok())
    log.info("node", "vortex needs a configuration, or --connect and --key", Field("why", saved.error()));
}

Task<std::string> describe_server(const NodeSettings& settings, node::Node& node, Address http, std::size_t own_nodes) {
  const bool shows_secrets = node.has_created_cluster() && ::isatty(STDOUT_FILENO) == 1;
  if (is_wildcard(http.host)) http.host = node.address().host;
  const std::string url = (settings.http_certificate.empty() ? "http://" : "https://") + http.to_string();
  std::string text = "\n\n";
  if (node.has_created_cluster())
    text +=
        "Created a new, empty cluster in " + settings.node.data +
        ".\n"
        "If this machine had data or belonged to a cluster, stop now: mount its disk, or empty it and use --join.\n\n";
  text += "  S3, WebDAV  " + url + "\n  Console     " + url + "/_/\n";
  const std::string key = co_await describe_root_key(settings, node, shows_secrets);
  text += key;
  if (!settings.creates_if_empty) co_return text;
  if (node.member_count() > own_nodes)
    co_return text + "\nThe cluster has other members. Replace --standalone with --http " + settings.http.to_string() +
        ",\nso that an empty disk is an error instead of a new cluster.\n";
  if (node.address().is_loopback())
    text += "\nOther machines cannot reach " + node.address().to_string() +
            ": set --listen or --advertise before you add one.\n";
  text += "\nAll data is on this machine, and does not survive its loss. To add a machine, run there";
  Result<std::string> token = Code::not_found;
  if (shows_secrets) token = co_await node.read_credential("join.token");
  if (token.ok()) co_return text + " within an hour:\n  " + cli::join_command(*token);
  co_return text + " what this prints:\n  vortex token create --command\n";
}

}  // namespace vnetfs
