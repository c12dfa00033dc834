// What the name of a bucket stands for: a directory with its settings, and a policy. They are read with the rights of
// the node. They are used for less time than a node waits when it changes settings, unless it confirms them.
#pragma once

#include <memory>
#include <string>

#include "base/env.h"
#include "base/keyed_semaphore.h"
#include "base/lru_cache.h"
#include "base/semaphore.h"
#include "node/gateway/objects/real_path.h"
#include "node/gateway/objects/version_label.h"
#include "node/gateway/s3/cors.h"
#include "node/gateway/s3/lifecycle_rules.h"
#include "node/model/access/bucket_policies.h"
#include "node/model/access/confirmed_settings.h"

namespace vnetfs::gateway {

// The defaults if there is no such bucket.
struct BucketSettings {
  node::Inode directory;
  Versioning versioning = Versioning::off;
  std::vector<CorsRule> cors;
  std::vector<LifecycleRule> lifecycle;
  node::SharedPolicies policies;               // null if there can be no such bucket
  const node::BucketAccess* access = nullptr;  // among them; null if nothing is set
  bool cluster_encrypted = false;              // it admits only nodes that encrypt their disks

  // What was made public does not extend to another directory that has got the name.
  node::PublicGrants public_grants() const {
    return node::PublicGrants(access && access->record.directory == directory.id);
  }
  // Whether clients must not learn of the bucket, or of its CORS rules, before they have proven rights for it.
  bool is_concealed(const std::string& bucket) const {
    return !node::tenant_of_path("/" + bucket).empty() &&
           !(public_grants() == node::PublicGrants::yes && access->is_public());
  }
};

class BucketCache {
 public:
  using Settings = std::shared_ptr<const BucketSettings>;
  using ReadPolicies = std::function<Task<Result<node::SharedPolicies>>()>;
  // Without it, the cluster counts as not encrypted.
  using IsEncrypted = std::function<Task<Result<bool>>()>;
  BucketCache(Env& env, FindFile find, ReadPolicies policies, IsEncrypted is_encrypted = nullptr);
  using Confirmation = std::optional<node::ConfirmedSettings>;
  using Confirm = std::function<Task<Result<Confirmation>>()>;
  // Without it, each bucket is read again and again.
  void confirm_with(Confirm confirm) { confirm_ = std::move(confirm); }

  Task<Result<Settings>> find(std::string bucket);
  Task<Result<Versioning>> versioning(std::string bucket);
  Task<Result<node::SharedPolicies>> policies() { return policies_(); }
  // Returns when no gateway uses what it has read before this call. For changes that are none of directory settings:
  // those of a policy, and the removal of a bucket.
  Task<Status> wait_for_all_nodes();
  // Looks up a file with the rights of the node. The result is not cached.
  Task<Result<node::Inode>> find_file(std::string path);

 private:
  struct Known {
    Result<Settings> settings = Settings();
    Instant asked, answered;
    std::optional<std::uint64_t> directories;  // as confirmed before it was read; nothing if that does not cover it
    bool serves(Instant arrived) const;
    void confirm(const node::ConfirmedSettings& confirmed, const std::string& path);
  };
  // `covered` is cleared unless the path consists of directories.
  Task<Result<Settings>> read(std::string path, bool& covered);
  Task<Result<node::Inode>> find_directory(std::string path, bool& covered);

  Env& env_;
  const FindFile find_;
  const ReadPolicies policies_;
  const IsEncrypted is_encrypted_;
  Confirm confirm_;
  Semaphore lookups_;
  KeyedSemaphore reading_;  // by bucket
  static constexpr std::size_t kSettingsKnownMax = 1024;
  LruCache<std::string, Known> known_{kSettingsKnownMax};
};

}  // namespace vnetfs::gateway
