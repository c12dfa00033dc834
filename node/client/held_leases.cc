#include "node/client/held_leases.h"

#include "node/schema/write_lease.h"

namespace vnetfs::node {

namespace {
constexpr Duration kLeaseRequestTimeout = seconds(3);
}  // namespace

HeldLeases::HeldLeases(Env& env, ClientSession& session, RemoteMetadataClient& files, Recalled recalled)
    : env_(env), session_(session), files_(files), recalled_(std::move(recalled)), tasks_(env.loop()) {}

Task<Result<net::AcquireWriteLeaseResponse>> HeldLeases::acquire(Id file, std::string handle) {
  HeldLease lease;
  CO_ASSIGN_OR_RETURN(lease.secret, co_await session_.session(kLeaseRequestTimeout));
  if (leases_.size() >= WriteLease::kOfSessionMax) co_return Error(Code::too_large, "too many write leases");
  lease.hold = env_.random().id();
  const bool added = leases_.emplace(file, lease).second;
  CHECK_MSG(added, "a file has one lease at a time");
  Session& members = session_.members();
  if (!member_) {
    member_ = members.next();
    members.ended(*member_);
  }
  const net::Target member = *member_;
  const std::uint64_t number = members_left_;
  net::AcquireWriteLeaseRequest request;
  request.session = lease.secret;
  request.handle = std::move(handle);
  request.hold = lease.hold;
  const net::CallOptions options(kLeaseRequestTimeout);
  auto reply = co_await members.peers().call<net::AcquireWriteLease>(member, std::move(request), options);
  const bool same_member = number == members_left_;
  if (reply.ok()) {
    if (same_member && !std::exchange(watching_, true)) tasks_.spawn(watch(member, lease.secret, number));
    co_return std::move(reply->response);
  }
  leases_.erase(file);
  const bool refused = reply.is(Code::in_use) || reply.is(Code::permission_denied) || reply.is(Code::too_large);
  // Otherwise it may have been granted.
  if (!refused) return_later(file, lease);
  if (!refused && same_member && !watching_) recall_all();
  co_return std::move(reply).error();
}

Task<void> HeldLeases::give_back(Id file) {
  auto held = leases_.extract(file);
  if (held.empty()) co_return;
  const HeldLease lease = held.mapped();
  const Status returned = co_await send_return(file, lease, kLeaseRequestTimeout);
  if (!returned.ok()) return_later(file, lease);
}

Task<Status> HeldLeases::send_return(Id file, HeldLease lease, Duration timeout) {
  net::ReturnWriteLeaseRequest request;
  request.session = lease.secret;
  request.lease.file = file;
  request.lease.hold = lease.hold;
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

Task<void> HeldLeases::watch(net::Target member, Id secret, std::uint64_t number) {
  net::WatchWriteLeasesRequest request;
  request.session = secret;
  while (!leases_.empty()) {
    const net::CallOptions options(kLeaseRequestTimeout);
    auto reply = co_await session_.members().peers().call<net::WatchWriteLeases>(member, request, options);
    if (tasks_.cancelled() || number != members_left_) co_return;
    if (!reply.ok()) break;
    for (const net::LeasedFile& recall : reply->response.recalled) {
      auto held = leases_.find(recall.file);
      if (held != leases_.end() && held->second.hold == recall.hold) {
        recalled_(recall.file);
      } else {
        // It was returned meanwhile, or granted after its request had been given up.
        HeldLease unknown;
        unknown.secret = secret;
        unknown.hold = recall.hold;
        return_later(recall.file, unknown);
      }
      if (number != members_left_) co_return;
    }
  }
  recall_all();
}

}  // namespace vnetfs::node
