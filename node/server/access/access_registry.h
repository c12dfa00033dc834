// The cluster's access keys, users, groups and join tokens, stored as records that every node reads.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/keyed_semaphore.h"
#include "dht/cluster/credential_store.h"
#include "dht/records.h"
#include "net/credentials.h"
#include "net/join_token.h"
#include "node/model/access/access_changes.h"
#include "node/model/access/access_key.h"
#include "node/server/access/access_cache.h"

namespace vnetfs::node {

inline constexpr std::uint32_t kTokenUsesMax = 1'000;
inline constexpr Duration kTokenLifeMax = std::chrono::hours(24 * 365);

// The label of the keys that a node creates for administrators, who copy them elsewhere. Any other key with a holder is
// only for that machine.
inline constexpr const char* kRootKeyLabel = "root";

class BucketPolicies;
class GrantCache;

struct AccessKeyInfo {
  std::string id;
  std::string label;
  std::vector<AccessRule> rules;
  std::int64_t created_ns = 0;   // wall time
  std::optional<NodeId> holder;  // the node that has it in its file root.key
};

struct JoinTokenInfo {
  std::string id;
  std::int64_t created_ns = 0, expires_ns = 0;  // wall time; a spare token expires at INT64_MAX
  std::uint32_t uses_left = 0;
  std::vector<NodeId> redeemed_by;
  std::optional<NodeId> maker;  // of a machine's token
};

// Every method is linearizable. A revoked key cannot open new connections; KeyMonitor closes the existing ones.
// An expired token stays until it is revoked, so that a node that presents it gets a specific error.
class AccessRegistry {
 public:
  AccessRegistry(Env& env, dht::Records& records);
  ~AccessRegistry();

  // Generates the secret. This is the only time that it is returned for display.
  Task<Result<net::Secret>> create_key(std::vector<AccessRule> rules, std::string label, Duration timeout);
  // A key with all rights for the disk of this node. It replaces the earlier one that was only for its machine.
  Task<Result<net::Secret>> create_machine_key(NodeId holder, std::string label, Duration timeout);
  // Stores the first key of a cluster, which has all rights. Can be repeated.
  Task<Status> add_root_key(net::Secret secret, net::Login login, std::optional<NodeId> holder, Duration timeout);
  // The id of the key whose login has this name, or else the name itself, which may be an id.
  Task<Result<std::string>> id_for(std::string name, Duration timeout);
  Task<Result<std::vector<AccessKeyInfo>>> keys(Duration timeout);
  // Reads only what has changed since the last call.
  Task<Result<SharedAccess>> read_shared(Duration timeout);
  // The same as a copy.
  Task<Result<AccessRecords>> read_all(Duration timeout);
  // Applies a change for this caller. `precondition_failed`: no key could administer the cluster any more, or only
  // until it expires. Returns whether some key has lost that right.
  using Change = std::function<Status(AccessChanges&)>;
  Task<Result<bool>> change(Rights caller, Change apply, Duration timeout);
  Task<Status> revoke_key(std::string id, Duration timeout);
  Task<Status> sign_out(std::string key, std::uint64_t session, Duration timeout);
  // Returns the key with its rights as bucket policies modify them. `id` may be that of a GatewayCredential.
  Task<Result<net::AccessKey>> find_key(std::string id, Duration timeout);
  // Reads the records only if they have changed. While they cannot be read, returns the last policies, if any.
  Task<Result<std::shared_ptr<const BucketPolicies>>> policies(Duration timeout);
  // The last policies, if they follow from the records with this version; otherwise null.
  std::shared_ptr<const BucketPolicies> policies_at(dht::Version version) const;
  // Tells policies whether clients connect to this node with TLS. Call it before any other method.
  void set_uses_tls(bool uses_tls) { uses_tls_ = uses_tls; }
  // Rebuilds the cached policies from the latest records. Requires that some were read.
  std::shared_ptr<const BucketPolicies> renew_policies();
  // Like find_key(), but from the records of the last renew_policies().
  Result<net::AccessKey> cached_key(const std::string& id);
  // The value of a record as this node has it, though it may be outdated; nothing if the record does not exist.
  // `not_leader` if this node has no replica of it.
  using ReadLocally = std::function<Task<Result<std::optional<ByteVector>>>(const dht::Key&)>;
  // Reads a key, its user and the user's groups in this way.
  Task<Result<net::AccessKey>> read_key(std::string id, const ReadLocally& read) const;
  // The writes that store a key again after its records were lost.
  std::vector<dht::Write> restoring(const net::AccessKey& key) const;
  // The partition key of all access keys.
  static Id keys_partition_key();
  // The partition key of the records of the tenants' traffic.
  static Id traffic_partition_key();

  // `exists` when there is a token with this secret.
  Task<Result<JoinTokenInfo>> add_token(net::Secret secret, dht::TokenLimits limits, Duration timeout);
  // A token for one new disk of the maker's machine. Without a lifetime it is a spare one, which is valid while its
  // maker is a member. Removes such tokens that have expired.
  Task<Result<net::Secret>> add_machine_token(NodeId maker, std::optional<Duration> lifetime, Duration timeout);
  Task<Result<bool>> is_unused_spare(std::string id, NodeId maker, Duration timeout);
  void set_member_test(std::function<bool(const NodeId&)> test) { is_member_ = std::move(test); }
  // Omits the tokens of machines that admit no further node.
  Task<Result<std::vector<JoinTokenInfo>>> tokens(Duration timeout);
  Task<Status> revoke_token(std::string id, Duration timeout);
  Task<Result<net::Secret>> find_token(std::string id, Duration timeout);
  // Uses the token once; a node that has redeemed it before does not use it again. `expired` when no use is left or the
  // time is over.
  Task<Status> redeem(std::string id, NodeId joiner, Duration timeout);

  // True for partition keys of access keys, join tokens and traffic, whose records must not be shown to anyone.
  static bool keeps(const Id& partition_key);

  std::int64_t wall_now() const;

  // If set, admits the events of a tenant's change to its space. The result is kept until the commit has ended.
  std::function<Task<Result<std::shared_ptr<const void>>>(const KeyIdentity&, std::uint64_t bytes)> reserve_space;

 private:
  // Like change(). All writes of access records take this way, which advances the counters. Without an `author`, the
  // ledger gets no event.
  using Edit = std::function<Status(AccessRecords&, std::int64_t now_ns)>;
  Task<Result<bool>> commit_edit(const Rights* author, Edit edit, Duration timeout);
  Task<Result<std::vector<dht::Record>>> token_records(Duration timeout);
  Task<Result<std::optional<ByteVector>>> value_of(Instant deadline, dht::Key key);
  Task<Status> add(dht::Key key, ByteVector value, Duration timeout);

  std::function<bool(const NodeId&)> is_member_ = [](const NodeId&) { return false; };
  Env& env_;
  dht::Records& records_;
  AccessCache cache_;
  bool uses_tls_ = true;
  std::shared_ptr<const BucketPolicies> policies_;
  SharedAccess policies_from_;
  const std::unique_ptr<GrantCache> grants_;
  KeyedSemaphore changing_{env_.loop(), 1};  // by share; concurrent changes would only conflict
};

}  // namespace vnetfs::node
