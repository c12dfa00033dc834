// Verifies the old password of a user who changes it, too slowly for guessing it with a stolen key.
#pragma once

#include <string>

#include "base/lru_cache.h"
#include "base/semaphore.h"
#include "node/server/access/access_registry.h"

namespace vnetfs::node {

class PasswordVerifier {
 public:
  // The arguments must outlive it.
  PasswordVerifier(Env& env, AccessRegistry& registry);

  // Returns the id of the key behind the password. `permission_denied` if it is wrong, and `busy` if too many attempts
  // for this user are waiting.
  Task<Result<std::string>> verify(std::string user, std::string password, Instant deadline);

 private:
  Env& env_;
  AccessRegistry& registry_;
  LruCache<std::string, Instant> next_attempts_;  // by user
  Semaphore hashing_;                             // for one task, since each takes 32 MiB
};

}  // namespace vnetfs::node
