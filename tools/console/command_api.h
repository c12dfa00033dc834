// Runs commands of `vortex` for the API: "key create" is /_/api/key/create, with its arguments as parameters `arg`, and
// its flags as parameters without the hyphens. Only the commands and flags in the table of command_api.cc can be used.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "node/gateway/http/shared_limit.h"
#include "tools/cli/command.h"
#include "tools/console/api.h"

namespace vnetfs::console {

struct ApiCommand {
  enum class Effect { none, files, cluster };
  cli::Command command;
  Effect effect = Effect::none;    // commands with an effect need POST, the others GET
  std::vector<std::string> flags;  // those that a request may set
};

class CommandApi {
 public:
  explicit CommandApi(Env& env);
  // `name`: such as "key/create". Null if there is no such command.
  const ApiCommand* find(const std::string& name) const;
  const std::map<std::string, ApiCommand>& all() const { return commands_; }
  Task<gateway::Reply> run(const ApiCommand& command, ApiRequest& request);

 private:
  Env& env_;
  std::map<std::string, ApiCommand> commands_;
  gateway::SharedLimit running_;
};

// Checks the parameters of a request against the declaration of the command.
Result<cli::Invocation> invocation_of(const ApiCommand& command, const http::HttpFields& query);

}  // namespace vnetfs::console
