#include "node/server/access/access_registry_adapter.h"
#include "node/model/access/bucket_policies.h"

namespace vnetfs::node {

namespace {

// Handshakes wait for these lookups and have a timeout of their own.
constexpr Duration kAdapterTimeout = seconds(5);
// After this time, the client is admitted for diagnostics if its key is known here.
constexpr Duration kKeyTimeout = seconds(1);
// Otherwise the lookup continues, and ends while the client still waits for the reason.
constexpr Duration kUnknownKeyTimeout = seconds(3);

net::AccessKey for_diagnostics(const net::Secret& secret) {
  net::AccessKey key;
  key.secret = secret;
  key.unconfirmed = true;
  key.rights = std::make_shared<const Rights>(Rights::everything().rules(), "recovery");
  return key;
}

}  // namespace

Task<Status> AccessRegistryAdapter::add_token(net::Secret secret, dht::TokenLimits limits, Duration timeout) {
  CO_RETURN_IF_ERROR(co_await registry_.add_token(secret, limits, timeout));
  co_return Status();
}

Task<Result<net::Secret>> AccessRegistryAdapter::find_token(std::string id) {
  co_return co_await registry_.find_token(std::move(id), kAdapterTimeout);
}

Task<Status> AccessRegistryAdapter::redeem_token(std::string id, NodeId joiner) {
  co_return co_await registry_.redeem(std::move(id), joiner, kAdapterTimeout);
}

Task<Result<net::AccessKey>> AccessRegistryAdapter::recall(std::string id) const {
  // The replica also shows whether the key was revoked.
  Result<net::AccessKey> found(Code::not_leader);
  if (read_locally_) found = co_await registry_.read_key(id, read_locally_);
  if (found.ok()) found->unconfirmed = true;
  if (found.ok() || found.is(Code::not_found)) co_return found;
  if (auto key = known_.find(id)) co_return std::move(*key);
  co_return found;
}

void AccessRegistryAdapter::set_recovery_key(const net::Secret& secret) {
  recovery_key_id_ = AccessKeyText::id_of(secret);
  recovery_key_ = for_diagnostics(secret);
}

Task<Result<net::AccessKey>> AccessRegistryAdapter::find_access_key(std::string id) {
  if (!id.empty() && id == recovery_key_id_) co_return recovery_key_;
  auto found = co_await registry_.find_key(id, kKeyTimeout);
  const bool unreadable = !found.ok() && !found.is(Code::not_found) && !found.is(Code::cancelled);
  if (unreadable) {
    auto recalled = co_await recall(without_use(id));
    if (recalled.ok()) co_return recalled;
    // After a restart without a majority, the replica lacks what is only in its log.
    if (machine_key_ && id == AccessKeyText::id_of(*machine_key_)) co_return for_diagnostics(*machine_key_);
    found = co_await registry_.find_key(id, kUnknownKeyTimeout);
  }
  if (found.ok() && is_credential_id(id)) known_.remember(id, *found);
  if (found.is(Code::not_found)) known_.forget(id);
  co_return found;
}

Task<Result<net::AccessKey>> AccessRegistryAdapter::find_by_id_or_name(std::string text) {
  if (text.empty() || text == recovery_key_id_ || GatewayCredential::key_of(text) != text) co_return Code::not_found;
  // A known name also works while the records cannot be read.
  const std::string tried = known_.id_for(text);
  auto found = co_await find_access_key(tried);
  if (!found.is(Code::not_found)) co_return found;
  CO_ASSIGN_OR_RETURN(std::string id, co_await registry_.id_for(text, kAdapterTimeout));
  if (id == tried) co_return found;
  co_return co_await find_access_key(std::move(id));
}

}  // namespace vnetfs::node
