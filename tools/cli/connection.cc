#include "tools/cli/connection.h"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <sstream>

#include "base/suggest.h"
#include "tools/cli/event_loop.h"
#include "tools/cli/local_server.h"
#include "tools/cli/output.h"
#include "tools/cli/text.h"

namespace vnetfs::cli {

namespace {

using nlohmann::json;

constexpr double kTimeoutLeast = 0.001, kTimeoutMost = 86'400;

// The settings as text, before they are parsed.
struct Sources {
  std::optional<std::string> connect, key, transport;
};
const std::vector<std::string> kSettingNames = {"connect", "key", "transport"};

Error wrong_config(const std::string& path, const std::string& why) {
  return Error(Code::bad_config, path + ": " + why);
}

Error unknown_setting(const std::string& path, const std::string& name) {
  auto meant = suggest(name, kSettingNames);
  std::string suggestion = meant ? "did you mean \"" + *meant + "\"?" : "expected connect, key or transport";
  return wrong_config(path, "unknown setting \"" + name + "\" (" + suggestion + ")");
}

Status read_config(const std::string& path, Sources& into) {
  ASSIGN_OR_RETURN(std::string text, read_text_file(path));
  json config = json::parse(text, nullptr, false);
  if (!config.is_object()) return wrong_config(path, "not a valid JSON object");
  for (const auto& [name, value] : config.items()) {
    if (!std::ranges::contains(kSettingNames, name)) return unknown_setting(path, name);
    if (name == "connect" && value.is_array()) {
      std::string list;
      for (const json& each : value) {
        if (!each.is_string()) return wrong_config(path, "\"connect\" must be a list of HOST:PORT strings");
        list += (list.empty() ? "" : ",") + each.get<std::string>();
      }
      into.connect = list;
    } else if (!value.is_string()) {
      return wrong_config(path, "\"" + name + "\" must be a string");
    } else if (name == "connect") {
      into.connect = value.get<std::string>();
    } else if (name == "key") {
      into.key = value.get<std::string>();
    } else {
      into.transport = value.get<std::string>();
    }
  }
  return Status();
}

std::optional<std::string> default_config(const Environment& environment) {
  auto home = environment("HOME");
  std::vector<std::string> paths = {"/etc/vortex/client.json"};
  if (home) paths.insert(paths.begin(), *home + "/.config/vortex/client.json");
  if (auto local = local_server_config(environment)) paths.push_back(*local);
  std::error_code error;
  for (const std::string& path : paths)
    if (std::filesystem::exists(path, error)) return path;
  return std::nullopt;
}

Result<Sources> collect(const Invocation& invocation, const Environment& environment) {
  Sources sources;
  std::optional<std::string> config = invocation.text("--config");
  if (!config) config = environment("VORTEX_CONFIG");
  if (!config) config = default_config(environment);
  if (config) {
    Status read = read_config(*config, sources);
    const bool variable = !invocation.text("--config") && environment("VORTEX_CONFIG");
    if (!read.ok() && variable)
      return Error(read.error().code(), std::string(read.error().message()) + " (VORTEX_CONFIG names this file)");
    RETURN_IF_ERROR(std::move(read));
  }
  if (auto connect = environment("VORTEX_CONNECT")) sources.connect = connect;
  if (auto key = environment("VORTEX_KEY")) sources.key = key;
  if (auto connect = invocation.text("--connect")) sources.connect = connect;
  if (auto key = invocation.text("--key")) sources.key = key;
  if (auto transport = invocation.text("--transport")) sources.transport = transport;
  return sources;
}

}  // namespace

Result<std::vector<Address>> parse_addresses(const std::string& list) {
  std::vector<Address> addresses;
  std::istringstream words(list);
  for (std::string word; std::getline(words, word, ',');) {
    if (word.empty()) continue;
    ASSIGN_OR_RETURN(Address address, Address::parse(word));
    addresses.push_back(std::move(address));
  }
  if (addresses.empty()) return Error(Code::bad_config, "the list of addresses to connect to is empty");
  return addresses;
}

Result<node::AccessKeyText> read_key(const std::string& key) {
  if (key.starts_with("vxkey")) return node::AccessKeyText::parse(key);
  auto read = read_text_file(key);
  if (!read.ok())
    return Error(read.error().code(), "access key: " + std::string(read.error().message()) +
                                          ". Use root.key of the first machine, or a key from 'vortex key create'");
  const std::string text = std::move(*read);
  if (key.ends_with(".sealed"))
    return Error(Code::bad_config, key + " is encrypted; 'vortex-node unseal' prints the key that it contains");
  const char* advice = key.ends_with("root.key") ? "; if it is damaged, start its node once with --new-root-key" : "";
  if (!text.contains("vxkey")) return Error(Code::bad_config, key + " does not contain an access key" + advice);
  auto parsed = node::AccessKeyText::parse(text);
  if (!parsed.ok()) return Error(Code::bad_config, key + ": " + std::string(parsed.error().message()) + advice);
  return parsed;
}

Environment process_environment() {
  return [](const std::string& name) -> std::optional<std::string> {
    const char* value = std::getenv(name.c_str());
    if (value == nullptr || *value == 0) return std::nullopt;
    return std::string(value);
  };
}

Result<Duration> timeout_of(const Invocation& invocation) {
  ASSIGN_OR_RETURN(double timeout, invocation.number("--timeout", to_seconds(kDefaultTimeout), kTimeoutLeast));
  return std::chrono::duration_cast<Duration>(std::chrono::duration<double>(std::min(timeout, kTimeoutMost)));
}

Result<ConnectionSettings> connection_settings(const Invocation& invocation, const Environment& environment,
                                               Output& out) {
  ASSIGN_OR_RETURN(Sources sources, collect(invocation, environment));
  ConnectionSettings settings;
  if (!sources.connect) {
    out.hint(
        "use --connect HOST:PORT, set VORTEX_CONNECT, or name a configuration file with --config or VORTEX_CONFIG");
    return Error(Code::bad_config, "no address of a cluster given");
  }
  ASSIGN_OR_RETURN(settings.addresses, parse_addresses(*sources.connect));
  if (!sources.key) {
    out.hint("use --key FILE or set VORTEX_KEY; the first node of a cluster has a key in DATA_DIRECTORY/root.key");
    return Error(Code::bad_config, "no access key given");
  }
  ASSIGN_OR_RETURN(settings.key, read_key(*sources.key));
  if (sources.transport == "plain") {
    settings.transport = net::Transport::plain;
  } else if (sources.transport && sources.transport != "tls") {
    return Error(Code::bad_config, "invalid transport '" + *sources.transport + "': expected tls or plain");
  }
  ASSIGN_OR_RETURN(settings.timeout, timeout_of(invocation));
  ASSIGN_OR_RETURN(settings.log_level, log_level_of(invocation));
  return settings;
}

}  // namespace vnetfs::cli
