// Which files are small enough to be stored with their directory entries.
#pragma once

#include <functional>

#include "node/server/namespace/tree.h"

namespace vnetfs::node {

// The policy that applies in a directory, with its present salt. If it has been removed, that of the root.
Task<Result<FilePolicy>> policy_in(Tree& tree, Id directory, Duration timeout);

class InlineLimits {
 public:
  // Whether a write with this partition key is durable on so many nodes when it is acknowledged.
  using IsDurable = std::function<bool(const Id& partition_key, std::size_t copies)>;

  InlineLimits(Tree& tree, IsDurable is_durable) : tree_(tree), is_durable_(std::move(is_durable)) {}

  // The largest inline content for this name.
  Task<Result<std::uint32_t>> max(Id directory, const std::string& name, Duration timeout);

 private:
  Tree& tree_;
  const IsDurable is_durable_;
};

}  // namespace vnetfs::node
