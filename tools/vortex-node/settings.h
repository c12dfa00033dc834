// The settings of vortex-node, from the command line, the environment and its configuration file.
#pragma once

#include <string>
#include <vector>

#include "base/log.h"
#include "base/real/key_sources.h"
#include "base/real/log_sink.h"
#include "node/options.h"
#include "tools/console/oidc_options.h"
#include "tools/vortex-node/disk_setting.h"

namespace vnetfs {

struct NodeSettings {
  node::NodeOptions node;  // for the first disk
  std::vector<DiskSetting> disks;
  bool supervised = false;         // each node is a child process
  std::size_t nodes_per_disk = 0;  // 0: automatic
  std::string state_dir;           // empty unless it is configured or systemd provides one
  std::string given_json;          // the command line as a configuration file
  Address http;                    // where S3 and REST are served; empty: nowhere
  std::string http_certificate, http_key;
  std::string http_domain;  // its subdomains are buckets
  std::string http_website_domain;
  std::string http_trusted_proxies;  // valid
  std::string http_access_log;       // empty: none
  std::size_t http_threads = 0;      // of each node; 0: by the number of cores
  Duration http_lifecycle_day = std::chrono::hours(24);
  Address grpc;          // empty: not served
  int grpc_socket = -1;  // set by listen_for_grpc()
  console::OidcOptions oidc;
  KeySources key_sources;
  std::string config;
  std::string log_file;  // empty: stderr
  LogLevel log_level = LogLevel::info;
  LogFormat log_format = LogFormat::text;
  bool standalone = false;
  bool creates_if_empty = false;  // standalone, and no other setting names a cluster
  std::vector<std::string> unknown_variables;
  bool check = false, check_syntax = false;
  bool help = false;
  bool version = false;

  // Enters the options of the disk into `node`.
  void use_disk(const DiskSetting& disk);
  // Whether the path is in one of the data directories or metadata directories. The state directory is the
  // metadata directory of raw devices.
  bool is_on_disks(const std::string& path) const;
  std::string node_name() const { return node.location.machine + "/" + node.location.disk; }
  std::string state_dir_or_default() const { return state_dir.empty() ? "/var/lib/vortex" : state_dir; }
};

// `ignore` also ignores the environment.
enum class ConfigFile { read, ignore };

// Reads the command line and the configuration file that it names, if any. Errors are bad_config and name the setting.
Result<NodeSettings> read_node_settings(const std::vector<std::string>& arguments, ConfigFile file = ConfigFile::read);
// Resolves "--join -".
Status read_join_from_input(NodeSettings& settings);
// Obtains the encryption keys from their sources.
Status load_encryption_keys(NodeSettings& settings);
// One line per option.
std::string node_options_help();
// The output of --help.
std::string node_help();

}  // namespace vnetfs
