#include "tools/vortex-node/setup.h"

#include <pwd.h>
#include <unistd.h>

#include <filesystem>
#include <ostream>

#include "net/join_token.h"
#include "tools/cli/text.h"
#include "tools/vortex-node/disk_access.h"
#include "tools/vortex-node/own_address.h"
#include "tools/vortex-node/supervisor.h"

namespace vnetfs {

namespace {

constexpr const char* kServiceConfig = "/etc/vortex/node.json";

Status give_to_service(const std::string& path) {
  const passwd* user = ::getpwnam("vortex");
  if (user == nullptr || ::geteuid() != 0 || ::lchown(path.c_str(), user->pw_uid, user->pw_gid) == 0) return Status();
  return Error(Code::io_error, "cannot give " + path + " to the user vortex: " + std::strerror(errno));
}

Status make_service_directory(const std::string& path) {
  std::error_code error;
  if (std::filesystem::create_directories(path, error)) return give_to_service(path);
  return error ? Error(Code::io_error, "cannot create " + path + ": " + error.message()) : Status();
}

Status set_up_disks(const NodeSettings& settings) {
  bool has_cluster = false;
  std::vector<std::string> directories = {settings.state_dir_or_default()};
  for (const DiskSetting& disk : settings.disks) {
    for (const std::string hidden : {"/tmp", "/var/tmp", "/home", "/root"})
      if (settings.config.empty() && is_within(disk.path, hidden))
        return Error(Code::bad_config, "the service cannot see " + hidden + ": mount the disk below /mnt or /srv");
    ASSIGN_OR_RETURN(const DiskFacts facts,
                     inspect_disk(disk, settings.state_dir_or_default(), settings.node.encryption.keys));
    has_cluster = has_cluster || !facts.cluster.empty();
    if (facts.device.empty()) directories.push_back(disk.path);
    if (!disk.meta_dir.empty()) directories.push_back(disk.meta_dir);
  }
  if (has_cluster && settings.node.create)
    return Error(Code::exists, "a disk already belongs to a cluster: omit --create");
  if (!has_cluster && !settings.node.create && settings.node.join.empty() && settings.node.peers.list.empty())
    return Error(Code::bad_config, "use --create on the first machine, and --join TOKEN on the others");
  for (const std::string& directory : directories) RETURN_IF_ERROR(make_service_directory(directory));
  return Status();
}

Status save_join_token(std::string token, const std::string& path) {
  if (!token.starts_with("vxjoin")) {
    auto text = cli::read_text_file(token);
    if (!text.ok()) return Error(Code::bad_config, "setting \"join\": neither a join token nor a readable file");
    token = std::move(*text);
  }
  ASSIGN_OR_RETURN(const net::JoinToken parsed, net::JoinToken::parse(token));
  RETURN_IF_ERROR(save_text_file(path, parsed.to_text() + "\n"));
  return give_to_service(path);
}

// Names a node of each disk, since any may be down.
nlohmann::json local_client_config(const NodeSettings& settings, const std::string& key_directory) {
  nlohmann::json client = {{"key", key_directory + "/root.key"}};
  if (settings.node.transport == net::Transport::plain) client["transport"] = "plain";
  Address address = local_address(settings.node.listen);
  for (std::size_t i = 0; i < settings.disks.size(); ++i, ++address.port)
    client["connect"].push_back(address.to_string());
  return client;
}

}  // namespace

Status run_setup_command(const std::vector<std::string>& arguments, std::ostream& out) {
  ASSIGN_OR_RETURN(NodeSettings settings, read_node_settings(arguments, ConfigFile::ignore));
  if (settings.help || settings.version) {
    out << node_help();
    return Status();
  }
  RETURN_IF_ERROR(read_join_from_input(settings));
  std::error_code error;
  const auto file = std::filesystem::absolute(settings.config.empty() ? kServiceConfig : settings.config, error);
  const std::string directory = file.parent_path(), state = settings.state_dir_or_default();
  if (std::filesystem::exists(file, error))
    return Error(Code::exists,
                 file.string() + " exists: edit it and run 'systemctl reload vortex-node', or remove it first");
  if (::access(directory.c_str(), W_OK) != 0)
    return Error(Code::io_error, "cannot write to " + directory + ": " + std::strerror(errno) +
                                     ". Install the package, and run setup as root");
  nlohmann::json config = nlohmann::json::parse(settings.given_json);
  for (const char* once : {"create", "check", "check-syntax", "config", "new-root-key", "accept-old-data"})
    config.erase(once);
  for (const nlohmann::json& disk : config["data"])
    if (!disk.get<std::string>().starts_with('/'))
      return Error(Code::bad_config, "setting \"data\": use absolute paths");
  for (const char* name : {"encryption-key", "old-encryption-key", "cluster-secret-file"})
    if (config.contains(name)) config[name] = normal_path(config[name].get<std::string>());
  RETURN_IF_ERROR(load_encryption_keys(settings));
  const bool encrypted = !settings.node.encryption.keys.empty();
  const std::string key_directory = encrypted ? directory : state;
  RETURN_IF_ERROR(set_up_disks(settings));
  config["machine"] = settings.node.location.machine;
  config["state-dir"] = state;
  if (settings.node.peers.list.empty() || !settings.node.join.empty()) config["join"] = directory + "/join.token";
  if (!settings.node.join.empty()) RETURN_IF_ERROR(save_join_token(settings.node.join, directory + "/join.token"));
  std::filesystem::remove(state + kCreateRequestFile, error);
  if (settings.node.create) RETURN_IF_ERROR(save_text_file(state + kCreateRequestFile, ""));
  RETURN_IF_ERROR(
      save_text_file(directory + "/client.json", to_json_text(local_client_config(settings, key_directory)), 0644));
  RETURN_IF_ERROR(save_text_file(file, to_json_text(config), 0644));
  out << "Wrote " << file.string() << ". Start the service:\n\n    systemctl enable --now vortex-node\n";
  if (encrypted)
    out << "\nThe user vortex must be able to obtain the encryption key. Keep a copy: the data is lost without it.\n";
  if (settings.node.create && encrypted)
    out << "\nIt creates the cluster. 'vortex-node unseal' then prints join.token.sealed and root.key.sealed; the log\n"
        << "has their paths. Save the latter as " << key_directory << "/root.key, readable only for root.\n";
  else if (settings.node.create)
    out << "\nIt creates the cluster, and writes the token for the other machines to " << state
        << "/join.token\nand the access key with all rights to " << state << "/root.key.\n";
  else if (encrypted)
    out << "\nTo administer the cluster from here, save an administration key as " << key_directory << "/root.key.\n"
        << "'vortex-node unseal' prints the one in root.key.sealed.\n";
  else if (!settings.node.peers.list.empty())
    out << "\nIt waits for its peers. Then copy root.key from the first disk to " << key_directory << ".\n";
  else
    out << "\nTo administer the cluster from here, copy root.key of the first machine to " << key_directory << ".\n";
  return Status();
}

}  // namespace vnetfs
