// Mirrors to other clusters.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "net/messages/mirror_report.h"
#include "tools/cli/command.h"
#include "tools/remote/remote.h"

namespace vnetfs {

std::vector<cli::Command> mirror_commands();

// Returns the mirrors with this name or target path; all if `name` is empty.
Task<Result<std::vector<net::MirrorReport>>> list_mirrors(remote::Remote& at, std::string name);
nlohmann::json mirror_json(const net::MirrorReport& mirror);
// "offsite: following, 0.4 s behind".
std::string mirror_text(const net::MirrorReport& mirror);

}  // namespace vnetfs
