// Administration: the status of the cluster, its nodes, and access keys.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client.h"

#pragma GCC visibility push(default)
namespace vortex {

enum class NodeHealth { alive, suspect, dead };
enum class NodeState { joining, active, draining, left, evicted };

struct NodeInfo {
  std::string id, name, address, machine, zone;
  NodeHealth health = NodeHealth::alive;
  NodeState state = NodeState::active;
  bool maintenance = false;
  std::uint64_t capacity = 0;  // for chunks, in bytes
  std::uint64_t used = 0;      // 0 if it does not respond
};

// How many may fail now while all data stays available.
struct Tolerance {
  std::uint32_t disks = 0, machines = 0, zones = 0;
};

// The numbers of chunks and used bytes are 0 for a key that may not read everything.
struct ClusterStatus {
  std::string cluster_id;
  bool healthy = false;               // what `vortex wait healthy` waits for
  std::vector<std::string> problems;  // why it is not healthy, and what nodes have found not to work
  std::vector<NodeInfo> nodes;
  Tolerance tolerates;
  std::uint64_t partitions = 0, partitions_without_leader = 0;
  std::uint64_t chunks = 0, chunks_underreplicated = 0, chunks_misplaced = 0;
  std::uint64_t bytes_stored = 0, bytes_capacity = 0;
};

struct KeyOptions {
  std::vector<std::string> rules = {};  // such as "rw:/photos"; none: all rights of the user
  std::string label = {};
  std::string user = {};
  std::chrono::seconds expires_after = {};  // 0: never
};

struct NewKey {
  std::string id;   // also the access key id for S3
  std::string key;  // for ConnectOptions::key; it cannot be shown again
  std::string s3_secret;
};

struct KeyInfo {
  std::string id, label, user;
  std::vector<std::string> rules;
  Time created;
  std::optional<Time> expires;
};

// Each call needs the same rights as the command of that name. May be used by several threads at once. Calls fail with
// `closed` once the Client is destroyed.
class Admin {
 public:
  explicit Admin(const Client& client) : core_(client.core_) {}

  // Asks all nodes that can be reached.
  Result<ClusterStatus> status();

  // Starts moving all data off the nodes with these ids. `precondition_failed` if the others cannot hold all copies,
  // unless it is forced.
  Status drain(std::vector<std::string> nodes, bool force = false);
  // Cancels draining.
  Status undrain(std::vector<std::string> nodes);
  // Nodes in maintenance hand over their partitions, and their data is not copied elsewhere while they are off.
  // `precondition_failed` if the cluster needs them now, unless it is forced.
  Status set_maintenance(std::vector<std::string> nodes, bool maintenance, bool force = false);
  // Returns a token for NodeOptions::join or `vortex-node --join`.
  Result<std::string> create_token(std::uint32_t uses = 1, std::chrono::seconds expires_after = std::chrono::hours(24));

  Result<NewKey> create_key(KeyOptions options);
  Result<std::vector<KeyInfo>> list_keys();
  // The last key that can administer the cluster is not revoked.
  Status revoke_key(std::string id);

 private:
  std::shared_ptr<Client::Core> core_;
};

}  // namespace vortex
#pragma GCC visibility pop
