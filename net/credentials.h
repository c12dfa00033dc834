// The credentials that a handshake looks up. Higher modules implement this.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/id.h"
#include "base/task.h"
#include "net/handshaker.h"
#include "net/messages/access.h"
#include "net/messages/members.h"
#include "net/messages/secret.h"

namespace vnetfs::net {

struct AccessKey {
  Secret secret;
  bool expired = false;
  bool unconfirmed = false;  // as remembered: the key may have been revoked since
  std::shared_ptr<const AccessRights> rights;
  Login login;
  std::optional<WrappedKey> password;  // of the user who signs in with this key
};

// The id of the join token that nodes derive from --cluster-secret-file. It is valid before there is a cluster.
inline constexpr const char* kPeersCredential = "peers";

enum class MemberStatus { unknown, member, evicted };

class Credentials {
 public:
  virtual ~Credentials() = default;

  // Zero for clients, and for joiners that were not admitted yet.
  virtual ClusterId cluster() const = 0;
  // The current secret and, during a replacement, the previous one; newest first. Empty for clients and joiners.
  virtual std::vector<ClusterKey> cluster_keys() const = 0;
  // Nodes must support this level.
  virtual FormatLevel format_level() const { return kFirstLevel; }
  // What this node knows about an id at the moment.
  virtual MemberStatus member_status(const NodeId& id) const = 0;

  // `not_found` if the key does not exist or was revoked. Other errors mean that it cannot be looked up at the moment;
  // the client is asked to retry.
  virtual Task<Result<AccessKey>> find_access_key(std::string id) = 0;
  // The same for join tokens. Used and expired tokens are found as long as they are stored.
  virtual Task<Result<Secret>> find_join_token(std::string id) = 0;
  // Called after the joiner has proven the token and its id. Consumes one use, or none if this id has redeemed the
  // token before. `expired` if the token has expired or has no uses left.
  virtual Task<Status> redeem_join_token(std::string id, NodeId joiner) = 0;
};

}  // namespace vnetfs::net
