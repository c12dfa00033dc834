// Applies the lifecycle rules of a bucket once. Everything is removed on condition that it has not changed, so passes
// can overlap with each other and with clients.
#pragma once

#include <functional>
#include <string>

#include "node/gateway/objects/key_walk.h"
#include "node/gateway/objects/object_target.h"
#include "node/gateway/s3/lifecycle_rules.h"

namespace vnetfs::gateway {

class LifecyclePass {
 public:
  struct Counts {
    std::uint64_t objects = 0, versions = 0, uploads = 0;  // that were removed
  };
  // `confirm` is called for each key and before each removal. It fails if the rules have changed, which ends the pass.
  LifecyclePass(node::ClientParts& client, std::string bucket, std::vector<LifecycleRule> rules, Duration day,
                FindVersioning confirm);

  // Goes on after a key has failed, and returns the first error at the end.
  Task<Status> run();
  const Counts& counts() const { return counts_; }

 private:
  bool is_due(node::FileTime since, const std::optional<std::uint64_t>& days) const;
  Task<Status> expire_key(const WalkedKey& found);
  Task<Status> expire_noncurrent(const WalkedKey& found, const NoncurrentVersions& versions);
  Task<Status> remove_version(const ObjectFile& file);
  // In the directory of this prefix of keys and in all below it.
  Task<Status> expire_uploads_below(std::string prefix);
  Task<Status> expire_uploads(std::string directory);

  node::ClientParts& client_;
  const std::string bucket_;
  const std::vector<LifecycleRule> rules_;
  const Duration day_;
  const FindVersioning confirm_;
  const node::FileTime now_;
  Counts counts_;
};

}  // namespace vnetfs::gateway
