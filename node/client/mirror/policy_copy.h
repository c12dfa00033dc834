// Keeps the accounts, bucket policies and directory settings of the source at the target. They are in force
// only from the promotion on: a quota would stop the mirror, and the rights in a cluster are up to its administrator.
#pragma once

#include <map>

#include "node/client/mirror/mirror_link.h"

namespace vnetfs::node {

using MirroredPolicies = std::map<std::pair<MirroredPolicy::Kind, std::string>, ByteVector>;

Task<Result<MirroredPolicies>> read_mirrored_policies(ClientParts& at, std::string target);
// They are in no feed, so this compares them from time to time. Runs beside the rounds, which may take hours.
class PolicyCopy {
 public:
  // The link must outlive it.
  PolicyCopy(MirrorLink& link, std::string source) : link_(link), source_(std::move(source)) {}
  Task<Status> copy();
  // Calls copy() periodically until it is cancelled.
  Task<void> keep_copying();
  // Empty if the last attempt has succeeded.
  const std::string& failure() const { return failure_; }
  // The target has all changes of policies before this time.
  FileTime complete_at() const { return complete_at_; }

 private:
  Task<Result<MirroredPolicies>> read_source();
  Task<Status> store(std::vector<MirroredPolicy> policies);

  MirrorLink& link_;
  const std::string source_;
  std::optional<MirroredPolicies> stored_;  // none: unknown
  bool uncertain_ = false;                  // a request that was given up may still change them
  std::string failure_;
  FileTime complete_at_ = 0;
};

}  // namespace vnetfs::node
