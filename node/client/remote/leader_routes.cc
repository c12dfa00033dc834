#include "node/client/remote/leader_routes.h"

#include <algorithm>

#include "base/hash.h"
#include "node/client/remote/session.h"
#include "node/model/schema/keys.h"

namespace vnetfs::node {

namespace {

// A session uses leaders after so many requests. The parts of a directory are asked for after as many for each of them,
// and at most once in this time.
constexpr std::size_t kRouteAfterRequests = 32;
constexpr Duration kRouteValid = seconds(2);
constexpr Duration kFindTimeout = seconds(3);
constexpr std::size_t kFindingMax = 4, kRouteLevelsMax = 16;

std::uint16_t partition_among(const std::vector<net::PartLeader>& parts, std::string_view name) {
  if (parts.size() == 1) return parts.front().partition;
  const auto behind =
      std::ranges::upper_bound(parts.begin() + 1, parts.end(), hash_of(name), {}, &net::PartLeader::first_hash);
  return std::prev(behind)->partition;
}

}  // namespace

LeaderRoutes::LeaderRoutes(Env& env, Session& session, std::shared_ptr<RouteTable> table)
    : env_(env),
      session_(session),
      table_(table ? std::move(table) : std::make_shared<RouteTable>()),
      tasks_(env.loop()) {}

bool LeaderRoutes::may_begin_task() const { return tasks_.size() < kFindingMax && !tasks_.cancelled(); }

bool LeaderRoutes::is_due(const RouteTable::Directory& directory, std::size_t level) {
  if (env_.now() < directory.ask_after || !may_begin_task()) return false;
  if (level == 0 && directory.ask_after == Instant() && requests_ >= kRouteAfterRequests) return true;
  return directory.requests >= kRouteAfterRequests * std::max<std::size_t>(directory.parts.size(), 1) ||
         env_.buggify("client: ask for leaders early");
}

std::optional<std::uint16_t> LeaderRoutes::partition_for(std::string_view path) {
  std::optional<std::uint16_t> partition;
  ++requests_;
  // The directories in the root are in other partitions than their entries.
  std::size_t slash = path.find('/', 1);
  if (slash == std::string_view::npos) slash = path.find('/');
  for (std::size_t level = 0; level < kRouteLevelsMax && slash != std::string_view::npos; ++level) {
    const std::string_view name = path.substr(0, slash + 1);
    slash = path.find('/', name.size());
    RouteTable::Directory& directory = table_->directories[xxh3(as_bytes(name))];
    if (!directory.parts.empty())
      partition = partition_among(directory.parts, path.substr(0, slash).substr(name.size()));
    const bool is_new = ++directory.requests == 1 && directory.ask_after == Instant();
    if (is_due(directory, level)) {
      directory.requests = 0;
      directory.ask_after = env_.now() + kRouteValid;
      tasks_.spawn(find_parts(std::string(name)));
    }
    if (is_new) break;  // so nothing below it is known either
  }
  return partition;
}

NodeId LeaderRoutes::leader_of(std::uint16_t partition) const {
  const auto found = table_->leaders.find(partition);
  return found == table_->leaders.end() ? NodeId() : found->second;
}

Task<void> LeaderRoutes::find_parts(std::string directory) {
  const std::uint64_t key = xxh3(as_bytes(directory));
  net::IdentifyFileRequest request{.path = std::move(directory)};
  const net::CallOptions options(kFindTimeout);
  auto reply = co_await session_.peers().call<net::IdentifyFile>(session_.any_member(), std::move(request), options);
  if (!reply.ok()) co_return;
  const std::vector<net::PartLeader>& parts = reply->response.leaders;
  table_->directories.put(key, {.parts = parts, .ask_after = env_.now() + kRouteValid}, 1 + parts.size() / 2);
  for (const net::PartLeader& part : parts) learn(part.partition, part.leader);
}

void LeaderRoutes::connect_to(const net::Target& leader) {
  const bool worth = requests_ >= kRouteAfterRequests || env_.buggify("client: connect to leaders early");
  if (worth && may_begin_task()) tasks_.spawn(connect(leader));
}

Task<void> LeaderRoutes::connect(net::Target leader) {
  (void)(co_await session_.peers().channel(std::move(leader), net::Purpose::control, env_.now() + kFindTimeout)).ok();
}

}  // namespace vnetfs::node
