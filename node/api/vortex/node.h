// A whole node inside your process.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "backends.h"
#include "result.h"

#pragma GCC visibility push(default)
namespace vortex {

// Names and values are those of vortex-node's options: see `vortex-node --help`.
struct NodeOptions {
  std::string data = {};       // data directory
  std::string listen = {};     // "host:port"; port 0: any free port
  std::string advertise = {};  // address for other nodes; required when `listen` is a wildcard address
  bool create = false;         // create a new cluster; writes root.key and join.token to `data`
  std::string join = {};       // or join a cluster: a token, or the name of a file that contains one
  std::map<std::string, std::string> settings = {};       // other settings, such as {"topology", "ring"}
  std::function<void(const std::string& line)> log = {};  // called on any thread; if not set, nothing is logged
  std::map<std::string, OpenBackend> backends = {};       // for tiers, by the scheme of their URL
};

// A node that runs on its own thread. If the disk fails to sync, the whole process is aborted, since data may be lost.
class Node {
 public:
  // Returns when the node has joined its cluster and serves requests.
  static Result<Node> start(NodeOptions options);
  Node(Node&& other) noexcept;
  Node& operator=(Node&& other) noexcept;
  ~Node();  // calls stop()
  // Finishes requests in flight, transfers leaderships and makes everything durable.
  void stop();
  // The node's id and address, as `vortex nodes` shows them. The address has the port that was chosen.
  const std::string& id() const;
  const std::string& address() const;
  // The contents of root.key and join.token, which the setting "encryption-key" encrypts; empty if the node has none.
  const std::string& root_key() const;
  const std::string& join_token() const;

 private:
  struct State;
  explicit Node(std::unique_ptr<State> state);
  std::unique_ptr<State> state_;
};

}  // namespace vortex
#pragma GCC visibility pop
