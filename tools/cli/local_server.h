// What vortex and a vortex-node on the same machine agree on.
#pragma once

#include <optional>
#include <string>

#include "tools/cli/connection.h"

namespace vnetfs::cli {

// Where the server leaves a configuration for clients that have none. A container has no home directory, but all its
// processes have the variable with the data directory.
inline std::optional<std::string> local_server_config(const Environment& environment) {
  if (const auto data = environment("VORTEX_NODE_DATA"))
    return data->substr(0, data->find_first_of(",;")) + "/client.json";
  if (const auto home = environment("HOME")) return *home + "/.local/state/vortex/client.json";
  return std::nullopt;
}

// What to run on a new machine.
inline std::string join_command(const std::string& token) {
  return "vortex-node --data vortex-data --http 0.0.0.0:9000 --local-admin --join " + token;
}

}  // namespace vnetfs::cli
