// The first access key and buckets of a cluster. They are saved before the cluster exists, so that a start after a
// crash creates the same ones, whatever its settings are.
#pragma once

#include <string>
#include <vector>

#include "base/data_key.h"
#include "base/env.h"
#include "net/credentials.h"

namespace vnetfs::node {

class Namespace;

inline constexpr std::size_t kFirstBucketsMax = 100;

struct Founding {
  net::Secret root_secret;
  net::Login root_login;
  std::vector<std::string> buckets;
  VORTEX_FIELDS(root_secret, root_login, buckets)
};

// Generates the secret, and the password of a login that has only a name. `cipher` may be null.
Task<Status> save_founding(Env& env, std::string path, const Cipher* cipher, net::Login login,
                           std::vector<std::string> buckets);
Task<Result<Founding>> load_founding(Env& env, std::string path, const Cipher* cipher);
// Creates the buckets, unless they exist. The timeout is for each of them.
Task<Status> create_first_buckets(const Founding& founding, Namespace& names, Duration timeout);

}  // namespace vnetfs::node
