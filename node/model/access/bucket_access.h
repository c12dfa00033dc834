// The statements that are in force for one bucket: those of its policy and its access control list, without what the
// public access block forbids and what their authors may not do.
#pragma once

#include "base/random.h"
#include "net/messages/problem.h"
#include "node/model/access/access_records.h"
#include "node/model/access/policy_statement.h"

namespace vnetfs::node {

// These limits apply to each tenant, and to the buckets of no tenant: all nodes keep the records in memory.
inline constexpr std::size_t kBucketRecordsMax = 4096, kBucketRecordsBytesMax = 2 * kMiB;
// The condition key for the access control list of the object.
inline constexpr std::string_view kObjectAclKey = "object-acl";

// The bits of Permission that these actions take.
std::uint8_t permissions_for(ActionSet actions);
bool allow_each(const Rights& rights, std::uint8_t permissions, std::string_view path);

// Whether statements for the principal * count as grants.
enum class PublicGrants : bool { no, yes };

struct BucketAccess {
  std::string path;
  BucketRecord record;
  std::shared_ptr<const std::vector<PolicyStatement>> parsed;  // the policy as it is written
  std::vector<PolicyStatement> statements;
  std::optional<net::AccessKey> public_key;  // nothing if it was revoked
  std::optional<net::Problem> problem;       // an author may no longer grant all that it has granted
  ByteVector basis;                          // all that the statements depend on, besides the text of the policy

  // `previous`: an earlier state of the same bucket, or null. It saves parsing a policy that has not changed.
  BucketAccess(const AccessRecords& records, const std::string& bucket, std::int64_t now_ns,
               const BucketAccess* previous = nullptr);

  // Whether these records would yield the same again.
  bool is_current(const AccessRecords& records, std::int64_t now_ns) const;
  Applies denies(PolicyQuestion question) const;
  Applies grants(PolicyQuestion question, PublicGrants everyone) const;
  bool is_public() const;
  // Whether it may change the rights with which this key itself connects.
  bool concerns(const KeyIdentity& who) const;
  // What is granted for whole directories, whatever the request is.
  std::vector<AccessRule> granted_rules(const KeyIdentity* who, PublicGrants everyone) const;
  // What the gateway needs, of these `permissions`, for all requests that may be granted.
  std::vector<AccessRule> gateway_rules(const KeyIdentity* who, std::uint8_t permissions) const;
};

// Fails with `permission_denied` unless the caller's own rules have the right m for the bucket.
Status check_manages_bucket(const Rights& caller, const std::string& bucket);
// Checks that, too. After an error, the records are undefined.
Status change_bucket_access(AccessRecords& records, const Rights& caller, const net::ChangeBucketAccessRequest& request,
                            Random& random, std::int64_t now_ns);

}  // namespace vnetfs::node
