// What is stored with the access keys for a bucket that has a policy, an access control list or a public access block.
#pragma once

#include "net/messages/access.h"
#include "node/model/access/rights.h"

namespace vnetfs::node {

// A text that grants rights, but no more than its author still has.
struct AuthoredText {
  std::string text;
  // The author: a user with the rules of the key, or a key without a user. Neither: an administrator of the cluster.
  std::string user, key;
  std::vector<AccessRule> rules;
  VORTEX_FIELDS(text, user, key, rules, kExtensions)
};

struct BucketRecord {
  static constexpr std::uint8_t kFormat = 2;
  std::uint8_t format = kFormat;
  Id directory;  // another directory at the same path is not public
  AuthoredText policy, acl;
  std::optional<net::PublicAccessBlock> block;
  std::string public_key;         // the id of the key for clients without credentials; empty if they may do nothing
  std::uint64_t policy_cost = 0;  // see policy_cost.h
  VORTEX_FIELDS(format, directory, policy, acl, block, public_key, kExtensions, policy_cost)
};

}  // namespace vnetfs::node
