#include "node/server/leases/write_lease_service.h"

#include <algorithm>

#include "base/decrease.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kLeaseClientsMax = 4096;
// A client that was silent for this time is forgotten when another one arrives.
constexpr Duration kLeaseClientSilent = seconds(30);
// Longer than the pause between the repetitions of a recall.
constexpr Duration kLeaseClientHeard = milliseconds(400);
constexpr Duration kLeaseWatchTime = seconds(1), kNotifyTimeout = seconds(1);

Error too_many_leases(const char* which) {
  return Error(Code::too_large, std::string("too many write leases ") + which);
}

}  // namespace

WriteLeaseService::WriteLeaseService(Env& env, dht::Records& records, dht::Membership& membership,
                                     std::function<bool()> has_space, std::size_t limit_scale)
    : env_(env),
      records_(records),
      membership_(membership),
      has_space_(std::move(has_space)),
      clients_max_(limit_scale * kLeaseClientsMax),
      sessions_(env, records),
      granted_(env.metrics().counter("vortex_write_leases_granted_total",
                                     "Write leases on directories that this node has granted")),
      buffered_(env.metrics().counter(
          "vortex_buffered_entries_total",
          "Entries, removals and renames that clients had buffered and stored through this node")),
      recalls_(env, records, [this](FoundLease found) { return notify(std::move(found)); }) {}

void WriteLeaseService::serve(net::Dispatcher& dispatcher, FileService& files) {
  files_ = &files;
  files.change_entries = std::bind_front(&WriteLeaseService::change_entries, this);
  dispatcher.on<net::ReturnWriteLease, net::WatchWriteLeases, net::RecallWriteLease, net::LeaseDirectory,
                net::RecallDirectories>(
      [this](net::RequestContext context, auto request) { return handle(std::move(context), std::move(request)); });
}

WriteLeaseService::ClientPtr WriteLeaseService::find(const Id& session) const {
  auto found = clients_.find(session);
  return found == clients_.end() ? nullptr : found->second;
}

Result<WriteLeaseService::ClientPtr> WriteLeaseService::find_or_add(const Id& session, const std::string& key) {
  const Instant now = env_.now();
  ClientPtr client = find(session);
  if (!client) {
    std::erase_if(clients_, [now](const auto& known) { return now >= known.second->heard + kLeaseClientSilent; });
    std::size_t of_key = 0;
    for (const auto& [id, other] : clients_) of_key += other->key == key;
    // An access key may use as much as it leaves to the others, as in net/load.h.
    if (clients_.size() + of_key >= clients_max_) return too_many_leases("are held through this node");
    client = clients_[session] = std::make_shared<LeaseClient>(env_.loop());
    client->key = key;
  }
  client->heard = now;
  return client;
}

Task<Status> WriteLeaseService::count(ClientPtr client, net::LeasedFile lease, Duration timeout) {
  std::deque<net::LeasedFile>& leases = client->leases;
  if (std::ranges::contains(leases, lease)) co_return Status();
  if (leases.size() >= WriteLease::kOfSessionMax) {
    // Each refused request checks another one.
    std::ranges::rotate(leases, leases.begin() + 1);
    const net::LeasedFile old = leases.back();
    CO_ASSIGN_OR_RETURN(auto hold, co_await records_.get(lock_hold_key(old.file, old.hold), timeout));
    if (!hold) std::erase(leases, old);
  }
  if (leases.size() >= WriteLease::kOfSessionMax) co_return too_many_leases("belong to the session");
  leases.push_back(lease);
  co_return Status();
}

Task<Result<WriteLeaseService::ClientPtr>> WriteLeaseService::admit(Id session, std::string key, net::LeasedFile lease,
                                                                    Duration timeout) {
  CO_RETURN_IF_ERROR(co_await sessions_.require(session, timeout));
  CO_ASSIGN_OR_RETURN(ClientPtr client, find_or_add(session, key));
  CO_RETURN_IF_ERROR(co_await count(client, lease, timeout));
  co_return client;
}

WriteLease WriteLeaseService::lease_of(const Caller& caller, const Id& secret, const Id& hold) const {
  return {.session = session_id(caller.key, secret), .hold = hold, .member = membership_.id()};
}

Task<Status> WriteLeaseService::handle(net::RequestContext context, net::ReturnWriteLeaseRequest request) {
  const Caller caller = files_->caller_of(context);
  const Id session = session_id(caller.key, request.session);
  const net::LeasedFile& lease = request.lease;
  const Duration timeout = time_left(env_, context);
  if (lease.record)
    co_return co_await update_lease(records_, *lease.record, session, lease.hold, LeaseUpdate::end, timeout);
  if (!lease.file.is_zero())
    CO_RETURN_IF_ERROR(co_await return_directory_lease(records_, lease.file, session, lease.hold, timeout));
  if (const ClientPtr client = find(session)) {
    std::erase(client->leases, lease);
    client->awaited.erase(lease.hold);
  }
  co_return Status();
}

Task<Result<net::WatchWriteLeasesResponse>> WriteLeaseService::handle(net::RequestContext context,
                                                                      net::WatchWriteLeasesRequest request) {
  const Caller caller = files_->caller_of(context);
  CO_ASSIGN_OR_RETURN(const ClientPtr client, find_or_add(session_id(caller.key, request.session), caller.key));
  const Instant until = env_.now() + kLeaseWatchTime;
  const TimerId timer = env_.clock().call_at(until, [client] { client->changed.notify_all(); });
  bool woken = true;
  ++client->watching;
  while (woken && client->recalled.empty() && env_.now() < until) woken = co_await client->changed.wait();
  decrease(client->watching);
  client->answered = env_.now();
  env_.clock().cancel(timer);
  if (!woken) co_return Code::cancelled;
  net::WatchWriteLeasesResponse response;
  response.recalled.swap(client->recalled);
  co_return response;
}

Task<Status> WriteLeaseService::handle(net::RequestContext, net::RecallWriteLeaseRequest request) {
  if (!pass_on(request)) co_return Error(Code::not_found, "the client is not asking for recalls");
  co_return Status();
}

Task<bool> WriteLeaseService::notify(FoundLease found) {
  const WriteLease& lease = found.lease;
  net::RecallWriteLeaseRequest request{lease.session, {found.file, lease.hold}};
  if (!name_in(found.record, RecordKind::write_lease)) request.lease.record = found.record;
  if (lease.member == membership_.id()) co_return pass_on(request);
  auto member = membership_.directory().find(lease.member);
  if (!member) co_return false;
  const net::Target target(lease.member, member->address);
  const net::CallOptions options(kNotifyTimeout);
  const auto passed = co_await membership_.peers().call<net::RecallWriteLease>(target, request, options);
  co_return passed.ok();
}

bool WriteLeaseService::pass_on(const net::RecallWriteLeaseRequest& recall) {
  const ClientPtr client = find(recall.session_id);
  if (!client) return false;
  // On a slow link, it may have asked since the last recall, and not be waiting now.
  const bool listens = client->watching > 0 || env_.now() < client->heard + kLeaseClientHeard;
  const bool known = std::ranges::contains(client->recalled, recall.lease);
  if (known || client->recalled.size() >= WriteLease::kOfSessionMax) return listens;
  client->recalled.push_back(recall.lease);
  client->changed.notify_all();
  return listens;
}

}  // namespace vnetfs::node
