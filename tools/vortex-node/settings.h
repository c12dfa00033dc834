// The settings of vortex-node, from the command line and its configuration file.
#pragma once

#include <string>
#include <vector>

#include "base/log.h"
#include "base/real/log_sink.h"
#include "node/options.h"

namespace vnetfs {

struct NodeSettings {
  node::NodeOptions node;
  Address http;  // where S3 and REST are served; empty: nowhere
  std::string http_certificate, http_key;
  std::string http_domain;      // its subdomains are buckets
  std::string http_access_log;  // empty: none
  Duration http_lifecycle_day = std::chrono::hours(24);
  std::string config;
  std::string log_file;  // empty: stderr
  LogLevel log_level = LogLevel::info;
  LogFormat log_format = LogFormat::text;
  bool help = false;
  bool version = false;
};

// Reads the command line and the configuration file that it names, if any. Errors are bad_config and name the setting.
Result<NodeSettings> read_node_settings(const std::vector<std::string>& arguments);
// One line per option.
std::string node_options_help();
// The output of --help.
std::string node_help();

}  // namespace vnetfs
