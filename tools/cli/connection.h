// The connection settings of a command, from flags, environment variables and the configuration file.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/network.h"
#include "base/time.h"
#include "node/model/access/access_key.h"
#include "node/model/access/key_use.h"
#include "tools/cli/command.h"

namespace vnetfs::cli {

class Output;

inline constexpr Duration kDefaultTimeout = seconds(30);

struct ConnectionSettings {
  std::vector<Address> addresses;  // at least one
  node::AccessKeyText key;
  net::Transport transport = net::Transport::tls;
  Duration timeout = kDefaultTimeout;
  LogLevel log_level = LogLevel::warn;
  node::KeyUse use = node::KeyUse::ordinary;
};

// The value of an environment variable, if it is set and not empty.
using Environment = std::function<std::optional<std::string>(const std::string&)>;
Environment process_environment();

// "HOST:PORT,HOST:PORT".
Result<std::vector<Address>> parse_addresses(const std::string& list);
// `key` is the key itself, or the name of a file that contains it.
Result<node::AccessKeyText> read_key(const std::string& key);

// The value of --timeout.
Result<Duration> timeout_of(const Invocation& invocation);

// Flags take precedence over VORTEX_CONNECT and VORTEX_KEY, and these over the configuration file. That file is the
// first of --config, VORTEX_CONFIG, ~/.config/vortex/client.json, /etc/vortex/client.json and that of a local server.
// Sets a hint in `out` on failure.
Result<ConnectionSettings> connection_settings(const Invocation& invocation, const Environment& environment,
                                               Output& out);

}  // namespace vnetfs::cli
