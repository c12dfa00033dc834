// Sends the requests for a directory that is used often to the member that leads its partition. Any other member would
// pass on each read and each commit. This only saves time: every member serves every request.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "base/lru_cache.h"
#include "base/task_group.h"
#include "node/client/mount/inode_table.h"
#include "node/client/remote/session.h"

namespace vnetfs::node {

class LeaderRoutes {
 public:
  // The arguments must outlive it. `usual` sends the requests for which no leader is known.
  LeaderRoutes(Env& env, Session& session, RemoteMetadataClient& usual, Duration timeout);
  ~LeaderRoutes();
  Task<void> stop() { return group_.stop(); }

  // For a request that concerns this directory or a name in it, or this file. Valid as long as this object.
  RemoteMetadataClient& files_for(const MountedInode& inode);

 private:
  class Leader;
  struct Route {
    Leader* leader = nullptr;
    unsigned requests = 0;  // since the leader was asked for
    Instant ask_after{};
  };
  Task<void> find_leader(Id directory, std::string handle);

  Env& env_;
  Session& session_;
  RemoteMetadataClient& usual_;
  const Duration timeout_;
  std::map<NodeId, std::unique_ptr<Leader>> leaders_;  // never removed: requests in progress use them
  static constexpr std::size_t kRoutesMax = 4096;
  LruCache<Id, Route> routes_{kRoutesMax};  // by directory
  TaskGroup group_;
};

}  // namespace vnetfs::node
