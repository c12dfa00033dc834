#include "node/server/admin/machine_tokens.h"

#include <algorithm>

namespace vnetfs::node {

namespace {
constexpr Duration kMachineTokenTimeout = seconds(10);
}  // namespace

Task<Result<std::string>> create_machine_token(dht::Membership& membership, AccessRegistry& registry,
                                               std::optional<Duration> lifetime) {
  net::JoinToken token;
  token.addresses.push_back(membership.address());
  token.cluster = membership.cluster();
  CO_ASSIGN_OR_RETURN(token.secret,
                      co_await registry.add_machine_token(membership.id(), lifetime, kMachineTokenTimeout));
  co_return token.to_text();
}

Task<Result<std::string>> keep_or_replace_spare(dht::Membership& membership, AccessRegistry& registry,
                                                std::string old) {
  const auto token = net::JoinToken::parse(old);
  if (token.ok()) {
    CO_ASSIGN_OR_RETURN(bool unused,
                        co_await registry.is_unused_spare(token->id(), membership.id(), kMachineTokenTimeout));
    if (unused) co_return old;
    const Status revoked = co_await registry.revoke_token(token->id(), kMachineTokenTimeout);
    if (!revoked.ok() && !revoked.is(Code::not_found)) co_return revoked.error();
  }
  co_return co_await create_machine_token(membership, registry, std::nullopt);
}

Result<std::string> readdress_token(dht::Membership& membership, Random& random, const std::string& text) {
  ASSIGN_OR_RETURN(net::JoinToken token, net::JoinToken::parse(text));
  const dht::MemberDirectory& directory = membership.directory();
  std::vector<Address> alive;
  for (const net::Member& other : dht::sample_alive(directory, membership.id(), directory.size(), random))
    if (other.domains().machine != directory.domains(membership.id()).machine) alive.push_back(other.address);
  if (alive.empty()) return text;
  std::erase_if(token.addresses, [&](const Address& old) { return std::erase(alive, old) == 0; });
  alive.resize(std::min(alive.size(), net::JoinToken::kAddressesMax - token.addresses.size()));
  token.addresses.insert(token.addresses.end(), alive.begin(), alive.end());
  return token.to_text();
}

}  // namespace vnetfs::node
