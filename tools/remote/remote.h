// The connection of a command to a cluster, with all requests that can be made over it.
#pragma once

#include <functional>
#include <optional>

#include "node/client/client_parts.h"
#include "tools/cli/command.h"
#include "tools/cli/connection.h"
#include "tools/remote/failure.h"

namespace vnetfs::remote {

struct Remote : node::ClientParts {
  Remote(Env& environment, const cli::ConnectionSettings& settings);

  // Connects to one of the configured nodes. Errors are explained.
  Task<Status> connect(Duration within);
  // Explains an error of a request about files.
  Error failed(Attempt attempt, const std::string& path, const Error& error);
  // Keeps the next step for an error that explains itself.
  Error with_hint(Error error, std::string hint);

  const net::Transport transport;
  const std::string key_id;          // of the access key
  std::optional<Failure> explained;  // the first one; its hint is printed if the command ends with it
};

using Body = std::function<Task<Status>(Remote& remote, const cli::Invocation& invocation, cli::Output& out)>;

// What the errors are about that the body returns without an explanation.
enum class Subject { cluster, files };

// Connects, runs the body, and sets the hint when it fails.
Status run_with_cluster(const cli::Invocation& invocation, cli::Output& out, const Body& body,
                        Subject subject = Subject::cluster);
// The same as the `run` function of a command.
std::function<Status(const cli::Invocation&, cli::Output&)> with_cluster(Body body, Subject subject = Subject::cluster);
// For a body that calls connect() itself.
std::function<Status(const cli::Invocation&, cli::Output&)> without_connection(Body body);

}  // namespace vnetfs::remote
