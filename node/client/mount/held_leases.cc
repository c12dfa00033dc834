#include "node/client/mount/held_leases.h"

#include <algorithm>

#include "base/decrease.h"

namespace vnetfs::node {

HeldLeases::HeldLeases(Env& env, ClientSession& session, RemoteMetadataClient& files, Recalled recalled)
    : env_(env), session_(session), files_(files), recalled_(std::move(recalled)), tasks_(env.loop()) {}

Task<Result<WriteLease>> HeldLeases::prepare(Id file, Id hold) {
  const Instant deadline = env_.now() + kLeaseRequestTimeout;
  WriteLease lease;
  CO_ASSIGN_OR_RETURN(lease.session, co_await session_.session(kLeaseRequestTimeout));
  const std::uint64_t number = members_left_;
  const net::Target member = member_ ? *member_ : session_.members().any_member();
  if (!member_) {
    auto channel = co_await session_.members().peers().channel(member, net::Purpose::control, deadline);
    if (!channel.ok()) co_return channel.error();
    if (number != members_left_ || tasks_.cancelled()) co_return Code::busy;
    if (!member_) member_id_ = (*channel)->peer().id;
  }
  lease.hold = hold;
  lease.member = member_id_;
  const HeldLease held{lease, number};
  const bool added = leases_.emplace(file, held).second;
  CHECK_MSG(added, "a file has one lease at a time");
  if (!member_) tasks_.spawn(watch(member_.emplace(member), lease.session, number));
  co_return lease;
}

bool HeldLeases::is_heard(const Id& file) { return early_.erase(file) == 0 && held(file).member == members_left_; }

Task<Result<net::LeaseDirectoryResponse>> HeldLeases::list_directory(Id directory, net::LeaseDirectoryRequest request) {
  if (!member_ || held(directory).member != members_left_) co_return Code::unreachable;
  request.session = held(directory).lease.session;
  const net::CallOptions options(kLeaseRequestTimeout);
  CO_ASSIGN_OR_RETURN(auto reply,
                      co_await session_.members().peers().call<net::LeaseDirectory>(*member_, request, options));
  co_return std::move(reply.response);
}

Task<Result<net::LeaseDirectoryResponse>> HeldLeases::acquire_directory(Id directory,
                                                                        net::LeaseDirectoryRequest request) {
  CO_ASSIGN_OR_RETURN(const WriteLease lease, co_await prepare(directory, request.hold));
  auto reply = co_await list_directory(directory, std::move(request));
  if (reply.ok()) co_return reply;
  forget(directory);
  const bool refused = reply.is(Code::in_use) || reply.is(Code::permission_denied) || reply.is(Code::unsupported);
  // Otherwise it may have been granted: the names of a directory are counted under its lease.
  if (!refused) return_later({lease.session, {directory, lease.hold}});
  co_return std::move(reply).error();
}

Task<void> HeldLeases::return_directory(Id directory) {
  auto held = leases_.extract(directory);
  if (held.empty()) co_return;
  const net::ReturnWriteLeaseRequest request{held.mapped().lease.session, {directory, held.mapped().lease.hold}};
  const Status returned = co_await send_return(request, kLeaseRequestTimeout);
  if (!returned.ok()) return_later(request);
}

Task<Status> HeldLeases::send_return(net::ReturnWriteLeaseRequest request, Duration timeout) {
  std::optional<net::Target> first = member_;
  CO_RETURN_IF_ERROR(co_await files_.call<net::ReturnWriteLease>(std::move(request), true, timeout, &first));
  co_return Status();
}

// If this fails, too, the lease is revoked when another client needs the file.
void HeldLeases::return_later(net::ReturnWriteLeaseRequest request) {
  if (returning_ < WriteLease::kOfSessionMax && !tasks_.cancelled()) tasks_.spawn(keep_returning(std::move(request)));
}

Task<void> HeldLeases::keep_returning(net::ReturnWriteLeaseRequest request) {
  ++returning_;
  (void)(co_await send_return(std::move(request), kWriteLeaseRevoked)).ok();
  decrease(returning_);
}

void HeldLeases::recall_all() {
  member_.reset();
  ++members_left_;
  early_.clear();
  std::vector<Id> files;
  for (const auto& [file, lease] : leases_) files.push_back(file);
  for (const Id& file : files) recalled_(file);
}

Task<void> HeldLeases::confirm_stored(net::ReturnWriteLeaseRequest recall) {
  Status stored;
  if (store_directories) stored = co_await store_directories();
  // The entries are sent again, and the member repeats its recall.
  if (!stored.ok()) co_return;
  (void)(co_await send_return(std::move(recall), kLeaseRequestTimeout)).ok();
}

void HeldLeases::pass_on(const net::LeasedFile& recall, const Id& secret) {
  if (recall.file.is_zero()) return tasks_.spawn(confirm_stored({secret, recall}));
  auto is_recalled = [&recall](const auto& each) { return each.second.lease.hold == recall.hold; };
  if (auto held = leases_.find(recall.file); held != leases_.end() && is_recalled(*held)) return recalled_(recall.file);
  // It was returned meanwhile, or granted after its request had been given up.
  if (std::ranges::none_of(leases_, is_recalled)) return return_later({secret, recall});
  // It may be that of a new file whose id is not known here yet. In any case, the recall will be repeated.
  if (early_.size() == WriteLease::kOfSessionMax) early_.clear();
  early_.insert(recall.file);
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
