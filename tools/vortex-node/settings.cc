#include "tools/vortex-node/settings.h"

#include <algorithm>
#include <cstdlib>
#include <iostream>

#include "base/real/disk_hardware.h"
#include "base/real/host.h"
#include "node/gateway/http/trusted_proxies.h"
#include "tools/cli/connection.h"
#include "tools/cli/text.h"
#include "tools/vortex-node/disk_access.h"
#include "tools/vortex-node/environment.h"

namespace vnetfs {

namespace {

constexpr std::uint16_t kStandaloneHttpPort = 9000;

// Settings that NodeSettings has in another form.
struct UnparsedSettings {
  Settings::List data;
  bool log_json = false;
};

Status read_disks(const std::vector<std::string>& texts, NodeSettings& into) {
  for (const std::string& text : texts) {
    ASSIGN_OR_RETURN(DiskSetting disk, DiskSetting::parse(text));
    if (disk.capacity == 0) disk.capacity = into.node.capacity;
    if (disk.meta_dir.empty() && !into.node.meta_dir.empty()) disk.meta_dir = normal_path(into.node.meta_dir);
    for (const DiskSetting& other : into.disks) {
      const std::string twice = other.path == disk.path ? disk.path : other.name == disk.name ? disk.name : "";
      if (!twice.empty()) return Error(Code::bad_config, "setting \"data\": " + twice + " is given twice");
    }
    into.disks.push_back(std::move(disk));
  }
  if (!into.disks.empty()) into.use_disk(into.disks.front());
  return Status();
}

void declare_all(Settings& settings, NodeSettings& into, UnparsedSettings& unparsed) {
  settings.list("data", unparsed.data, "PATH",
                "directory or raw device, once for each disk; may be followed by ,name= ,class= ,capacity= ,meta-dir= "
                ",mounted=no ,read-only=yes");
  settings.flag("standalone", into.standalone,
                "serve S3 and the console; on empty disks, create a cluster unless there is one to join");
  settings.flag("local-admin", into.node.local_admin,
                "keep a root key for vortex on this machine; implied by --standalone and VORTEX_NODE_DATA");
  std::vector<std::pair<std::string, std::size_t>> counts = {{"auto", 0}};
  for (std::size_t count = 1; count <= kNodesPerDiskMax; ++count) counts.emplace_back(std::to_string(count), count);
  settings.choice("nodes-per-disk", into.nodes_per_disk, counts, "divide each new disk among nodes, to use more cores");
  settings.path("state-dir", into.state_dir, "DIR",
                "directory on the system disk for keys, the list of disks and the metadata of raw devices");
  node::declare(settings, into.node);
  into.key_sources.declare(settings);
  settings.address(
      "http", into.http,
      "serve S3 and plain HTTP on this address (default: 0.0.0.0:9000 with --standalone, or else not at all)");
  settings.path("http-cert", into.http_certificate, "FILE", "encrypt HTTP with the certificate in this PEM file");
  settings.path("http-key", into.http_key, "FILE", "PEM file with the private key for --http-cert");
  settings.text("http-domain", into.http_domain,
                "serve each S3 bucket at BUCKET.NAME as well, where NAME is this domain; DNS must have *.NAME");
  settings.text("http-website-domain", into.http_website_domain,
                "serve the websites of public buckets at BUCKET.NAME, where NAME is this domain; DNS must have *.NAME");
  auto check_proxies = [](const std::string& networks) {
    const auto proxies = gateway::TrustedProxies::parse(networks);
    return proxies.ok() ? Status() : Status(proxies.error());
  };
  settings.text("http-trusted-proxies", into.http_trusted_proxies,
                "accept X-Forwarded-For and X-Forwarded-Proto from these networks, such as 10.0.0.7,10.1.0.0/16",
                check_proxies);
  settings.path("http-access-log", into.http_access_log, "FILE", "log HTTP requests to this file; reopened on SIGHUP");
  settings.number("http-threads", into.http_threads, 0, 16,
                  "threads for HTTP in each node, up to 16; 0 chooses 1 to 4, by the number of cores");
  settings.duration("http-lifecycle-day", into.http_lifecycle_day, seconds(1), std::chrono::hours(24),
                    "for tests only: shorten the days of S3 lifecycle rules, so that objects are deleted early");
  settings.address("grpc", into.grpc, "serve gRPC on this address, encrypted with --http-cert (default: not at all)");
  into.oidc.declare(settings);
  settings.path("config", into.config, "FILE", "JSON file with these settings; see vortex-config(5)");
  settings.text("log-file", into.log_file, "log to this file instead of stderr; reopened on SIGHUP");
  settings.choice(
      "log-level", into.log_level,
      {{"debug", LogLevel::debug}, {"info", LogLevel::info}, {"warn", LogLevel::warn}, {"error", LogLevel::error}},
      "minimum level to log");
  settings.flag("log-json", unparsed.log_json, "log one JSON object per line");
  settings.flag("check", into.check, "check the settings, the encryption key and the disks' format levels, and exit");
  settings.flag("check-syntax", into.check_syntax, "check the settings without reading keys or disks, and exit");
  settings.flag("version", into.version, "print the version and exit");
  settings.flag("help", into.help, "print this help and exit");
}

void apply_standalone(NodeSettings& into) {
  if (into.http.host.empty()) into.http = Address{"0.0.0.0", kStandaloneHttpPort};
  into.creates_if_empty = into.node.join.empty() && into.node.peers.list.empty();
  into.node.create = into.node.create || into.creates_if_empty;
  into.node.root_login.name = "root";
  // The supervisor records the cluster in the state directory, and then refuses to create another one.
  if (!into.state_dir.empty()) into.supervised = true;
}

}  // namespace

void NodeSettings::use_disk(const DiskSetting& disk) {
  node.data = disk.path;
  node.meta_dir = disk.meta_dir;
  node.capacity = disk.capacity;
  node.location.disk = disk.name.empty() ? node::default_disk_name(disk.path) : disk.name;
  node.location.disk_class = disk.disk_class.empty() ? detect_disk_class(disk.path) : disk.disk_class;
  node.location.read_only = disk.read_only;
}

bool NodeSettings::is_on_disks(const std::string& path) const {
  return std::ranges::any_of(disks, [this, normal = normal_path(path)](const DiskSetting& disk) {
    return is_within(normal, disk.path) || (!disk.meta_dir.empty() && is_within(normal, disk.meta_dir)) ||
           (is_within(normal, state_dir_or_default()) && is_raw_device(disk.path));
  });
}

Result<NodeSettings> read_node_settings(const std::vector<std::string>& arguments, ConfigFile file) {
  NodeSettings into;
  UnparsedSettings unparsed;
  Settings settings;
  declare_all(settings, into, unparsed);
  ASSIGN_OR_RETURN(std::vector<std::string> rest, settings.read_arguments(arguments));
  if (!rest.empty())
    return Error(Code::bad_config, "unexpected argument \"" + rest.front() + "\": all options start with --");
  if (into.help || into.version) return into;
  const bool create = into.node.create;
  into.given_json = settings.arguments_as_json();
  if (file == ConfigFile::read) {
    ASSIGN_OR_RETURN(into.unknown_variables, read_setting_variables(settings));
  }
  if (!into.config.empty() && file == ConfigFile::read) {
    ASSIGN_OR_RETURN(std::string json, cli::read_text_file(into.config));
    RETURN_IF_ERROR(settings.read_json(json, into.config));
  }
  into.node.create_in_file = into.node.create && !create;
  into.node.create = create;
  RETURN_IF_ERROR(read_disks(unparsed.data.values, into));
  into.supervised = unparsed.data.is_list || settings.given("nodes-per-disk");
  if (into.node.location.machine.empty()) into.node.location.machine = node::to_name(host_name());
  if (const char* state = std::getenv("STATE_DIRECTORY"); state && into.state_dir.empty()) into.state_dir = state;
  if (!into.state_dir.empty()) into.state_dir = normal_path(into.state_dir);
  if (unparsed.log_json) into.log_format = LogFormat::json;
  if (into.standalone) apply_standalone(into);
  if (!settings.given("local-admin"))
    into.node.local_admin = into.standalone || cli::process_environment()("VORTEX_NODE_DATA");
  RETURN_IF_ERROR(node::validate(into.node));
  RETURN_IF_ERROR(into.oidc.validate());
  if (into.http_certificate.empty() != into.http_key.empty())
    return Error(Code::bad_config, "settings \"http-cert\" and \"http-key\" must be given together");
  return into;
}

Status read_join_from_input(NodeSettings& settings) {
  std::string& join = settings.node.join;
  if (join == "-" && (!std::getline(std::cin, join) || join.empty()))
    return Error(Code::bad_config, "setting \"join\": standard input contains no join token");
  return Status();
}

Status load_encryption_keys(NodeSettings& settings) {
  if (const std::string& file = settings.key_sources.current.file; !file.empty() && settings.is_on_disks(file))
    return Error(Code::bad_config, "setting \"encryption-key\": " + file +
                                       " is in a directory that it protects; move it to another disk");
  ASSIGN_OR_RETURN(settings.node.encryption.keys, settings.key_sources.load());
  return Status();
}

std::string node_options_help() {
  NodeSettings unused;
  UnparsedSettings unparsed;
  Settings settings;
  declare_all(settings, unused, unparsed);
  return settings.help();
}

std::string node_help() {
  return "Usage: vortex-node --data DIR --standalone                a server with S3 and the console\n"
         "       vortex-node --data DIR (--create | --join FILE)    first start\n"
         "       vortex-node --data DIR                             later starts\n"
         "       vortex-node --data DIR --peers A,B,C --cluster-secret-file FILE\n"
         "                                                          every start, on all machines\n"
         "       vortex-node setup OPTIONS                          configure the packaged service\n"
         "       vortex-node unseal FILE --encryption-key FILE      print an encrypted access key or token\n"
         "       vortex-node format DEVICE                          prepare a raw device\n\n"
         "Run the nodes of this machine in a VortexNetFS cluster. Repeat --data for each disk.\n\n"
         "Each setting is also a variable: VORTEX_NODE_LOG_LEVEL for --log-level. A new cluster takes its first key "
         "from\n"
         "VORTEX_ROOT_ACCESS_KEY and VORTEX_ROOT_SECRET_KEY (or ..._FILE), and its buckets from VORTEX_BUCKETS.\n\n"
         "Options:\n" +
         node_options_help();
}

}  // namespace vnetfs
