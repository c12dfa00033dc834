#include "tools/vortex-node/settings.h"

#include <cerrno>
#include <iostream>

#include "tools/cli/text.h"

namespace vnetfs {

namespace {

void declare_all(Settings& settings, NodeSettings& into, bool& log_json) {
  node::declare(settings, into.node);
  settings.address("http", into.http, "serve S3 and plain HTTP on this address (default: not at all)");
  settings.path("http-cert", into.http_certificate, "FILE", "encrypt HTTP with the certificate in this PEM file");
  settings.path("http-key", into.http_key, "FILE", "PEM file with the private key for --http-cert");
  settings.text("http-domain", into.http_domain,
                "serve each S3 bucket at BUCKET.NAME as well, where NAME is this domain; DNS must have *.NAME");
  settings.path("http-access-log", into.http_access_log, "FILE", "log HTTP requests to this file; reopened on SIGHUP");
  settings.duration("http-lifecycle-day", into.http_lifecycle_day, seconds(1), std::chrono::hours(24),
                    "for tests only: shorten the days of S3 lifecycle rules, so that objects are deleted early");
  settings.path("config", into.config, "FILE", "JSON file with these settings; see vortex-config(5)");
  settings.text("log-file", into.log_file, "log to this file instead of stderr; reopened on SIGHUP");
  settings.choice(
      "log-level", into.log_level,
      {{"debug", LogLevel::debug}, {"info", LogLevel::info}, {"warn", LogLevel::warn}, {"error", LogLevel::error}},
      "minimum level to log");
  settings.flag("log-json", log_json, "log one JSON object per line");
  settings.flag("version", into.version, "print the version and exit");
  settings.flag("help", into.help, "print this help and exit");
}

}  // namespace

Result<NodeSettings> read_node_settings(const std::vector<std::string>& arguments) {
  NodeSettings into;
  bool log_json = false;
  Settings settings;
  declare_all(settings, into, log_json);
  ASSIGN_OR_RETURN(std::vector<std::string> rest, settings.read_arguments(arguments));
  if (!rest.empty())
    return Error(Code::bad_config, "unexpected argument \"" + rest.front() + "\": all options start with --");
  if (into.help || into.version) return into;
  const bool create = into.node.create;
  if (!into.config.empty()) {
    ASSIGN_OR_RETURN(std::string json, cli::read_text_file(into.config));
    RETURN_IF_ERROR(settings.read_json(json, into.config));
  }
  into.node.create_in_file = into.node.create && !create;
  into.node.create = create;
  if (log_json) into.log_format = LogFormat::json;
  RETURN_IF_ERROR(node::validate(into.node));
  if (into.http_certificate.empty() != into.http_key.empty())
    return Error(Code::bad_config, "settings \"http-cert\" and \"http-key\" must be given together");
  if (into.node.join == "-" && (!std::getline(std::cin, into.node.join) || into.node.join.empty()))
    return Error(Code::bad_config, "setting \"join\": standard input contains no join token");
  return into;
}

std::string node_options_help() {
  NodeSettings unused;
  bool log_json = false;
  Settings settings;
  declare_all(settings, unused, log_json);
  return settings.help();
}

std::string node_help() {
  return "Usage: vortex-node --data DIR (--create | --join FILE)    first start\n"
         "       vortex-node --data DIR                             later starts\n\n"
         "Run a node of a VortexNetFS cluster.\n\n"
         "Options:\n" +
         node_options_help();
}

}  // namespace vnetfs
