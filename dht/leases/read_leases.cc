#include "dht/leases/read_leases.h"

#include <algorithm>

#include "base/backoff.h"
#include "dht/leases/lease_server.h"

namespace vnetfs::dht {

namespace {
constexpr Duration kRenewPeriod = milliseconds(500);
// A lease that was not used for this time is not renewed.
constexpr Duration kLeaseUnused = seconds(10);
constexpr Duration kAskTimeout = milliseconds(1000);
constexpr Duration kAskAgainMin = milliseconds(2), kAskAgainMax = milliseconds(50);
static_assert(kRenewPeriod + kAskTimeout < kLeaseTime);
}  // namespace

ReadLeases::ReadLeases(Env& env, net::Peers& peers, PartitionTable& table, RemotePartitionClient& client,
                       AddressOf address_of)
    : env_(env),
      peers_(peers),
      table_(table),
      client_(client),
      address_of_(std::move(address_of)),
      process_(env.random().next()),
      held_gauge_(env.metrics().gauge("vortex_leases_held", "Read leases held by this node")),
      tasks_(env.loop()) {}

void ReadLeases::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::RecallLeases>([this](net::RequestContext, auto request) { return recall(std::move(request)); });
}

Task<Status> ReadLeases::acquire(std::vector<Id> partition_keys, Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  Backoff backoff(env_, deadline, kAskAgainMin, kAskAgainMax);
  while (true) {
    std::vector<Id> missing;
    for (const Id& key : partition_keys)
      if (held(key) == 0) missing.push_back(key);
    if (missing.empty()) co_return Status();
    if (backoff.expired()) co_return Code::timed_out;
    if (leases_.size() + missing.size() > kLeasesHeldMax) co_return Error(Code::busy, "too many read leases");
    if (table_.partitions() == 0) CO_RETURN_IF_ERROR(co_await client_.find_partitions(deadline));
    for (const Id& key : missing) {
      const PartitionNumber partition = partition_of(key, table_.partitions());
      if (!table_.find(partition)) CO_RETURN_IF_ERROR(co_await client_.locate(partition, deadline));
    }
    for (auto& [leader, theirs] : by_leader(missing))
      for (Asked& asked : theirs) {
        auto refused = co_await ask(std::move(asked), deadline);
        if (refused.is(Code::cancelled)) co_return Code::cancelled;
        if (refused.ok() && *refused) co_return Error(Code::busy, "the records are changed too often");
      }
    const bool all = std::all_of(missing.begin(), missing.end(), [this](const Id& key) { return held(key) != 0; });
    if (!all) CO_RETURN_IF_ERROR(co_await backoff.pause());
  }
}

std::map<NodeId, std::vector<ReadLeases::Asked>> ReadLeases::by_leader(const std::vector<Id>& keys) const {
  std::map<NodeId, std::vector<Asked>> leaders;
  for (const Id& key : keys) {
    auto leader = table_.next_target(partition_of(key, table_.partitions()), std::vector<NodeId>(), address_of_);
    if (!leader) continue;
    std::vector<Asked>& theirs = leaders[leader->id];
    if (theirs.empty() || theirs.back().keys.size() >= kLeaseKeysMax) theirs.emplace_back().leader = std::move(*leader);
    theirs.back().keys.push_back(key);
  }
  return leaders;
}

Task<Result<net::AcquireLeasesResponse>> ReadLeases::send(net::Target leader, net::AcquireLeasesRequest request,
                                                          Instant deadline) {
  if (local_ && leader.id == self_) co_return local_->acquire(self_, request);
  const net::CallOptions options(std::min(kAskTimeout, deadline - env_.now()));
  CO_ASSIGN_OR_RETURN(auto reply,
                      co_await peers_.call<net::AcquireLeases>(std::move(leader), std::move(request), options));
  co_return std::move(reply.response);
}

Task<Result<bool>> ReadLeases::ask(Asked asked, Instant deadline) {
  HeldReadLeases::Request taking(leases_);
  // The leader grants the lease later than this.
  const Instant sent = env_.now();
  const NodeId node = asked.leader.id;
  net::AcquireLeasesRequest request{.holder = process_, .partition_keys = asked.keys};
  auto response = co_await send(std::move(asked.leader), std::move(request), deadline);
  if (!response.ok()) {
    if (may_retry(response.error().code()) && !response.is(Code::busy))
      for (const Id& key : asked.keys) table_.doubt(partition_of(key, table_.partitions()), node);
    co_return std::move(response).error();
  }
  for (const net::PartitionLocation& location : response->locations) table_.learn(location);
  bool refused = false;
  for (std::size_t i = 0; i < std::min(asked.keys.size(), response->answers.size()); ++i) {
    const auto answer = static_cast<LeaseAnswer>(response->answers[i]);
    learn(node, asked.keys[i], answer);
    refused = refused || answer == LeaseAnswer::refused;
    if (answer == LeaseAnswer::granted) leases_.take(taking, asked.keys[i], sent + kLeaseTime, env_.now());
  }
  co_return refused;
}

void ReadLeases::learn(const NodeId& node, const Id& key, LeaseAnswer answer) {
  const PartitionNumber partition = partition_of(key, table_.partitions());
  if (answer != LeaseAnswer::elsewhere) return table_.confirm(partition, node);
  const net::PartitionLocation* known = table_.find(partition);
  if (known && (!known->leader || known->leader == node)) table_.doubt(partition, node);
}

Task<Status> ReadLeases::recall(net::RecallLeasesRequest request) {
  if (request.holder != process_) co_return Error(Code::forgotten, "an earlier process of this node held the leases");
  for (const Id& key : request.partition_keys) leases_.recall(key);
  if (on_recall_) CO_RETURN_IF_ERROR(co_await on_recall_(std::move(request.partition_keys)));
  co_return Status();
}

Task<void> ReadLeases::run() {
  while (true) {
    Status slept = co_await routine_pause(env_, kRenewPeriod);
    if (!slept.ok()) co_return;
    const Instant now = env_.now();
    const std::vector<Id> used = leases_.used_since(now - kLeaseUnused, now);
    held_gauge_.set(leases_.size());
    for (auto& [leader, theirs] : by_leader(used))
      if (renewing_.insert(leader).second) tasks_.spawn(renew(leader, std::move(theirs)));
  }
}

Task<void> ReadLeases::renew(NodeId leader, std::vector<Asked> all) {
  for (Asked& asked : all) {
    auto refused = co_await ask(std::move(asked), env_.now() + kAskTimeout);
    if (!refused.ok()) break;
  }
  renewing_.erase(leader);
}

}  // namespace vnetfs::dht
