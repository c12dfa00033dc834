#include "node/client/mount/held_leases.h"

#include <algorithm>

#include "base/decrease.h"
#include "node/model/schema/write_lease.h"

namespace vnetfs::node {

namespace {
constexpr Duration kLeaseRequestTimeout = seconds(3);
}  // namespace

HeldLeases::HeldLeases(Env& env, ClientSession& session, RemoteMetadataClient& files, Recalled recalled)
    : env_(env), session_(session), files_(files), recalled_(std::move(recalled)), tasks_(env.loop()) {}

template <class Method>
Task<Result<typename Method::Response>> HeldLeases::ask(Id file, typename Method::Request request) {
  HeldLease lease;
  CO_ASSIGN_OR_RETURN(lease.secret, co_await session_.session(kLeaseRequestTimeout));
  if (leases_.size() - inherited_ >= WriteLease::kOfSessionMax)
    co_return Error(Code::too_large, "too many write leases");
  lease.hold = env_.random().id();
  lease.member = members_left_;
  const bool added = leases_.emplace(file, lease).second;
  CHECK_MSG(added, "a file has one lease at a time");
  Session& members = session_.members();
  if (!member_) member_ = members.any_member();
  const net::Target member = *member_;
  const std::uint64_t number = members_left_;
  request.session = lease.secret;
  request.hold = lease.hold;
  const net::CallOptions options(kLeaseRequestTimeout);
  auto reply = co_await members.peers().template call<Method>(member, std::move(request), options);
  const bool same_member = number == members_left_;
  if (reply.ok()) {
    if (same_member && !std::exchange(watching_, true)) tasks_.spawn(watch(member, lease.secret, number));
    co_return std::move(reply->response);
  }
  leases_.erase(file);
  // The names of a directory are counted under its lease.
  const bool too_many = reply.is(Code::too_large) && std::is_same_v<Method, net::AcquireWriteLease>;
  const bool refused =
      reply.is(Code::in_use) || reply.is(Code::permission_denied) || reply.is(Code::unsupported) || too_many;
  // Otherwise it may have been granted.
  if (!refused) return_later(file, lease);
  if (!refused && same_member && !watching_) recall_all();
  co_return std::move(reply).error();
}

Task<Result<net::AcquireWriteLeaseResponse>> HeldLeases::acquire(Id file, std::string handle) {
  return ask<net::AcquireWriteLease>(file, {.handle = std::move(handle)});
}

Task<Result<net::LeaseDirectoryResponse>> HeldLeases::acquire_directory(Id directory, std::string handle) {
  return ask<net::LeaseDirectory>(directory, {.directory = std::move(handle)});
}

bool HeldLeases::inherit(const Id& directory, const Id& parent) {
  HeldLease lease = held(parent);
  lease.inherited = true;
  const bool added = leases_.emplace(directory, lease).second;
  inherited_ += added;
  return added && lease.member == members_left_;
}

Task<void> HeldLeases::give_back(Id file) {
  auto held = leases_.extract(file);
  if (held.empty()) co_return;
  const HeldLease lease = held.mapped();
  if (lease.inherited) decrease(inherited_);
  const Status returned = co_await send_return(file, lease, kLeaseRequestTimeout);
  if (!returned.ok()) return_later(file, lease);
}

Task<Status> HeldLeases::send_return(Id file, HeldLease lease, Duration timeout) {
  net::ReturnWriteLeaseRequest request{.session = lease.secret, .lease = {file, lease.hold}};
  std::optional<net::Target> first = member_;
  CO_RETURN_IF_ERROR(co_await files_.call<net::ReturnWriteLease>(std::move(request), true, timeout, &first));
  co_return Status();
}

// If this fails, too, the lease is revoked when another client needs the file.
void HeldLeases::return_later(const Id& file, const HeldLease& lease) {
  if (returning_ < WriteLease::kOfSessionMax && !tasks_.cancelled()) tasks_.spawn(keep_returning(file, lease));
}

Task<void> HeldLeases::keep_returning(Id file, HeldLease lease) {
  ++returning_;
  (void)(co_await send_return(file, lease, kWriteLeaseRevoked)).ok();
  decrease(returning_);
}

void HeldLeases::recall_all() {
  member_.reset();
  ++members_left_;
  watching_ = false;
  std::vector<Id> files;
  for (const auto& [file, lease] : leases_) files.push_back(file);
  for (const Id& file : files) recalled_(file);
}

Task<void> HeldLeases::confirm_stored(HeldLease recall) {
  Status stored;
  if (store_directories) stored = co_await store_directories();
  // The entries are sent again, and the member repeats its recall.
  if (!stored.ok()) co_return;
  (void)(co_await send_return(Id(), recall, kLeaseRequestTimeout)).ok();
}

void HeldLeases::pass_on(const net::LeasedFile& recall, const Id& secret) {
  HeldLease other{.secret = secret, .hold = recall.hold};
  if (recall.file.is_zero()) return tasks_.spawn(confirm_stored(other));
  auto held = leases_.find(recall.file);
  if (held != leases_.end() && held->second.hold == recall.hold) return recalled_(recall.file);
  // It may be that of a new directory whose id is not known here yet. The recall will be repeated.
  if (std::ranges::any_of(leases_, [&](const auto& each) { return each.second.hold == recall.hold; })) return;
  // It was returned meanwhile, or granted after its request had been given up.
  return_later(recall.file, other);
}

Task<void> HeldLeases::watch(net::Target member, Id secret, std::uint64_t number) {
  net::WatchWriteLeasesRequest request{.session = secret};
  while (!leases_.empty()) {
    const net::CallOptions options(kLeaseRequestTimeout);
    auto reply = co_await session_.members().peers().call<net::WatchWriteLeases>(member, request, options);
    if (tasks_.cancelled() || number != members_left_) co_return;
    if (!reply.ok()) break;
    for (const net::LeasedFile& recall : reply->response.recalled) {
      pass_on(recall, secret);
      if (number != members_left_) co_return;
    }
  }
  recall_all();
}

}  // namespace vnetfs::node
