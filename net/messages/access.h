// Access keys, users, groups and tenants. Rules are written as in "rw:/photos", and times are wall times.
//
// These need an administration key, except that a key with all rights of its user may manage that user's keys and
// password, and list that user. The administrators of a tenant manage its users, groups and keys.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/keys.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

// A name and a secret that stand for an access key over HTTP. Both are empty for most keys.
struct Login {
  std::string name, password;
  VORTEX_FIELDS(name, password)
};

// Only the fields that are set are changed.
struct KeyChange {
  std::optional<std::vector<std::string>> rules;  // empty: all rights of its user
  std::optional<std::string> label;
  std::optional<std::uint64_t> life_s;  // from now on; 0: it does not expire
  VORTEX_FIELDS(rules, label, life_s, kExtensions)
};
struct CreateKeyRequest {
  std::vector<std::string> rules;
  std::string label;
  std::string user;  // empty: that of the caller, unless that is an administrator
  std::uint64_t life_s = 0;
  Login login;
  VORTEX_FIELDS(rules, label, user, life_s, login)
};
struct CreateKeyResponse {
  std::string key;
  std::string id;
  VORTEX_FIELDS(key, id)
};
struct ChangeKeyRequest {
  std::string id;
  KeyChange change;
  VORTEX_FIELDS(id, change)
};
struct KeyReport {
  std::string id;
  std::string label;
  std::vector<std::string> rules;
  std::int64_t created_ns = 0;
  std::string user;
  std::int64_t expires_ns = 0;  // 0: never
  std::string parent;           // the id of the key with which it is revoked, if any
  VORTEX_FIELDS(id, label, rules, created_ns, user, expires_ns, kExtensions, parent)
};
struct ListKeysRequest {
  std::optional<std::string> only;  // the id or the name of a key
  std::string from;                 // the first id
  VORTEX_FIELDS(only, kExtensions, from)
};
struct ListKeysResponse {
  std::vector<KeyReport> keys;
  std::string s3_secret;  // of that key, for itself and for the administrators of the cluster
  std::string s3_id;      // its name if it has one, or else its id
  std::string next;       // empty at the end
  VORTEX_FIELDS(keys, s3_secret, kExtensions, s3_id, next)
};
struct RevokeKeyRequest {
  std::string id;
  VORTEX_FIELDS(id)
};

enum class AccountKind : std::uint8_t { user, group, tenant };
constexpr AccountKind max_enum_value(AccountKind) { return AccountKind::tenant; }
constexpr const char* name_of(AccountKind kind) {
  return kind == AccountKind::user ? "user" : kind == AccountKind::group ? "group" : "tenant";
}
enum class AccountAction : std::uint8_t { create, set, remove };
constexpr AccountAction max_enum_value(AccountAction) { return AccountAction::remove; }

// Only the fields that are set are changed. A group has an id and rules; a tenant has rates, and can be disabled.
struct AccountChange {
  std::optional<std::uint32_t> id;
  std::optional<std::vector<std::string>> rules, groups;
  std::optional<std::string> home;
  std::optional<bool> disabled;
  std::optional<WrappedKey> password;  // any key, wrapped with the password
  bool removes_password = false;
  std::optional<std::uint64_t> requests_per_s, bytes_per_s;  // 0: no limit
  bool adds_lifecycle_key = false;                // to a user who has none; the other fields are ignored then
  std::optional<std::vector<std::string>> tiers;  // that the keys of a tenant may choose
  VORTEX_FIELDS(id, rules, groups, home, disabled, password, removes_password, kExtensions, requests_per_s, bytes_per_s,
                adds_lifecycle_key, tiers)
};
struct ChangeAccountRequest {
  AccountKind kind = AccountKind::user;
  AccountAction action = AccountAction::set;
  std::string name;
  AccountChange change;
  std::optional<std::string> old_password;  // users need it to change their own
  VORTEX_FIELDS(kind, action, name, change, kExtensions, old_password)
};
struct AccountReport {
  std::string name;
  std::uint32_t id = 0, gid = 0;
  std::vector<std::string> rules;
  std::vector<std::string> memberships;  // the groups of a user, or the users in a group or tenant
  std::string home;
  bool disabled = false, has_password = false;
  std::int64_t created_ns = 0;
  std::uint64_t requests_per_s = 0, bytes_per_s = 0;
  bool of_provider = false;  // the user signs in by OpenID Connect
  std::vector<std::string> tiers;
  VORTEX_FIELDS(name, id, gid, rules, memberships, home, disabled, has_password, created_ns, kExtensions,
                requests_per_s, bytes_per_s, of_provider, tiers)
};
struct ListAccountsRequest {
  AccountKind kind = AccountKind::user;
  std::string from;  // the first name
  std::uint32_t max = UINT32_MAX;
  VORTEX_FIELDS(kind, from, max)
};
struct ListAccountsResponse {
  std::vector<AccountReport> accounts;  // by name
  std::string next;                     // empty at the end
  VORTEX_FIELDS(accounts, next)
};

