#include "node/server/leases/write_lease_service.h"

#include <algorithm>

#include "base/decrease.h"
#include "node/model/schema/batch_plan.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kLeaseClientsMax = 4096;
// A client that was silent for this time is forgotten when another one arrives.
constexpr Duration kLeaseClientSilent = seconds(30);
constexpr Duration kLeaseWatchTime = seconds(1), kNotifyTimeout = seconds(1);

Error too_many_leases(const char* which) {
  return Error(Code::too_large, std::string("too many write leases ") + which);
}

}  // namespace

WriteLeaseService::WriteLeaseService(Env& env, dht::Records& records, dht::Membership& membership,
                                     std::function<bool()> has_space)
    : env_(env),
      records_(records),
      membership_(membership),
      has_space_(std::move(has_space)),
      sessions_(env, records),
      granted_(env.metrics().counter("vortex_write_leases_granted_total", "Write leases that this node has granted")),
      buffered_(env.metrics().counter("vortex_buffered_entries_total",
                                      "Entries that clients had buffered and stored through this node")),
      recalls_(env, records, [this](Id file, WriteLease lease) { return notify(file, lease); }) {}

void WriteLeaseService::serve(net::Dispatcher& dispatcher, FileService& files) {
  files_ = &files;
  files.add_entries = std::bind_front(&WriteLeaseService::add_entries, this);
  dispatcher.on<net::AcquireWriteLease, net::ReturnWriteLease, net::WatchWriteLeases, net::RecallWriteLease,
                net::LeaseDirectory, net::RecallDirectories>(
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
    if (clients_.size() + of_key >= kLeaseClientsMax) return too_many_leases("are held through this node");
    client = clients_[session] = std::make_shared<LeaseClient>(env_.loop());
    client->key = key;
  }
  client->heard = now;
  return client;
}

Task<Status> WriteLeaseService::count(ClientPtr client, net::LeasedFile lease, Duration timeout) {
  std::deque<net::LeasedFile>& leases = client->leases;
  if (std::ranges::find(leases, lease) != leases.end()) co_return Status();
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

Task<Result<std::uint64_t>> WriteLeaseService::grant(Id file, WriteLease lease, Duration timeout) {
  auto loaded = co_await load_own_inode(records_, file, timeout);
  if (loaded.is(Code::stale)) co_return Error(Code::invalid_argument, "only a file that is kept open can be leased");
  if (!loaded.ok()) co_return loaded.error();
  if (loaded->inode.type != FileType::regular) co_return Error(Code::invalid_argument, "not a regular file");
  if (const std::optional<WriteLease>& other = loaded->lease) {
    if (other->session == lease.session && other->hold == lease.hold) co_return loaded->inode.version;
    recalls_.recall(file, *other);
    co_return Error(Code::in_use, "another client has a write lease on the file");
  }
  BatchPlan plan;
  plan.require_version(loaded->key, loaded->version);
  plan.require_absent(lock_hold_key(file, lease.hold));
  // The record gets a new version, so that changes fail that have read it without the lease.
  plan.write(loaded->key, encode_record(loaded->inode));
  plan.write(key_of(file, RecordKind::write_lease), encode_record(lease));
  plan.write(lock_hold_key(file, lease.hold), encode_record(LockHold()));
  CO_ASSIGN_OR_RETURN(const dht::Commit committed, co_await records_.commit(plan.take(), timeout));
  if (!committed.done) co_return Error(Code::in_use, "another client is changing the file");
  granted_.add(1);
  co_return loaded->inode.version;
}

Task<Result<net::AcquireWriteLeaseResponse>> WriteLeaseService::handle(net::RequestContext context,
                                                                       net::AcquireWriteLeaseRequest request) {
  const Caller caller = files_->caller_of(context);
  const Duration timeout = time_left(env_, context);
  Namespace& names = files_->names();
  net::LeasedFile leased{.hold = request.hold};
  CO_ASSIGN_OR_RETURN(leased.file, co_await names.file_id(caller, request.handle, Permission::write, timeout));
  net::AcquireWriteLeaseResponse response{.handle = names.handle_under_lock(caller, request.handle, request.hold)};
  if (response.handle.empty()) co_return Error(Code::invalid_argument, "not the handle of a file");
  const WriteLease lease = lease_of(caller, request.session, request.hold);
  CO_ASSIGN_OR_RETURN(const ClientPtr client, co_await admit(lease.session, caller.key, leased, timeout));
  auto version = co_await grant(leased.file, lease, timeout);
  if (!version.ok() && !version.is(Code::outcome_unknown)) std::erase(client->leases, leased);
  if (!version.ok()) co_return version.error();
  response.version = *version;
  co_return response;
}

Task<Status> WriteLeaseService::handle(net::RequestContext context, net::ReturnWriteLeaseRequest request) {
  const Caller caller = files_->caller_of(context);
  const Id session = session_id(caller.key, request.session);
  const net::LeasedFile& lease = request.lease;
  if (!lease.file.is_zero())
    CO_RETURN_IF_ERROR(
        co_await return_write_lease(records_, lease.file, session, lease.hold, time_left(env_, context)));
  if (const ClientPtr client = find(session)) {
    std::erase(client->leases, lease);
    client->awaited.erase(lease.hold);
  }
  co_return Status();
}

Task<Result<net::WatchWriteLeasesResponse>> WriteLeaseService::handle(net::RequestContext context,
                                                                      net::WatchWriteLeasesRequest request) {
  const Caller caller = files_->caller_of(context);
  const ClientPtr client = find(session_id(caller.key, request.session));
  if (!client) co_return Error(Code::forgotten, "this node knows of no write leases of the session");
  client->heard = env_.now();
  const Instant until = env_.now() + kLeaseWatchTime;
  const TimerId timer = env_.clock().call_at(until, UniqueFunction<void()>([client] { client->changed.notify_all(); }));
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
  pass_on(request);
  co_return Status();
}

Task<void> WriteLeaseService::notify(Id file, WriteLease lease) {
  const net::RecallWriteLeaseRequest request{lease.session, {file, lease.hold}};
  if (lease.member == membership_.id()) co_return pass_on(request);
  auto member = membership_.directory().find(lease.member);
  if (!member) co_return;
  const net::Target target(lease.member, member->address);
  const net::CallOptions options(kNotifyTimeout);
  (void)(co_await membership_.peers().call<net::RecallWriteLease>(target, request, options)).ok();
}

void WriteLeaseService::pass_on(const net::RecallWriteLeaseRequest& recall) {
  const ClientPtr client = find(recall.session_id);
  if (!client || client->recalled.size() >= WriteLease::kOfSessionMax) return;
  if (std::ranges::find(client->recalled, recall.lease) != client->recalled.end()) return;
  client->recalled.push_back(recall.lease);
  client->changed.notify_all();
}

}  // namespace vnetfs::node
