// Finds the member that leads the partition of a name, for directories that are used often. Any other member would pass
// on each read and each commit. This only saves time: every member serves every request.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/env.h"
#include "base/lru_cache.h"
#include "base/task_group.h"
#include "node/model/protocol/lookup_messages.h"

namespace vnetfs::node {

class Session;

class LeaderRoutes {
 public:
  LeaderRoutes(Env& env, Session& session) : env_(env), session_(session), tasks_(env.loop()) {}
  Task<void> stop() { return tasks_.stop(); }

  // `path`: of a name, or of a directory with a slash. Counts as a request; the leaders of a directory that gets many
  // are asked for in the background. New directories are usually in the partition of their entry, so the nearest known
  // directory above stands in for them.
  std::optional<NodeId> leader_for(std::string_view path);

 private:
  struct Route {
    std::vector<net::PartLeader> leaders;
    std::size_t requests = 0;  // since the leaders were asked for
    Instant ask_after{};
  };
  Task<void> find_leaders(std::string directory);

  Env& env_;
  Session& session_;
  static constexpr std::size_t kPartsMax = 4096;
  LruCache<std::uint64_t, Route> routes_{kPartsMax};  // by the hash of the directory's path
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
