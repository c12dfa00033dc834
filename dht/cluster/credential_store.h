// The interface to the storage of join tokens and access keys.
#pragma once

#include <string>
#include <vector>

#include "base/task.h"
#include "dht/members/member.h"
#include "net/credentials.h"
#include "net/messages/secret.h"

namespace vnetfs::dht {

struct TokenLimits {
  Duration lifetime = std::chrono::hours(24);
  std::uint32_t uses = 1;

  TokenLimits() {}
};

class CredentialStore {
 public:
  virtual ~CredentialStore() = default;

  // Durable on return.
  virtual Task<Status> add_token(net::Secret secret, TokenLimits limits, Duration timeout) = 0;
  // For net::Credentials. A redemption is durable on return.
  virtual Task<Result<net::Secret>> find_token(std::string id) = 0;
  virtual Task<Status> redeem_token(std::string id, NodeId joiner) = 0;
  virtual Task<Result<net::AccessKey>> find_access_key(std::string id) = 0;
};

}  // namespace vnetfs::dht
