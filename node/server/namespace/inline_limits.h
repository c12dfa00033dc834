// Which files are small enough to be stored with their directory entries.
#pragma once

#include <functional>
#include "base/lru_cache.h"
#include "node/server/namespace/tree.h"

namespace vnetfs::node {

// The policy of a directory. If it has been removed, that of the root: open files may have outlived it.
Task<Result<FilePolicy>> policy_in(Tree& tree, Id directory, Duration timeout);

class InlineLimits {
 public:
  // Whether a write with this partition key is durable on so many nodes when it is acknowledged.
  using IsDurable = std::function<bool(const Id& partition_key, std::size_t copies)>;

  InlineLimits(Tree& tree, IsDurable is_durable) : tree_(tree), is_durable_(std::move(is_durable)) {}

  // The largest inline content for this name. The policy of the directory is cached for some seconds.
  Task<Result<std::uint32_t>> max(Id directory, const std::string& name, Duration timeout);

 private:
  static constexpr std::size_t kPoliciesMax = 4096;
  static constexpr Duration kPolicyTtl = seconds(5);
  struct Cached {
    FilePolicy policy;
    Instant until;
  };

  Tree& tree_;
  const IsDurable is_durable_;
  LruCache<Id, Cached> policies_{kPoliciesMax};
};

}  // namespace vnetfs::node
