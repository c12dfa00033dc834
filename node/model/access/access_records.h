// The records of access keys, users and groups. All have one partition key, so that a change of several is atomic.
// Each tenant has a range of names and a counter. What belongs to no tenant has those of the empty name.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "dht/records.h"
#include "net/credentials.h"
#include "node/model/access/bucket_record.h"
#include "node/model/access/rights.h"
#include "node/model/access/tenant_names.h"

namespace vnetfs::node {

inline constexpr std::uint8_t kAccessRecordFormat = 2;

struct KeyRecord {
  std::uint8_t format = kAccessRecordFormat;
  net::Secret secret;
  std::string label;
  std::vector<AccessRule> rules;  // of a user's key: limit the user's rights, unless there are none
  std::int64_t created_ns = 0;
  Id handle_secret;
  net::Login login;
  std::optional<NodeId> holder;  // of a machine's key
  std::string user;
  std::int64_t expires_ns = 0;         // 0: never
  std::optional<WrappedKey> password;  // only of the key with which its user signs in
  std::string tenant;                  // only of the key of a public bucket
  SignOuts sign_outs;
  std::string parent;  // the id of the key with which its user has created it, and which it must not outlive
  std::string_view owning_tenant() const { return user.empty() ? std::string_view(tenant) : tenant_of_account(user); }
  VORTEX_FIELDS(format, secret, label, rules, created_ns, handle_secret, kExtensions, login, holder, user, expires_ns,
                password, tenant, sign_outs, parent)
};

inline constexpr std::uint32_t kFirstAccountId = 10'000;

// A user, a group or a tenant. Groups have only the fields up to `created_ns`.
struct AccountRecord {
  std::uint8_t format = kAccessRecordFormat;
  std::uint32_t id = 0;  // of a tenant: the next one for its users and groups
  std::vector<AccessRule> rules;
  std::int64_t created_ns = 0;
  std::vector<std::string> groups;  // the first one owns the user's new files
  std::string home;
  bool disabled = false;
  std::uint64_t requests_per_s = 0, bytes_per_s = 0;  // of a tenant; 0: no limit
  std::optional<ProviderLink> provider;
  std::vector<std::string> tiers;  // that the keys of a tenant may choose
  VORTEX_FIELDS(format, id, rules, created_ns, groups, home, disabled, kExtensions, requests_per_s, bytes_per_s,
                provider, tiers)
};

// The name of the login with which a user signs in. No other login can have it.
inline constexpr std::string_view kSignInPrefix = "user:";
inline std::string sign_in_name(std::string_view user) { return std::string(kSignInPrefix).append(user); }
// The name of the key with which the user's lifecycle rules run. It does not expire, so no client gets its secrets.
inline std::string lifecycle_key_name(const std::string& user) { return "rule:" + user; }
// Whether the name has the form of the ids that AccessKeyText::id_of() and JoinToken::id_of() make.
bool is_credential_id(std::string_view name);

template <class T>
Result<T> decode_access_record(ByteView bytes) {
  T value{};
  Decoder decoder(bytes);
  decoder.get(value);
  if (!decoder.finish_extensible().ok() || value.format != kAccessRecordFormat)
    return Error(Code::damaged, "the record of an access key, a user, a group or a join token is damaged");
  return value;
}

// The name of a record in the range of a tenant. It points into the parsed bytes.
struct TenantRecordName {
  std::string_view tenant, name;
  static std::optional<TenantRecordName> parse(ByteView stored);
};

// The records with the partition key of `from` and a name in [from.name, end).
struct AccessRange {
  dht::Key from;
  ByteVector end;

  static AccessRange of_counter_and_recovery();
  // The name of the tenant follows `from.name`.
  static AccessRange of_tenant_counters();
  static AccessRange of_all_tenants();
  static AccessRange of_tenant(std::string_view tenant);
  // Has the buckets at and below this path, and may have other records.
  static AccessRange of_buckets(const std::string& path);
};

// Some or all of these records, decoded.
struct AccessRecords {
  using Accounts = std::map<std::string, AccountRecord>;
  std::map<std::string, KeyRecord> keys;  // by id
  Accounts users, groups, tenants;
  std::map<std::string, BucketRecord> buckets;  // by path
  std::uint32_t ids_from = kFirstAccountId;     // ids are not used twice, since files keep them
  dht::Version version = 0;                     // of the record with `ids_from`, which each change replaces

  static dht::Key key_of_counter();
  // Empty. Each change in the tenant's range gives it a new version.
  static dht::Key key_of_tenant_counter(std::string_view tenant);
  // Empty. Each disaster recovery gives it a new version, since records may then be lost without their counters.
  static dht::Key key_of_recovery();
  // Empty, and one of a few. A change of a bucket or of a directory above one gives it a new version. It is no access
  // record, but is read together with their counter (node/server/settings/settings_watch.h).
  static dht::Key key_of_directory_counter(const Id& directory);
  // Its value is the tenant of the key with this id.
  static dht::Key key_of_id(const std::string& id);
  static dht::Key key_of_key(std::string_view tenant, const std::string& id);
  // Its value is the id of the key with this login.
  static dht::Key key_of_login(const std::string& name);
  static dht::Key key_of_account(net::AccountKind kind, const std::string& name);
  static dht::Key key_of_bucket(const std::string& path);

  // Ignores records of other kinds.
  Status add(const dht::Record& record);
  // The same for a name without the prefix of a range, as backups have it.
  Status add_named(const std::string& name, ByteView value);
  // Erases all that is in the tenant's range.
  void erase_tenant(std::string_view tenant);
  // The batch that turns `before` into these records, unless another one was committed since it was read.
  dht::Batch changes_since(const AccessRecords& before) const;

  Accounts& accounts(net::AccountKind kind) {
    return kind == net::AccountKind::user ? users : kind == net::AccountKind::group ? groups : tenants;
  }
  const Accounts& accounts(net::AccountKind kind) const { return const_cast<AccessRecords*>(this)->accounts(kind); }
  std::uint32_t gid_of(const AccountRecord& user) const;
  // False if the key has expired, or if its user or tenant is missing or disabled.
  bool is_in_force(const KeyRecord& key, std::int64_t now_ns) const;
  // Returns the key with the rights that follow from its user and the user's groups. One that has expired, or whose
  // user or tenant is disabled, has none.
  net::AccessKey resolve(const KeyRecord& key, std::int64_t now_ns) const;
};

// The writes that store a key, and let its id and its login lead to it. They change no counter.
std::vector<dht::Write> writes_of_key(const KeyRecord& record);

}  // namespace vnetfs::node
