// What requests do to the records of access keys, users and groups, and who may make them.
#pragma once

#include "base/random.h"
#include "node/model/access/access_records.h"

namespace vnetfs::node {

inline constexpr std::size_t kLabelMax = 128, kAccountNameMax = 64;
inline constexpr std::size_t kAccountsMax = 4096, kGroupsOfUserMax = 16, kKeysOfUserMax = 32;
inline constexpr Duration kKeyLifeMax = std::chrono::hours(24 * 365 * 100);

inline constexpr std::size_t kTenantNameMax = 32;
// The encoded users, groups and keys of a tenant. Each node reads all of them after every change.
inline constexpr std::size_t kTenantRecordsMax = 4096, kTenantBytesMax = 768 * kKiB;
// Below these, single requests would time out.
inline constexpr std::uint64_t kTenantRequestsMin = 10, kTenantBandwidthMin = 1 * kMiB, kTenantRateMax = 1024 * kGiB;

// Checks the name of a user or a group: "ada", or "acme/ada".
Status check_account_name(std::string_view name);
Status check_tenant_name(std::string_view name);

// All methods fail with `permission_denied` unless the caller may do this. After an error, the records are undefined.
class AccessChanges {
 public:
  // The arguments must outlive it.
  AccessChanges(AccessRecords& records, const Rights& caller, Random& random, std::int64_t now_ns)
      : records_(records), caller_(caller), random_(random), now_ns_(now_ns) {}

  // Only the node itself makes this change. Gives the person's user the groups that the provider names, and renews the
  // key for its sessions. There is no key without a group.
  Result<std::optional<net::AccessKey>> sign_in(const ProviderUser& person);
  void sign_out(const std::string& key, std::uint64_t session);

  Status create_key(const net::CreateKeyRequest& request, const net::Secret& secret);
  Status change_key(const std::string& id, const net::KeyChange& change);
  Status change_bucket(const net::ChangeBucketAccessRequest& request);
  // Also revokes the keys that its user has created with it.
  Status revoke_key(const std::string& id);
  // `verified`: the id of the key whose password the request has named correctly, if any.
  Status change_account(const net::ChangeAccountRequest& request, const std::string& verified = std::string());
  // Adds the accounts and buckets of a backup that do not exist. Its ids are not given out again.
  Status restore(AccessRecords saved);

  // Whether the caller is an administrator of the cluster, or of the tenant of this user or group.
  static bool administers(const Rights& caller, std::string_view account) {
    return caller.administer(tenant_of_account(account));
  }
  // Whether the caller may see and manage the keys of this user; all others are for administrators.
  static bool manages(const Rights& caller, const std::string& user);
  // Whether a caller that manages the key may read its secret for S3.
  static bool reads_secret(const Rights& caller, const KeyRecord& key);
  // The error for a caller that manages no key at all.
  static Status check_manages_any(const Rights& caller);

 private:
  Result<KeyRecord*> find_key(const std::string& id);
  std::vector<std::string> descendants_of(const std::string& id) const;
  void limit_descendants(const std::string& id);
  Status check_own_password(const std::string& verified) const;
  Status apply(const net::KeyChange& change, KeyRecord& key) const;
  Status apply(const net::ChangeAccountRequest& request, AccountRecord& account);
  Status restore_account(net::AccountKind kind, const std::string& name, const AccountRecord& saved);
  Status check_size_of(std::string_view tenant) const;
  Status set_id(const net::ChangeAccountRequest& request, AccountRecord& account);
  Status set_groups(const net::ChangeAccountRequest& request, AccountRecord& user) const;
  void set_password(const std::string& user, const std::optional<WrappedKey>& password);
  Status add_lifecycle_key(const std::string& user);
  void remove_account(net::AccountKind kind, const std::string& name);

  AccessRecords& records_;
  const Rights& caller_;
  Random& random_;
  const std::int64_t now_ns_;
};

}  // namespace vnetfs::node
