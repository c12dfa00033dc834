#include "dht/cluster/member_credentials.h"

namespace vnetfs::dht {

net::MemberStatus MemberCredentials::member_status(const NodeId& id) const {
  if (!directory_.knows(id)) return net::MemberStatus::unknown;
  // A node that left may return.
  const bool evicted = directory_.membership_state(id) == MembershipState::evicted;
  return evicted ? net::MemberStatus::evicted : net::MemberStatus::member;
}

Task<Result<net::AccessKey>> MemberCredentials::find_access_key(std::string id) {
  if (!credential_store_) co_return Code::busy;
  co_return co_await credential_store_->find_access_key(std::move(id));
}

Task<Result<net::Secret>> MemberCredentials::find_join_token(std::string id) {
  if (id == net::kPeersCredential) {
    if (!peers_secret_) co_return Code::not_found;
    co_return *peers_secret_;
  }
  if (!credential_store_) co_return Code::busy;
  co_return co_await credential_store_->find_token(std::move(id));
}

Task<Status> MemberCredentials::redeem_join_token(std::string id, NodeId joiner) {
  if (id == net::kPeersCredential) co_return Status();
  if (!credential_store_) co_return Code::busy;
  co_return co_await credential_store_->redeem_token(std::move(id), joiner);
}

}  // namespace vnetfs::dht