struct PublicAccessBlock {
  bool block_acls = false, ignore_acls = false, block_policy = false, restrict_buckets = false;
  VORTEX_FIELDS(block_acls, ignore_acls, block_policy, restrict_buckets, kExtensions)
};
// Needs the right m for the bucket. Only the fields that are set are changed.
struct ChangeBucketAccessRequest {
  std::string bucket;                      // its path
  Id directory;                            // only this one can be public; zero drops all that was set
  std::optional<std::string> policy, acl;  // empty: none
  std::optional<PublicAccessBlock> block;
  bool removes_block = false;
  VORTEX_FIELDS(bucket, directory, policy, acl, block, removes_block)
};

// The record of a user, group, tenant or bucket, or the counter of ids, as a backup has it: without any secret.
struct SavedAccess {
  std::string name;
  ByteVector value;
  VORTEX_FIELDS(name, value)
};
// Lists those that concern a tree. Needs an administration key of the cluster, or of the tenant that has the tree.
struct SaveAccessRequest {
  std::string path;
  std::string from;  // the first name
  VORTEX_FIELDS(path, from)
};
struct SaveAccessResponse {
  std::vector<SavedAccess> records;
  std::string next;         // empty at the end
  bool has_ledger = false;  // the caller's ledger is that of this tree
  VORTEX_FIELDS(records, next, has_ledger)
};
// Adds these records, except those whose names exist.
struct RestoreAccessRequest {
  std::vector<SavedAccess> records;
  VORTEX_FIELDS(records)
};

// Sent to all members after a change. They respond when their clients have the new rights.
struct AnnounceAccessRequest : Empty {};

// clang-format off
#define VORTEX_ACCESS_MESSAGES(X) \
  X(182, CreateKey,      CreateKeyRequest,      CreateKeyResponse,    kFrameBodyMax, 0, 0, frame, false, client, normal) \
  X(183, ListKeys,       ListKeysRequest,       ListKeysResponse,     kFrameBodyMax, 0, 0, frame, true,  client, normal) \
  X(184, RevokeKey,      RevokeKeyRequest,      Empty,                1 * kKiB,      0, 0, frame, true,  client, normal) \
  X(188, ChangeKey,      ChangeKeyRequest,      Empty,                kFrameBodyMax, 0, 0, frame, true,  client, normal) \
  X(189, ChangeAccount,  ChangeAccountRequest,  Empty,                kFrameBodyMax, 0, 0, frame, false, client, normal) \
  X(190, ListAccounts,   ListAccountsRequest,   ListAccountsResponse, kFrameBodyMax, 0, 0, frame, true,  client, normal) \
  X(191, AnnounceAccess, AnnounceAccessRequest, Empty,                1 * kKiB,      0, 0, frame, true,  member, normal) \
  X(211, ChangeBucketAccess, ChangeBucketAccessRequest, Empty,        128 * kKiB,    0, 0, frame, true,  client, normal) \
  X(212, SaveAccess,     SaveAccessRequest,     SaveAccessResponse,   kFrameBodyMax, 0, 0, frame, true,  client, normal) \
  X(213, RestoreAccess,  RestoreAccessRequest,  Empty,                kFrameBodyMax, 0, 0, frame, true,  admin,  normal)
// clang-format on
VORTEX_ACCESS_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
