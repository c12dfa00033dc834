#include "node/client/remote/leader_routes.h"

#include <algorithm>

#include "base/hash.h"
#include "node/client/remote/session.h"
#include "node/model/schema/keys.h"

namespace vnetfs::node {

namespace {

// The leaders are asked for after so many requests for each part of a directory, and at most once in this time.
constexpr std::size_t kRouteAfterRequests = 32;
constexpr Duration kRouteValid = seconds(2);
constexpr Duration kFindTimeout = seconds(3);
constexpr std::size_t kFindingMax = 4, kRouteLevelsMax = 16;

const NodeId& leader_of(const std::vector<net::PartLeader>& leaders, std::string_view name) {
  const auto behind =
      std::ranges::upper_bound(leaders.begin() + 1, leaders.end(), hash_of(name), {}, &net::PartLeader::first_hash);
  return std::prev(behind)->leader;
}

}  // namespace

std::optional<NodeId> LeaderRoutes::leader_for(std::string_view path) {
  std::optional<NodeId> leader;
  // The directories in the root are in other partitions than their entries.
  std::size_t slash = path.find('/', 1);
  if (slash == std::string_view::npos) slash = path.find('/');
  for (std::size_t level = 0; level < kRouteLevelsMax && slash != std::string_view::npos; ++level) {
    const std::string_view directory = path.substr(0, slash + 1);
    slash = path.find('/', directory.size());
    Route& route = routes_[xxh3(as_bytes(directory))];
    if (!route.leaders.empty()) leader = leader_of(route.leaders, path.substr(0, slash).substr(directory.size()));
    if (++route.requests == 1 && route.ask_after == Instant()) break;  // so nothing below it is known either
    const bool due = route.requests >= kRouteAfterRequests * std::max<std::size_t>(route.leaders.size(), 1) ||
                     env_.buggify("client: ask for leaders early");
    if (!due || env_.now() < route.ask_after || tasks_.size() >= kFindingMax || tasks_.cancelled()) continue;
    route.requests = 0;
    route.ask_after = env_.now() + kRouteValid;
    tasks_.spawn(find_leaders(std::string(directory)));
  }
  return leader;
}

Task<void> LeaderRoutes::find_leaders(std::string directory) {
  const std::uint64_t key = xxh3(as_bytes(directory));
  net::IdentifyFileRequest request{.path = std::move(directory)};
  const Instant deadline = env_.now() + kFindTimeout;
  const net::CallOptions options(kFindTimeout);
  auto reply = co_await session_.peers().call<net::IdentifyFile>(session_.any_member(), std::move(request), options);
  if (!reply.ok()) co_return;
  const std::vector<net::PartLeader>& leaders = reply->response.leaders;
  routes_.put(key, {.leaders = leaders, .ask_after = env_.now() + kRouteValid}, 1 + leaders.size() / 2);
  for (const net::PartLeader& part : leaders) co_await session_.connect_to(part.leader, deadline);
}

}  // namespace vnetfs::node
