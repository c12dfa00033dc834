// Finds the member that leads the partition of a name. Any other member would pass on each read and each commit. This
// only saves time: every member serves every request, and tells the client if another one leads.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/env.h"
#include "base/lru_cache.h"
#include "base/task_group.h"
#include "net/peers.h"
#include "node/model/protocol/lookup_messages.h"

namespace vnetfs::node {

class Session;

// The sessions of one event loop can share it, whatever their access keys.
struct RouteTable {
  struct Directory {
    std::vector<net::PartLeader> parts;
    std::size_t requests = 0;  // since the parts were asked for
    Instant ask_after{};
  };
  static constexpr std::size_t kPartsMax = 4096;
  LruCache<std::uint64_t, Directory> directories{kPartsMax};  // by the hash of the path
  std::map<std::uint16_t, NodeId> leaders;                    // by partition
};

class LeaderRoutes {
 public:
  // Without a table it has one of its own.
  LeaderRoutes(Env& env, Session& session, std::shared_ptr<RouteTable> table);
  Task<void> stop() { return tasks_.stop(); }

  // `path`: of a name, or of a directory with a slash. Counts as a request; the partitions of a directory in the root,
  // and of one that gets many, are asked for in the background. New directories are usually in the partition of their
  // entry, so the nearest known directory above stands in for them.
  std::optional<std::uint16_t> partition_for(std::string_view path);
  // Zero if it is not known.
  NodeId leader_of(std::uint16_t partition) const;
  void learn(std::uint16_t partition, const NodeId& leader) { table_->leaders[partition] = leader; }
  // Opens a connection in the background, if the session has had enough requests to be worth it.
  void connect_to(const net::Target& leader);

 private:
  bool is_due(const RouteTable::Directory& directory, std::size_t level);
  bool may_begin_task() const;
  Task<void> find_parts(std::string directory);
  Task<void> connect(net::Target leader);

  Env& env_;
  Session& session_;
  const std::shared_ptr<RouteTable> table_;
  std::size_t requests_ = 0;
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
