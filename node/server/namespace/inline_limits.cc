#include "node/server/namespace/inline_limits.h"

namespace vnetfs::node {

Task<Result<FilePolicy>> policy_in(Tree& tree, Id directory, Duration timeout) {
  auto inode = co_await tree.directory(directory, timeout);
  if (inode.is(Code::not_found)) inode = co_await tree.directory(kRootDirectory, timeout);
  if (!inode.ok()) co_return inode.error();
  co_return inode->policy.value_or(FilePolicy());
}

Task<Result<std::uint32_t>> InlineLimits::max(Id directory, const std::string& name, Duration timeout) {
  const Cached* cached = policies_.find(directory);
  if (!cached || cached->until <= tree_.env().now()) {
    CO_ASSIGN_OR_RETURN(const FilePolicy policy, co_await policy_in(tree_, directory, timeout));
    cached = &policies_.put(directory, {policy, tree_.env().now() + kPolicyTtl});
  }
  // Small files must be as durable as the policy demands, but metadata may have fewer replicas than chunks.
  const FilePolicy policy = cached->policy;
  const Id partition_key = tree_.upload_partition_key(directory, name);
  // The members of a partition that this node has never used become known by a read.
  if (!is_durable_(partition_key, policy.replicas_min))
    CO_RETURN_IF_ERROR(co_await tree_.records().get(key_of(partition_key, RecordKind::part), timeout));
  co_return is_durable_(partition_key, policy.replicas_min) ? policy.inline_max : 0;
}

}  // namespace vnetfs::node
