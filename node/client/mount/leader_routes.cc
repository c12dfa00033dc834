#include "node/client/mount/leader_routes.h"
#include "node/model/protocol/lookup_messages.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kLeadersMax = 256, kFindingMax = 4;
// The leader is asked for after so many requests, and at most once in this time.
constexpr unsigned kRouteAfterRequests = 32;
constexpr Duration kRouteValid = seconds(2);
// New directories are usually in the partition of their parent: the routes of so many directories above are used.
constexpr int kRouteLevels = 3;

const MountedInode* directory_above(const MountedInode& inode) {
  return inode.names == nullptr ? nullptr : inode.names->directory;
}

}  // namespace

// Selects one member until a request to it fails, and then those of the session.
class LeaderRoutes::Leader final : public NodeSelector {
 public:
  Leader(Env& env, Session& session, NodeId id) : files(env, session.peers(), *this), session_(session), id_(id) {}

  bool usable() { return reached && !session_.dead(id_); }
  net::Target next() override {
    net::Target usual = session_.next();
    return usable() ? session_.target(id_) : usual;
  }
  void ended(const net::Target& target) override { session_.ended(target); }
  void failed(const net::Target& target, const Error& error) override {
    reached = false;
    session_.failed(target, error);
  }
  TokenCache* tokens() override { return session_.tokens(); }

  RemoteMetadataClient files;
  bool reached = false;  // it has answered this client, and has not failed since

 private:
  Session& session_;
  const NodeId id_;
};

LeaderRoutes::LeaderRoutes(Env& env, Session& session, RemoteMetadataClient& usual, Duration timeout)
    : env_(env), session_(session), usual_(usual), timeout_(timeout), group_(env.loop()) {}

LeaderRoutes::~LeaderRoutes() = default;

RemoteMetadataClient& LeaderRoutes::files_for(const MountedInode& inode) {
  const MountedInode* directory = inode.directory() ? &inode : directory_above(inode);
  if (directory == nullptr || directory->snapshot) return usual_;
  Route& route = routes_[directory->id];
  const bool due = ++route.requests >= kRouteAfterRequests && env_.now() >= route.ask_after;
  if (due && !directory->handle.empty() && group_.size() < kFindingMax && !group_.cancelled()) {
    route.requests = 0;
    route.ask_after = env_.now() + kRouteValid;
    group_.spawn(find_leader(directory->id, directory->handle));
  }
  for (int level = 0; level <= kRouteLevels && directory != nullptr; ++level) {
    const Route* found = routes_.find(directory->id);
    Leader* leader = found ? found->leader : nullptr;
    if (leader != nullptr) return leader->usable() ? leader->files : usual_;
    directory = directory_above(*directory);
  }
  return usual_;
}

Task<void> LeaderRoutes::find_leader(Id directory, std::string handle) {
  net::IdentifyFileRequest request{.path = std::move(handle)};
  auto found = co_await usual_.call<net::IdentifyFile>(request, true, timeout_);
  if (!found.ok() || !found->leader || session_.dead(*found->leader)) co_return;
  const NodeId id = *found->leader;
  if (!leaders_.contains(id) && leaders_.size() >= kLeadersMax) co_return;
  std::unique_ptr<Leader>& leader = leaders_[id];
  if (!leader) leader = std::make_unique<Leader>(env_, session_, id);
  routes_[directory].leader = leader.get();
  if (leader->reached) co_return;
  // No program must wait to find out that this client cannot reach the member.
  auto reply =
      co_await session_.peers().call<net::IdentifyFile>(session_.target(id), request, net::CallOptions(timeout_));
  leader->reached = reply.ok();
}

}  // namespace vnetfs::node
