// The connection of a command to a cluster, with all requests that can be made over it.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>

#include "node/client/remote/client_parts.h"
#include "tools/cli/command.h"
#include "tools/cli/connection.h"
#include "tools/remote/failure.h"

namespace vnetfs::gateway {
class VersionedTree;
}

namespace vnetfs::remote {

// What a recursive command has left out.
struct Omissions {
  static constexpr std::size_t kListedMax = 1000;
  std::optional<Error> worst;    // the first damage, or else the first error
  std::set<std::string> listed;  // the messages
  bool more = false;

  void add(const Error& error);
};

struct Remote {
  // Uses connections that others may use at the same time. They must outlive it.
  Remote(node::ClientParts& shared, Duration request_timeout, net::Transport used = net::Transport::tls);
  // Has connections of its own.
  Remote(Env& environment, const cli::ConnectionSettings& settings);
  operator node::ClientParts&() { return parts; }  // NOLINT(google-explicit-constructor)

  // Connects to one of the configured nodes. Errors are explained.
  Task<Status> connect(Duration within);
  // Explains an error of a request about files.
  Error failed(Attempt attempt, const std::string& path, const Error& error);
  // Keeps the next step for an error that explains itself.
  Error with_hint(Error error, std::string hint);
  // Lets a recursive command skip an entry. Succeeds if this explained error concerns only one file or directory, so
  // that the command continues with the others. When it ends, it then lists these errors and fails.
  Status omit(const Error& error);
  // Read and change the attributes of a file. Errors are explained. `follow`: a symbolic link at the end of the path.
  Task<Result<node::Inode>> lookup(std::string path, bool follow = true);
  Task<Status> change(std::string path, bool follow, node::AttributeChange attributes);

  node::ClientParts& parts;
  Env& env = parts.env;
  node::Session& session = parts.session;
  node::RemoteMetadataClient& files = parts.files;
  node::RemoteHolders& holders = parts.holders;
  node::RemoteNamespace& names = parts.names;
  const Duration timeout;  // for one request
  const net::Transport transport;
  gateway::VersionedTree* versions = nullptr;  // of a command that was sent over HTTP
  std::optional<Failure> explained;            // the first one; its hint is printed if the command ends with it
  Omissions omitted;

 private:
  Remote(std::unique_ptr<node::ClientParts> own, net::Transport used);
  std::unique_ptr<node::ClientParts> own_;
};

using Body = std::function<Task<Status>(Remote& remote, const cli::Invocation& invocation, cli::Output& out)>;

// What the errors are about that the body returns without an explanation.
enum class Subject { cluster, files };

// Connects, runs the body, and sets the hint when it fails.
Status run_with_cluster(const cli::Invocation& invocation, cli::Output& out, const Body& body,
                        Subject subject = Subject::cluster);
// Returns a `run` function for a command that calls run_with_cluster().
cli::Command::Run with_cluster(Body body, Subject subject = Subject::cluster);
inline cli::Command::Run with_files(Body body) { return with_cluster(std::move(body), Subject::files); }
// The same for a backup, a restore or a promotion, in which no bucket policy limits an administrator.
cli::Command::Run with_cluster_for_backup(Body body, Subject subject = Subject::cluster);
// Runs such a command over an existing connection, and sets the hint. `unsupported` for other commands.
Task<Status> run_connected(const cli::Command& command, Remote& remote, const cli::Invocation& invocation,
                           cli::Output& out);
// Like with_cluster(), for a body that calls connect() itself.
cli::Command::Run without_connection(Body body);

}  // namespace vnetfs::remote
